//! Recovery: replays every segment in order, and distinguishes torn writes from corruption.
//!
//! An unreadable frame was either torn by a power loss, and so never acknowledged, or corrupted later. To
//! decide which, each frame records the sequence up to which everything was synced before it was written,
//! and each segment records the same for every earlier segment. If a synced frame is unreadable, opening
//! fails; otherwise the segment ends at that frame.

use crate::error::Error;
use crate::frame::{self, FrameHeader, frame_bytes};
use crate::image::{FrameLocation, LogImage};
use crate::record::{FrameKind, LogRecord, SegmentManifest, VERSION};
use crate::segment::{SegmentFile, parse_name};
use disk::{Disk, OpenMode};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};

/// A segment with valid frames.
pub(crate) struct RecoveredSegment {
    pub segment: SegmentFile,
    /// The offset after its last valid frame.
    pub end: u64,
    /// Sequence of its last frame.
    pub last_sequence: u64,
}

/// The result of replaying the log. Nothing has been changed yet.
#[derive(Default)]
pub(crate) struct RecoveredLog {
    pub image: LogImage,
    /// In log order.
    pub segments: Vec<RecoveredSegment>,
    /// Segments whose first batch never became durable.
    pub incomplete: Vec<PathBuf>,
    /// Largest sequence or segment id seen.
    pub sequence: u64,
    /// The largest sequence that a later frame proves to have been synced.
    pub proven: u64,
    /// Frames of the last segment that are not proven to be synced: sequence and offset.
    unproven: VecDeque<(u64, u64)>,
    /// The older segments that the last of `segments` depends on.
    required_segments: BTreeSet<u64>,
}

/// What [`Wal::recovered_sequence`](crate::Wal::recovered_sequence) would be for the log in `dir`. Blocks, and changes
/// nothing.
///
/// # Errors
/// As [`Wal::open`](crate::Wal::open).
pub fn last_sequence(disk: &dyn Disk, dir: &Path) -> Result<u64, Error> {
    if !disk.exists(dir).map_err(Error::io("look for", dir))? {
        return Ok(0);
    }
    Ok(recover(disk, dir)?.sequence)
}

/// Reads the log in `dir`.
pub(crate) fn recover(disk: &dyn Disk, dir: &Path) -> Result<RecoveredLog, Error> {
    let mut recovery = RecoveredLog::default();
    let segments = list(disk, dir)?;
    let synced = proven_sequences(&segments)?;
    for segment in segments {
        let bytes = load(&segment)?;
        let replay_end = recovery.replay_segment(&segment, &bytes)?;
        let mut later = frame::scan(&bytes, replay_end.offset, segment.tag);
        let proof = match later.find(|(_, header)| header.durable >= replay_end.sequence) {
            Some((at, _)) => Some(format!("the frame at byte {at}")),
            None => (synced.get(&segment.id) >= Some(&replay_end.sequence))
                .then(|| "a later segment".to_string()),
        };
        if let Some(proof) = proof {
            let reason =
                format!("{}, but {proof} shows that it had been synced", replay_end.reason);
            return Err(Error::damaged(&segment.path, replay_end.offset as u64, reason));
        }
        if recovery.image.abandon_preamble() || replay_end.offset == 0 {
            recovery.incomplete.push(segment.path);
        } else {
            recovery.unproven = replay_end.unproven;
            recovery.required_segments = replay_end.required_segments;
            let (end, last) = (replay_end.offset as u64, replay_end.sequence - 1);
            recovery.segments.push(RecoveredSegment { segment, end, last_sequence: last });
        }
    }
    recovery.check_complete(dir)?;
    Ok(recovery)
}

/// The end of the readable part of a segment.
struct ReplayEnd {
    offset: usize,
    /// The sequence that was expected there.
    sequence: u64,
    reason: String,
    unproven: VecDeque<(u64, u64)>,
    required_segments: BTreeSet<u64>,
}

impl RecoveredLog {
    /// Checks that no segment or entry is missing.
    fn check_complete(&self, dir: &Path) -> Result<(), Error> {
        let present: BTreeSet<u64> = self.segments.iter().map(|f| f.segment.id).collect();
        if let Some(id) = self.required_segments.difference(&present).next() {
            return Err(Error::damaged(dir, 0, format!("segment {id:016x} is missing")));
        }
        self.image.check_complete().map_err(|e| Error::damaged(dir, 0, e.to_string()))
    }

    /// The entries in frames that are not proven to be synced. They may have come from cached pages that never
    /// reached the disk, so startup rewrites them.
    pub(crate) fn unproven_entries(&self) -> Vec<(u32, u64, FrameLocation)> {
        let Some(RecoveredSegment { segment, .. }) = self.segments.last() else {
            return Vec::new();
        };
        let unproven = self.unproven.iter().find(|(sequence, _)| *sequence > self.proven);
        let Some(&(_, from)) = unproven else { return Vec::new() };
        let live = self.image.live_entries(segment.id).into_iter();
        live.filter_map(|(group, index)| Some((group, index, self.image.location(group, index)?)))
            .filter(|(_, _, at)| u64::from(at.offset) >= from)
            .collect()
    }

