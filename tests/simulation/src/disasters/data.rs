//! The truth about which data a disaster has left, decoded from the files on the disks.

use super::{
    record::{BucketPath, ObjectPath},
    remains::Views,
};
use crate::{layouts::Layout, observer::Observer, small::blobs, version_records::ContainerRecords};
use bytes::Bytes;
use kvstore::Read;
use model::{
    BlobId, ChunkName, Extent, ListedName, MAX_PARTS, UploadId, UploadsQuery, Version, WriteId,
};
use state::{Failure, read};
use std::collections::{BTreeMap, BTreeSet};

/// What is left of a version's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Data {
    /// Only the metadata had it: the version is empty, or waited for its pack.
    Inline,
    /// Enough chunks of its own.
    Chunks,
    /// Enough chunks of its pack.
    Pack,
    /// Too few chunks.
    Gone,
}

/// Where the versions and the open uploads of some buckets had their data, and what is left of it.
#[derive(Clone, Default)]
pub struct SurvivingData {
    buckets: BTreeSet<BucketPath>,
    layouts: BTreeMap<(ObjectPath, Version), Layout>,
    parts: BTreeMap<BlobId, (UploadId, Extent)>,
    versions: BTreeMap<(ObjectPath, Version), Data>,
    /// The open uploads with a part that is gone.
    pub broken_uploads: BTreeSet<UploadId>,
}

impl SurvivingData {
    /// Reads where the data is. [`Self::decode`] then finds what is left.
    pub fn read(views: &Views, buckets: BTreeSet<BucketPath>) -> Result<Self, Failure> {
        let mut data = Self::default();
        for bucket in &buckets {
            if let Some(view) = views.get(&bucket.partition()) {
                data.add_bucket(&**view, bucket)?;
            }
        }
        Ok(Self { buckets, ..data })
    }

    /// Adds what only the restored state knows. A survivor's log may have moved data with an entry that no replica had
    /// applied yet, and an older state has the parts that were uploaded again.
    pub fn add_restored(&mut self, views: &Views, observer: &Observer) -> Result<(), Failure> {
        let restored = Self::read(views, self.buckets.clone())?;
        for (version, layout) in restored.layouts {
            if let Some(known) = self.layouts.get_mut(&version)
                && layout.object.entry.size == known.object.entry.size
                && last_write(&layout) > last_write(known)
            {
                observer.count("versions moved by an entry that was not applied");
                *known = layout;
            }
        }
        for (blob, part) in restored.parts {
            self.parts.entry(blob).or_insert(part);
        }
        self.decode(observer);
        Ok(())
    }

    /// Decodes all blobs from the files that are on the disks now.
    pub fn decode(&mut self, observer: &Observer) {
        for (version, layout) in &self.layouts {
            self.versions.insert(version.clone(), find_data(layout, observer));
        }
        let broken = self.parts.values().filter(|(_, extent)| is_gone(extent, observer));
        self.broken_uploads = broken.map(|(upload, _)| *upload).collect();
    }

    /// What is left of a version's data. A delete marker has none to lose.
    pub fn of(&self, path: &ObjectPath, version: Option<Version>) -> Data {
        let data = version.and_then(|version| self.versions.get(&(path.clone(), version)));
        data.copied().unwrap_or(Data::Inline)
    }

    fn add_bucket(&mut self, view: &dyn Read, bucket: &BucketPath) -> Result<(), Failure> {
        let id = bucket.id();
        let Some(records) = ContainerRecords::read(view, &id)? else { return Ok(()) };
        for entry in records.revisions.iter().filter(|entry| !entry.marker) {
            let path = ObjectPath { bucket: bucket.clone(), name: entry.name.clone() };
            self.layouts.insert((path, entry.version), Layout::read(view, &id, entry)?);
        }
        let query = UploadsQuery { limit: 1000, ..UploadsQuery::default() };
        let uploads = read::list_uploads(view, &id, &query)?.items;
        for upload in uploads.into_iter().filter_map(ListedName::entry) {
            let page = read::list_parts(view, &id, &upload.object, &upload.id, 0, MAX_PARTS)?;
            for part in page.parts {
                let extent = read::blob_extent(view, &part.blob)?;
                self.parts.extend(extent.map(|extent| (part.blob, (upload.id, extent))));
            }
        }
        Ok(())
    }
}

/// The write id of a version's newest chunk.
fn last_write(layout: &Layout) -> Option<WriteId> {
    layout.extents().flat_map(Extent::chunks).map(|(_, chunk)| chunk.write).max()
}

fn is_gone(extent: &Extent, observer: &Observer) -> bool {
    let mut file =
        |volume, chunk: &ChunkName| observer.read_chunk(volume, chunk).ok().map(Bytes::from);
    blobs::read(extent, &mut file).is_none()
}

fn find_data(layout: &Layout, observer: &Observer) -> Data {
    if layout.extents().any(|extent| is_gone(extent, observer)) {
        Data::Gone
    } else if layout.pack.is_some() {
        Data::Pack
    } else if layout.extents().next().is_some() {
        Data::Chunks
    } else {
        Data::Inline
    }
}
