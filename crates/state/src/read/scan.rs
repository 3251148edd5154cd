//! Scans of all chunk maps for the chunks of some volumes.

use super::cursor::all_records;
use crate::{
    DamagedChunk, Failure, Fatal, METACHUNKS_PER_PAGE, PackCursor, PartCursor, ScanCursor,
    kv::{
        self, Record,
        chunks::{
            chunk_map,
            owner::{self, BlobOwner},
            scan::{self, VolumeScan},
        },
        key::RecordKey,
        multipart::part::{self, PartRecord},
        objects::version::{self, VersionBody, VersionRecord},
        packs::pack::{self, PackRecord},
    },
};
use kvstore::Read;
use model::{ContainerId, Metachunk, ObjectName, Version, VolumeId};
use std::collections::BTreeMap;

/// Maximum number of versions, parts or packs that one page visits.
const MAX_RECORDS: u64 = 2000;

/// The approximate maximum number of metachunks that one page visits.
const MAX_VISITED_METACHUNKS: u64 = 16_384;

/// A page of a scan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScanPage {
    /// Every chunk of the volumes in this page.
    pub found: Vec<DamagedChunk>,
    /// The number of versions whose chunk maps this page finished.
    pub versions: u64,
    /// Where the next page starts; `None` at the end.
    pub next: Option<ScanCursor>,
}

/// Up to `limit` chunks (0 counts as 1) of each volume in the chunk maps of this partition's versions, starting at
/// `from`. Includes hidden containers. A page may be empty without being the last.
pub fn scan_volumes(
    view: &dyn Read,
    volumes: &[VolumeId],
    from: Option<&ScanCursor>,
    limit: usize,
) -> Result<ScanPage, Failure> {
    let all = RecordKey::new(kv::RecordKind::Head);
    let first_key = match from {
        Some(from) => version::key(&from.container, from.object.as_str(), from.version),
        None => all.clone(),
    };
    let mut progress = PageProgress::new(volumes, limit);
    let mut versions = 0;
    let mut next = None;
    for pair in kv::between(view, &first_key, &all) {
        let (key, value) = pair?;
        let target = ScanTarget::of_version(&key, &value)?;
        let start = match from {
            Some(from) if target.is_at(from) => {
                MapPosition { extent: from.extent, metachunk: from.metachunk }
            }
            _ => MapPosition { extent: 0, metachunk: 0 },
        };
        if progress.is_full() || versions >= MAX_RECORDS {
            next = Some(target.cursor(start));
            break;
        }
        if let Some(resume_at) = target.scan(view, start, &mut progress)? {
            next = Some(target.cursor(resume_at));
            break;
        }
        versions += 1;
    }
    Ok(ScanPage { found: progress.found, versions, next })
}

/// As [`scan_volumes`], among the parts of uploads. Returns the chunks and the next cursor.
pub fn scan_parts(
    view: &dyn Read,
    volumes: &[VolumeId],
    from: PartCursor,
    limit: usize,
) -> Result<(Vec<DamagedChunk>, Option<PartCursor>), Failure> {
    let mut progress = PageProgress::new(volumes, limit);
    let first_key = part::key(from.part);
    let extent_of = |part: PartRecord| part.extent;
    let resume_at =
        scan_blobs(view, &part::all(), &first_key, from.metachunk, extent_of, &mut progress)?;
    let next = match resume_at {
        Some((key, metachunk)) => Some(PartCursor { part: part::parse(&key)?, metachunk }),
        None => None,
    };
    Ok((progress.found, next))
}

/// As [`scan_parts`], among the packs.
pub fn scan_packs(
    view: &dyn Read,
    volumes: &[VolumeId],
    from: PackCursor,
    limit: usize,
) -> Result<(Vec<DamagedChunk>, Option<PackCursor>), Failure> {
    let mut progress = PageProgress::new(volumes, limit);
    let first_key = pack::key(&from.pack);
    let extent_of = |pack: PackRecord| Some(pack.extent);
    let resume_at =
        scan_blobs(view, &pack::all(), &first_key, from.metachunk, extent_of, &mut progress)?;
    let next = match resume_at {
        Some((key, metachunk)) => Some(PackCursor { pack: pack::parse(&key)?, metachunk }),
        None => None,
    };
    Ok((progress.found, next))
}

/// Scans the records under a prefix, which have one extent each. If the page fills up, returns the key and the
/// metachunk at which to resume.
fn scan_blobs<R: Record>(
    view: &dyn Read,
    prefix: &RecordKey,
    first_key: &RecordKey,
    first_metachunk: u32,
    extent_of: impl Fn(R) -> Option<version::ExtentRecord>,
    progress: &mut PageProgress,
) -> Result<Option<(Vec<u8>, u32)>, Fatal> {
    for (visited, pair) in (0..).zip(kv::between(view, first_key, prefix)) {
        let (key, value) = pair?;
        let metachunk = if key == first_key.as_bytes() { first_metachunk } else { 0 };
        if visited >= MAX_RECORDS {
            return Ok(Some((key, metachunk)));
        }
        let Some(extent) = extent_of(kv::decode(&key, &value)?) else { continue };
        let target = ScanTarget::of_extent(view, extent)?;
        let start = MapPosition { extent: 0, metachunk };
        if let Some(resume_at) = target.scan(view, start, progress)? {
            return Ok(Some((key, resume_at.metachunk)));
        }
    }
    Ok(None)
}

