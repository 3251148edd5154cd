//! Scans of all chunk maps for the chunks of some volumes.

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
use std::{collections::BTreeMap, ops::Bound};

/// Maximum number of versions that one page visits.
const MAX_VERSIONS: u64 = 2000;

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
    let start = from.map_or_else(
        || all.clone().into_bytes(),
        |from| version::key(&from.container, from.object.as_str(), from.version).into_bytes(),
    );
    let end = all.successor();
    let mut progress = PageProgress::new(volumes, limit);
    let mut versions = 0;
    let mut next = None;
    for pair in view.range(Bound::Included(&start), Bound::Excluded(&end), false) {
        let (key, value) = pair?;
        let version = ScanTarget::decode(&key, &value)?;
        let first =
            from.filter(|from| version.is_at(from)).map_or((0, 0), |f| (f.extent, f.metachunk));
        if progress.is_full() || versions >= MAX_VERSIONS {
            next = Some(version.cursor(first));
            break;
        }
        if let Some(rest) = version.scan(view, first, &mut progress)? {
            next = Some(version.cursor(rest));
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
    let first = (part::key(from.part), from.metachunk);
    let cursor = |key: &[u8], metachunk| Ok(PartCursor { part: part::parse(key)?, metachunk });
    let progress = PageProgress::new(volumes, limit);
    scan_blobs(view, progress, (part::all(), first), |part: PartRecord| part.extent, cursor)
}

/// As [`scan_parts`], among the packs.
pub fn scan_packs(
    view: &dyn Read,
    volumes: &[VolumeId],
    from: PackCursor,
    limit: usize,
) -> Result<(Vec<DamagedChunk>, Option<PackCursor>), Failure> {
    let first = (pack::key(&from.pack), from.metachunk);
    let cursor = |key: &[u8], metachunk| Ok(PackCursor { pack: pack::parse(key)?, metachunk });
    let progress = PageProgress::new(volumes, limit);
    scan_blobs(view, progress, (pack::all(), first), |pack: PackRecord| Some(pack.extent), cursor)
}

/// Scans records of one extent each under the prefix `all`, from a key and a metachunk on.
fn scan_blobs<R: Record, C>(
    view: &dyn Read,
    mut progress: PageProgress,
    (all, (from, from_row)): (RecordKey, (RecordKey, u32)),
    extent_of: impl Fn(R) -> Option<version::ExtentRecord>,
    cursor: impl Fn(&[u8], u32) -> Result<C, Fatal>,
) -> Result<(Vec<DamagedChunk>, Option<C>), Failure> {
    for (visited, pair) in (0..).zip(kv::between(view, &from, &all)) {
        let (key, value) = pair?;
        let first = if key == from.as_bytes() { from_row } else { 0 };
        if visited >= MAX_VERSIONS {
            return Ok((progress.found, Some(cursor(&key, first)?)));
        }
        let Some(extent) = extent_of(kv::decode(&key, &value)?) else { continue };
        let blob = ScanTarget::of_extent(view, extent)?;
        if let Some((_, metachunk)) = blob.scan(view, (0, first), &mut progress)? {
            return Ok((progress.found, Some(cursor(&key, metachunk)?)));
        }
    }
    Ok((progress.found, None))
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

/// A version, a part or a pack that is being scanned.
struct ScanTarget {
    container: ContainerId,
    object: ObjectName,
    version: Version,
    extents: Vec<version::ExtentRecord>,
}

impl ScanTarget {
    fn decode(key: &[u8], value: &[u8]) -> Result<Self, Fatal> {
        let (container, object, version) = version::parse(key)?;
        Ok(Self {
            container,
            object,
            version,
            extents: match kv::decode::<VersionRecord>(key, value)?.body {
                VersionBody::Extents(extents) => extents,
                _ => Vec::new(),
            },
        })
    }

    fn of_extent(view: &dyn Read, extent: version::ExtentRecord) -> Result<Self, Fatal> {
        let BlobOwner { container, object, version, .. } =
            kv::required(view, &owner::key(&extent.blob))?;
        Ok(Self { container, object, version, extents: vec![extent] })
    }

    fn is_at(&self, at: &ScanCursor) -> bool {
        (self.container, &self.object, self.version) == (at.container, &at.object, at.version)
    }

    fn cursor(self, (extent, metachunk): (u32, u32)) -> ScanCursor {
        let Self { container, object, version, .. } = self;
        ScanCursor { container, object, version, extent, metachunk }
    }

    /// Scans the metachunks from the given one on, a run at a time. Returns where to resume if a limit was reached.
    fn scan(
        &self,
        view: &dyn Read,
        (extent, first_metachunk): (u32, u32),
        progress: &mut PageProgress,
    ) -> Result<Option<(u32, u32)>, Fatal> {
        for (number, record) in (0..).zip(&self.extents).skip(extent as usize) {
            let mut at = if number == extent { first_metachunk } else { 0 };
            while at < record.metachunk_count {
                if progress.is_full() {
                    return Ok(Some((number, at)));
                }
                let Some(run) = chunk_map::runs_from(view, record, at).next() else { break };
                let (first, run) = run?;
                for (metachunk, locations) in (first..).zip(&run).skip((at - first) as usize) {
                    if progress.has_reached_limit {
                        return Ok(Some((number, metachunk)));
                    }
                    self.visit(record, metachunk, locations, progress);
                }
                at = first + (run.len() as u32).max(METACHUNKS_PER_PAGE as u32);
            }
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
            progress.has_reached_limit |= *count >= progress.limit;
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

/// Whether the partition has any data in chunks.
pub fn has_blobs(view: &dyn Read) -> bool {
    kv::scan(view, &RecordKey::new(kv::RecordKind::Owner)).next().is_some()
}

/// The scan for the chunks of a volume, if there is one.
pub fn volume_scan(view: &dyn Read, volume: VolumeId) -> Result<Option<VolumeScan>, Failure> {
    Ok(kv::get(view, scan::key(volume).as_bytes())?)
}

/// All scans, in the order of their volumes.
pub fn volume_scans(view: &dyn Read) -> Result<Vec<VolumeScan>, Failure> {
    let decode = |pair: Result<kvstore::Pair, kvstore::Error>| {
        let (key, value) = pair?;
        Ok(kv::decode(&key, &value)?)
    };
    kv::scan(view, &scan::all()).map(decode).collect()
}
