//! The clients' own record of what they wrote, and when. The checkers of disasters compare a cluster with it.
//!
//! Times are in microseconds since 1970. No two writes to one name have the same bytes.

use super::{PARTITIONS, inventory::Inventory};
use crate::{machine::EPOCH_SECONDS, observer::Observer};
use bytes::Bytes;
use model::{
    AccountName, ContainerId, ContainerName, ObjectName, PartitionId, PartitionTable, PolicyName,
    UploadId, UserName, Version,
};
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

/// For each partition, a time before which its state has every acknowledged change.
pub type StateTimes = BTreeMap<PartitionId, u64>;

/// A bucket in an account.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BucketPath {
    /// The account.
    pub account: AccountName,
    /// The bucket's name.
    pub name: ContainerName,
}

impl BucketPath {
    /// The container's id.
    pub fn id(&self) -> ContainerId {
        ContainerId::of(&self.account, &self.name)
    }

    /// The partition that holds the bucket.
    pub fn partition(&self) -> PartitionId {
        PartitionTable::even(PARTITIONS).partition_of(self.id().slot())
    }
}

/// An object in a bucket.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectPath {
    /// The bucket.
    pub bucket: BucketPath,
    /// The object's name.
    pub name: ObjectName,
}

impl ObjectPath {
    /// `ACCOUNT/BUCKET/OBJECT`.
    pub fn full_name(&self) -> String {
        format!("{}/{}/{}", self.bucket.account, self.bucket.name, self.name)
    }
}

impl fmt::Display for ObjectPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in p{}", self.full_name(), self.bucket.partition())
    }
}

/// How a version was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are those of the operations")]
pub enum Way {
    Plain,
    Small,
    Empty,
    Multipart,
    Link,
    Append,
    Truncation,
    DeleteMarker,
}

/// When something was created and removed, as far as its client knows.
#[derive(Debug, Clone, Copy, Default)]
pub struct Lifetime {
    /// When the creation was acknowledged.
    pub created: Option<u64>,
    /// Whether a removal or a replacement was requested.
    pub may_be_removed: bool,
    /// When that was acknowledged.
    pub removed: Option<u64>,
}

impl Lifetime {
    /// Whether the client believes that the thing exists.
    pub fn is_live(&self) -> bool {
        self.created.is_some() && !self.may_be_removed
    }

    /// Whether a state from `time` knows of the creation.
    pub fn was_created_before(&self, time: u64) -> bool {
        self.created.is_some_and(|created| created < time)
    }

    /// Whether a state from `time` knows of the removal.
    pub fn was_removed_before(&self, time: u64) -> bool {
        self.removed.is_some_and(|removed| removed < time)
    }
}

/// A whole object or a delete marker that a client has stored, or has tried to.
#[derive(Debug, Clone)]
pub struct Write {
    /// The object.
    pub path: ObjectPath,
    /// All its bytes; `None` for a delete marker.
    pub bytes: Option<Bytes>,
    /// The acknowledged version.
    pub version: Option<Version>,
    /// How it was written.
    pub way: Way,
    /// Whether it is encrypted.
    pub is_encrypted: bool,
    /// Whether it has a retention or a legal hold.
    pub is_locked: bool,
    /// Whether a client has requested another policy for it.
    pub is_reencoded: bool,
    /// Whether its data is that of an append or a truncation, which several blobs may hold.
    pub is_in_pieces: bool,
    /// The number of the write that a rename has removed for it.
    pub renamed_from: Option<usize>,
    /// When it began.
    pub began: u64,
    /// How many writes the record had when this one began. A multipart upload overlaps later ones.
    pub predecessors: usize,
    /// Its creation and removal.
    pub lifetime: Lifetime,
}

impl fmt::Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let size = self.bytes.as_ref().map_or(0, Bytes::len);
        let Self { path, way, version, lifetime, is_encrypted, is_reencoded, .. } = self;
        write!(f, "{path} ({way:?}, {size} bytes, encrypted: {is_encrypted}, ")?;
        write!(f, "re-encoded: {is_reencoded}, {version:?}, {lifetime:?})")
    }
}