/// What a page has visited and found so far.
struct PageProgress {
    /// For each wanted volume, the number of its chunks in `found`.
    counts: BTreeMap<VolumeId, usize>,
    /// The most chunks of one volume.
    limit: usize,
    has_reached_limit: bool,
    visited_metachunks: u64,
    found: Vec<DamagedChunk>,
}

impl PageProgress {
    fn new(volumes: &[VolumeId], limit: usize) -> Self {
        let counts = volumes.iter().map(|volume| (*volume, 0)).collect();
        Self { counts, limit, has_reached_limit: false, visited_metachunks: 0, found: Vec::new() }
    }

    fn is_full(&self) -> bool {
        self.has_reached_limit || self.visited_metachunks >= MAX_VISITED_METACHUNKS
    }
}

/// A position in a chunk map: the number of an extent, and that of a metachunk within the extent.
#[derive(Clone, Copy)]
struct MapPosition {
    extent: u32,
    metachunk: u32,
}

/// A version, a part or a pack that is being scanned.
struct ScanTarget {
    container: ContainerId,
    object: ObjectName,
    version: Version,
    extents: Vec<version::ExtentRecord>,
}

impl ScanTarget {
    fn of_version(key: &[u8], value: &[u8]) -> Result<Self, Fatal> {
        let (container, object, version) = version::parse(key)?;
        let record: VersionRecord = kv::decode(key, value)?;
        let extents = match record.body {
            VersionBody::Extents(extents) => extents,
            _ => Vec::new(),
        };
        Ok(Self { container, object, version, extents })
    }

    fn of_extent(view: &dyn Read, extent: version::ExtentRecord) -> Result<Self, Fatal> {
        let BlobOwner { container, object, version, .. } =
            kv::required(view, &owner::key(&extent.blob))?;
        Ok(Self { container, object, version, extents: vec![extent] })
    }

    fn is_at(&self, at: &ScanCursor) -> bool {
        self.container == at.container && self.object == at.object && self.version == at.version
    }

    fn cursor(self, at: MapPosition) -> ScanCursor {
        let Self { container, object, version, .. } = self;
        ScanCursor { container, object, version, extent: at.extent, metachunk: at.metachunk }
    }

    /// Scans the metachunks from `start` on. If the page fills up, returns where to resume.
    fn scan(
        &self,
        view: &dyn Read,
        start: MapPosition,
        progress: &mut PageProgress,
    ) -> Result<Option<MapPosition>, Fatal> {
        for (number, extent) in (0..).zip(&self.extents).skip(start.extent as usize) {
            let first = if number == start.extent { start.metachunk } else { 0 };
            if let Some(metachunk) = self.scan_extent(view, extent, first, progress)? {
                return Ok(Some(MapPosition { extent: number, metachunk }));
            }
        }
        Ok(None)
    }

    /// As [`Self::scan`], within one extent. Its metachunks are stored in runs, and no run is read for a full page.
    fn scan_extent(
        &self,
        view: &dyn Read,
        extent: &version::ExtentRecord,
        first: u32,
        progress: &mut PageProgress,
    ) -> Result<Option<u32>, Fatal> {
        let mut next = first;
        while next < extent.metachunk_count {
            if progress.is_full() {
                return Ok(Some(next));
            }
            let Some(run) = chunk_map::runs_from(view, extent, next).next() else { break };
            let (run_start, run) = run?;
            let already_scanned = (next - run_start) as usize;
            for (metachunk, locations) in (run_start..).zip(&run).skip(already_scanned) {
                if progress.has_reached_limit {
                    return Ok(Some(metachunk));
                }
                self.visit(extent, metachunk, locations, progress);
            }
            // A short run counts as a full one, so that the loop never reads a run twice.
            next = run_start + run.len().max(METACHUNKS_PER_PAGE) as u32;
        }
        Ok(None)
    }

    /// Collects the chunks of a metachunk that are on the wanted volumes. No volume has more than one.
    fn visit(
        &self,
        extent: &version::ExtentRecord,
        metachunk: u32,
        locations: &Metachunk,
        progress: &mut PageProgress,
    ) {
        progress.visited_metachunks += 1;
        for (position, place) in (0..).zip(&locations.volumes) {
            let Some(volume) = *place else { continue };
            let Some(count) = progress.counts.get_mut(&volume) else { continue };
            *count += 1;
            if *count >= progress.limit {
                progress.has_reached_limit = true;
            }
            progress.found.push(DamagedChunk {
                container: self.container,
                object: self.object.clone(),
                version: self.version,
                blob: extent.blob,
                metachunk,
                position,
                volume,
                write: locations.write_of(position),
            });
        }
    }
}

/// The scan for the chunks of a volume, if there is one.
pub fn volume_scan(view: &dyn Read, volume: VolumeId) -> Result<Option<VolumeScan>, Failure> {
    Ok(kv::get(view, scan::key(volume).as_bytes())?)
}

/// All scans, in the order of their volumes.
pub fn volume_scans(view: &dyn Read) -> Result<Vec<VolumeScan>, Failure> {
    Ok(all_records(view, &scan::all())?)
}