    /// Applies the frames of a segment until one cannot be read.
    fn replay_segment(&mut self, segment: &SegmentFile, bytes: &[u8]) -> Result<ReplayEnd, Error> {
        let (mut unproven, mut required_segments) = (VecDeque::new(), BTreeSet::new());
        let (mut offset, mut sequence) = (0, segment.id);
        self.sequence = self.sequence.max(segment.id);
        let reason = loop {
            let (header, payload) = match frame::decode(&bytes[offset..], segment.tag) {
                Ok((header, _)) if header.sequence != sequence => {
                    break format!("the frame has sequence {}", header.sequence);
                }
                Ok(frame) => frame,
                Err(fault) => break fault.to_string(),
            };
            self.apply_frame(segment, offset, &header, payload, &mut required_segments)?;
            self.sequence = self.sequence.max(sequence);
            self.proven = self.proven.max(header.durable);
            unproven.push_back((sequence, offset as u64));
            while unproven.front().is_some_and(|(sequence, _)| *sequence <= header.durable) {
                unproven.pop_front();
            }
            // The padding of the last frame may be cut off.
            offset = (offset + frame_bytes(payload.len()) as usize).min(bytes.len());
            sequence += 1;
        };
        Ok(ReplayEnd { offset, sequence, reason, unproven, required_segments })
    }

    /// Applies one frame.
    fn apply_frame(
        &mut self,
        segment: &SegmentFile,
        offset: usize,
        header: &FrameHeader,
        payload: &[u8],
        required_segments: &mut BTreeSet<u64>,
    ) -> Result<(), Error> {
        let damaged = |reason: String| Error::damaged(&segment.path, offset as u64, reason);
        let Some(kind) = FrameKind::from_byte(header.kind) else {
            return Err(damaged(format!("the frame has the unknown kind {}", header.kind)));
        };
        if (kind == FrameKind::Begin) != (offset == 0) {
            return Err(damaged(
                "a segment must have exactly one begin frame, at its start".into(),
            ));
        }
        match kind {
            FrameKind::Begin if header.index != VERSION => {
                return Err(Error::Version { file: segment.path.clone(), version: header.index });
            }
            FrameKind::Begin => {
                let manifest = SegmentManifest::decode(payload);
                let manifest = manifest
                    .ok_or_else(|| damaged("the segment's manifest is unreadable".into()))?;
                required_segments.extend(manifest.0.into_keys());
            }
            FrameKind::Free => drop(required_segments.remove(&header.index)),
            _ => {}
        }
        let FrameHeader { group, slot, index, .. } = *header;
        let at = FrameLocation {
            segment: segment.id,
            offset: offset as u32,
            payload_bytes: payload.len() as u32,
        };
        let record = LogRecord { kind, group, slot, index, payload };
        self.image.apply(&record, at).map_err(|e| damaged(e.to_string()))
    }
}

/// For each segment, the sequence up to which later segments prove it synced.
fn proven_sequences(segments: &[SegmentFile]) -> Result<BTreeMap<u64, u64>, Error> {
    let mut synced = BTreeMap::new();
    let mut claim = |id, sequence: u64| {
        let known: &mut u64 = synced.entry(id).or_default();
        *known = sequence.max(*known);
    };
    let mut previous = None;
    for segment in segments {
        let bytes = read_first_frame(segment)?;
        match frame::decode(&bytes, segment.tag) {
            Ok((_, payload)) => {
                let manifest = SegmentManifest::decode(payload).unwrap_or_default();
                manifest.0.into_iter().for_each(|(id, sequence)| claim(id, sequence));
            }
            // Without its first frame the segment is incomplete or damaged. Any other frame of its first batch still
            // proves how far the previous segment was synced.
            Err(_) => {
                let first = frame::scan(&load(segment)?, 0, segment.tag).next();
                if let (Some((_, header)), Some(id)) = (first, previous) {
                    claim(id, header.durable);
                }
            }
        }
        previous = Some(segment.id);
    }
    Ok(synced)
}

/// Reads at least the first frame of a segment, if there is one.
fn read_first_frame(segment: &SegmentFile) -> Result<Vec<u8>, Error> {
    const USUAL_BYTES: usize = 4096;
    let mut bytes = vec![0; USUAL_BYTES];
    let read = segment.file.read_at(&mut bytes, 0).map_err(Error::io("read", &segment.path))?;
    bytes.truncate(read);
    match frame::decode(&bytes, segment.tag) {
        Err(frame::FrameError::Short) => load(segment),
        _ => Ok(bytes),
    }
}

/// The segments in a directory, in the order of the log.
fn list(disk: &dyn Disk, dir: &Path) -> Result<Vec<SegmentFile>, Error> {
    let mut segments = BTreeMap::new();
    for entry in disk.read_dir(dir).map_err(Error::io("list", dir))? {
        let Some((id, salt)) = parse_name(&entry.name) else { continue };
        let path = dir.join(&entry.name);
        let file = disk.open(&path, OpenMode::ReadWrite).map_err(Error::io("open", &path))?;
        if segments.insert(id, SegmentFile::new(dir, id, salt, file)).is_some() {
            return Err(Error::damaged(
                &path,
                0,
                "another segment starts at the same sequence number",
            ));
        }
    }
    Ok(segments.into_values().collect())
}

fn load(segment: &SegmentFile) -> Result<Vec<u8>, Error> {
    let length = segment.file.len().map_err(Error::io("measure", &segment.path))?;
    if length > u64::from(u32::MAX) {
        return Err(Error::damaged(&segment.path, length, "the file is too long to be a segment"));
    }
    let mut bytes = vec![0; length as usize];
    let read = segment.file.read_at(&mut bytes, 0).map_err(Error::io("read", &segment.path))?;
    bytes.truncate(read);
    Ok(bytes)
}
