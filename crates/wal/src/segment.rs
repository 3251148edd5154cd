//! Segment files: their names, and reading entries out of them.

use crate::error::Error;
use crate::frame::{self, FrameError};
use crate::image::FrameLocation;
use crate::record::FrameKind;
use bytes::Bytes;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The maximum size of one read of adjacent entries. A single larger entry is still read whole.
const READ_BYTES: u64 = 1 << 20;

/// An open segment file.
pub(crate) struct SegmentFile {
    /// The sequence of its first frame.
    pub id: u64,
    /// The tag in its frames, see [`tag`].
    pub tag: u64,
    pub path: PathBuf,
    pub file: Arc<dyn disk::File>,
}

/// The synced part of the log at one moment. A directory with these bytes is a log that opens.
#[derive(Clone)]
pub struct SyncedLog {
    /// The sequence of its last frame.
    pub sequence: u64,
    /// The segments, oldest first.
    pub segments: Vec<SyncedSegment>,
}

/// The synced part of a segment. Those bytes never change, and stay readable after the segment is deleted.
#[derive(Clone)]
pub struct SyncedSegment {
    pub(crate) id: u64,
    /// The segment's path.
    pub path: PathBuf,
    /// The open segment, for reading.
    pub file: Arc<dyn disk::File>,
    /// The number of synced bytes.
    pub length: u64,
}

/// The tag that identifies a segment's frames. It cannot be guessed without the salt.
pub(crate) fn tag(id: u64, salt: u64) -> u64 {
    id ^ salt
}

/// The file name of a segment.
pub(crate) fn file_name(id: u64, salt: u64) -> String {
    format!("{id:016x}-{salt:016x}.wal")
}

/// Parses a segment's file name into id and salt; `None` for any other name.
pub(crate) fn parse_name(name: &str) -> Option<(u64, u64)> {
    let (id, salt) = name.strip_suffix(".wal")?.split_once('-')?;
    let (id, salt) = (u64::from_str_radix(id, 16).ok()?, u64::from_str_radix(salt, 16).ok()?);
    (file_name(id, salt) == name && id > 0).then_some((id, salt))
}

impl SegmentFile {
    pub(crate) fn new(dir: &Path, id: u64, salt: u64, file: Arc<dyn disk::File>) -> SegmentFile {
        SegmentFile { id, tag: tag(id, salt), path: dir.join(file_name(id, salt)), file }
    }

    /// Reads the payloads of entries in this segment. Adjacent entries share one read.
    pub(crate) fn read(
        &self,
        requested: &[(u32, u64, FrameLocation)],
    ) -> Result<Vec<Bytes>, Error> {
        let mut payloads = Vec::with_capacity(requested.len());
        let mut rest = requested;
        while let Some(&(_, _, start)) = rest.first() {
            let begin = u64::from(start.offset);
            let mut end = begin + start.frame_bytes();
            let mut count = 1;
            for (_, _, at) in &rest[1..] {
                let after = u64::from(at.offset) + at.frame_bytes();
                if u64::from(at.offset) != end || after - begin > READ_BYTES {
                    break;
                }
                end = after;
                count += 1;
            }
            let mut buffer = vec![0; (end - begin) as usize];
            let read =
                self.file.read_at(&mut buffer, begin).map_err(Error::io("read", &self.path))?;
            buffer.truncate(read);
            let buffer = Bytes::from(buffer);
            let (run, later) = rest.split_at(count);
            for requested in run {
                payloads.push(self.payload(&buffer, begin, requested)?);
            }
            rest = later;
        }
        Ok(payloads)
    }

    /// Extracts one entry from a buffer that was read at `begin`, and verifies its group and index.
    fn payload(
        &self,
        buffer: &Bytes,
        begin: u64,
        &(group, index, at): &(u32, u64, FrameLocation),
    ) -> Result<Bytes, Error> {
        let start = (u64::from(at.offset) - begin) as usize;
        let decoded = buffer.get(start..).ok_or(FrameError::Short);
        let decoded = decoded.and_then(|bytes| frame::decode(bytes, self.tag));
        match decoded {
            Ok((header, payload))
                if header.group == group
                    && header.index == index
                    && [FrameKind::Entry as u8, FrameKind::Moved as u8].contains(&header.kind) =>
            {
                Ok(buffer.slice_ref(payload))
            }
            _ => Err(Error::Corrupt { file: self.path.clone(), offset: u64::from(at.offset) }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_names_round_trip_and_other_names_are_ignored() {
        assert_eq!(parse_name(&file_name(1, u64::MAX)), Some((1, u64::MAX)));
        for name in ["LOCK", "1-2.wal", "", "0000000000000000-0000000000000000.wal", "x.wal"] {
            assert_eq!(parse_name(name), None, "{name}");
        }
    }
}