/// Something other than a version that clients create and remove.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the names are those of the things")]
pub enum Resource {
    Bucket(BucketPath),
    BucketPolicy(BucketPath),
    OpenUpload(ObjectPath, UploadId),
    User(UserName),
    AccessKey(UserName),
    StoragePolicy(PolicyName),
}

impl Resource {
    fn partition(&self) -> PartitionId {
        match self {
            Self::Bucket(bucket) | Self::BucketPolicy(bucket) => bucket.partition(),
            Self::OpenUpload(path, _) => path.bucket.partition(),
            Self::User(_) | Self::AccessKey(_) | Self::StoragePolicy(_) => PartitionId::DIRECTORY,
        }
    }
}

/// A change that a cluster lacks, although the state of its partition should have it.
pub enum MissingChange<'a> {
    /// A write is gone or unreadable.
    LostWrite(&'a Write),
    /// A removed write is back.
    ReturnedWrite(&'a Write),
    /// A resource is gone.
    LostResource(&'a Resource),
    /// A removed resource is back.
    ReturnedResource(&'a Resource),
}

impl fmt::Display for MissingChange<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LostWrite(write) => write!(f, "{write} is lost"),
            Self::ReturnedWrite(write) => write!(f, "the removed {write} is back"),
            Self::LostResource(resource) => write!(f, "{resource:?} is lost"),
            Self::ReturnedResource(resource) => write!(f, "the removed {resource:?} is back"),
        }
    }
}

/// Everything that clients have requested.
#[derive(Default)]
pub struct Record {
    /// In the order of their commits, for each name.
    pub writes: Vec<Write>,
    /// The lifetimes of each resource, in order.
    pub resources: BTreeMap<Resource, Vec<Lifetime>>,
    /// The parts that were sent for each multipart upload, with their numbers.
    pub parts: BTreeMap<(ObjectPath, UploadId), Vec<(u32, Bytes)>>,
}

impl Record {
    /// Every bucket that may have existed.
    pub fn buckets(&self) -> BTreeSet<BucketPath> {
        let buckets = self.resources.keys().filter_map(|resource| match resource {
            Resource::Bucket(bucket) => Some(bucket.clone()),
            _ => None,
        });
        buckets.collect()
    }

    /// The numbers of the live writes that meet a condition, oldest first.
    pub fn live(&self, condition: impl Fn(&Write) -> bool) -> Vec<usize> {
        let numbered = self.writes.iter().enumerate();
        let live = numbered.filter(|(_, write)| write.lifetime.is_live() && condition(write));
        live.map(|(number, _)| number).collect()
    }

    /// The number of the write that gave an object these bytes.
    pub fn find(&self, path: &ObjectPath, bytes: &Bytes) -> Option<usize> {
        let has_bytes = |write: &Write| write.path == *path && write.bytes.as_ref() == Some(bytes);
        self.writes.iter().position(has_bytes)
    }

    /// The objects whose name the chunks of a write may have: its own, and those of a link's sources.
    pub fn names_of<'a>(&'a self, write: &'a Write) -> impl Iterator<Item = &'a ObjectPath> {
        let is_source = |other: &&Write| write.way == Way::Link && other.bytes == write.bytes;
        self.writes.iter().filter(is_source).chain([write]).map(|it| &it.path)
    }

    /// Whether a directory from `time` must have the master key, which its first use creates.
    pub fn has_master_key(&self, time: u64) -> bool {
        let uses_key = |(resource, lifetimes): (&Resource, &Vec<Lifetime>)| {
            matches!(resource, Resource::AccessKey(_)) && lifetimes[0].was_created_before(time)
        };
        self.resources.iter().any(uses_key)
            || self.writes.iter().any(|it| it.is_encrypted && it.lifetime.was_created_before(time))
    }

    /// The changes from before `times` that `found` lacks.
    pub fn missing_changes(&self, found: &Inventory, times: &StateTimes) -> Vec<MissingChange<'_>> {
        let time_of = |partition| times.get(&partition).copied().unwrap_or(0);
        let mut missing = Vec::new();
        for write in &self.writes {
            let time = time_of(write.path.bucket.partition());
            let is_found = found.find(write).is_some();
            let lifetime = write.lifetime;
            if !is_found && lifetime.is_live() && lifetime.was_created_before(time) {
                missing.push(MissingChange::LostWrite(write));
            }
            if is_found && lifetime.was_removed_before(time) {
                missing.push(MissingChange::ReturnedWrite(write));
            }
        }
        for (resource, lifetimes) in &self.resources {
            let Some(last) = lifetimes.last() else { continue };
            let time = time_of(resource.partition());
            let is_found = found.resources.contains(resource);
            if !is_found && last.is_live() && last.was_created_before(time) {
                missing.push(MissingChange::LostResource(resource));
            }
            if is_found && last.was_removed_before(time) {
                missing.push(MissingChange::ReturnedResource(resource));
            }
        }
        missing
    }
}

/// Enters requests and their responses into a record. Cheap to clone; clones share the record.
#[derive(Clone)]
pub struct Recorder {
    record: Arc<Mutex<Record>>,
    /// Has the time, and counts what happened.
    pub observer: Observer,
}

impl Recorder {
    /// Begins an empty record.
    pub fn new(observer: Observer) -> Self {
        Self { record: Arc::default(), observer }
    }

    /// The record, which is locked while the guard is held.
    pub fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock()
    }

    /// The start of the current tick. A message arrives in a later tick than it was sent.
    pub fn now(&self) -> u64 {
        EPOCH_SECONDS * 1_000_000 + self.observer.now()
    }

    /// A write that begins now.
    pub fn draft(&self, path: &ObjectPath, bytes: Option<Bytes>, way: Way) -> Write {
        Write {
            path: path.clone(),
            bytes,
            version: None,
            way,
            is_encrypted: false,
            is_locked: false,
            is_reencoded: false,
            is_in_pieces: matches!(way, Way::Append | Way::Truncation),
            renamed_from: None,
            began: self.now(),
            predecessors: self.record().writes.len(),
            lifetime: Lifetime::default(),
        }
    }

    /// Awaits the commit of a write, which removes the writes in `replaced`. Returns the write's number.
    pub async fn commit(
        &self,
        write: Write,
        replaced: &[usize],
        call: impl Future<Output = Result<Version, client::Error>>,
    ) -> Result<usize, client::Error> {
        self.observer.count(&format!("writes: {:?}", write.way));
        let number = self.record().writes.len();
        self.record().writes.push(write);
        let version = self.remove(replaced, call).await?;
        let write = &mut self.record().writes[number];
        write.version = Some(version);
        write.lifetime.created = Some(self.now());
        self.observer.note(format_args!("wrote {write}"));
        Ok(number)
    }

    /// Awaits the removal of writes.
    pub async fn remove<T>(
        &self,
        writes: &[usize],
        call: impl Future<Output = Result<T, client::Error>>,
    ) -> Result<T, client::Error> {
        for number in writes {
            self.record().writes[*number].lifetime.may_be_removed = true;
        }
        let reply = call.await?;
        for number in writes {
            let write = &mut self.record().writes[*number];
            write.lifetime.removed = Some(self.now());
            self.observer.note(format_args!("removed {write}"));
        }
        Ok(reply)
    }

    /// Awaits the creation of a resource.
    pub async fn create<T>(
        &self,
        resource: Resource,
        call: impl Future<Output = Result<T, client::Error>>,
    ) -> Result<T, client::Error> {
        self.record().resources.entry(resource.clone()).or_default().push(Lifetime::default());
        let reply = call.await?;
        self.observer.note(format_args!("created {resource:?}"));
        self.change(&[resource], |lifetime| lifetime.created = Some(self.now()));
        Ok(reply)
    }

    /// Awaits the removal of resources, of which some may not exist.
    pub async fn delete<T>(
        &self,
        resources: &[Resource],
        call: impl Future<Output = Result<T, client::Error>>,
    ) -> Result<T, client::Error> {
        self.change(resources, |lifetime| lifetime.may_be_removed = true);
        let reply = call.await?;
        self.observer.note(format_args!("deleted {resources:?}"));
        self.change(resources, |lifetime| _ = lifetime.removed.get_or_insert(self.now()));
        Ok(reply)
    }

    fn change(&self, resources: &[Resource], change: impl Fn(&mut Lifetime)) {
        let mut record = self.record();
        for resource in resources {
            if let Some(last) = record.resources.get_mut(resource).and_then(|all| all.last_mut()) {
                change(last);
            }
        }
    }
}
