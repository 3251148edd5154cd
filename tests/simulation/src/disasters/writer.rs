//! A client that writes to two buckets of its own, in every way, and records each request.

mod buckets;
mod renames;
mod uploads;

use super::{
    SMALL_BYTES,
    admin::WIDE_POLICY,
    record::{BucketPath, ObjectPath, Recorder, Way, Write},
};
use crate::{machine::HORIZON_SECONDS, random::Rng};
use bytes::Bytes;
use client::{Client, Error, ErrorKind, Lock, LockMode, Overwrite, Retention};
use std::time::Duration;
use tokio::time::sleep;
use uploads::OpenUpload;

/// The accounts that the writers share.
pub const ACCOUNTS: [&str; 2] = ["north", "south"];

/// The number of names in a bucket: few, so that writes replace each other.
const NAMES: u64 = 4;

/// The metachunk size of the simulated policies.
pub const METACHUNK: u64 = 2 * 64 * 1024;

/// Which versions a bucket keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BucketKind {
    Unversioned,
    Versioned,
    /// Versioned, with object lock.
    Locked,
}

#[derive(Clone)]
struct Bucket {
    path: BucketPath,
    kind: BucketKind,
}

/// A writer. Its requests follow each other, and none may fail.
pub struct Writer {
    client: Client,
    recorder: Recorder,
    rng: Rng,
    buckets: Vec<Bucket>,
    upload: Option<OpenUpload>,
}

impl Writer {
    /// A writer that has no buckets yet.
    pub fn new(client: Client, recorder: Recorder, rng: Rng) -> Self {
        Self { client, recorder, rng, buckets: Vec::new(), upload: None }
    }

    /// Creates the buckets, and then writes until `is_over`.
    pub async fn work(mut self, is_over: impl Fn() -> bool) -> Result<(), Error> {
        self.add_bucket().await?;
        let path = self.pick_path()?;
        self.put(&path).await?;
        self.add_bucket().await?;
        while !is_over() {
            self.step().await?;
            sleep(Duration::from_millis(self.rng.below(40))).await;
        }
        Ok(())
    }

    async fn step(&mut self) -> Result<(), Error> {
        if self.upload.is_some() && self.rng.one_in(2) {
            return self.continue_upload().await;
        }
        let path = self.pick_path()?;
        let Some(source) = self.pick_version() else { return self.put(&path).await };
        match self.rng.below(100) {
            0..12 if self.upload.is_none() => self.begin_upload(path).await,
            12..22 => self.link(source, &path).await.map(drop),
            22..27 => self.rename(source, &path).await,
            27..37 => self.append(source).await,
            37..41 => self.truncate(source).await,
            41..49 => self.delete(&self.write(source).path).await,
            49..54 => self.remove_version(source).await,
            54..66 => self.reencode(source).await,
            66..68 => self.set_bucket_policy(path.bucket).await,
            68..72 if self.upload.is_none() => self.replace_bucket(&path.bucket).await,
            _ => self.put(&path).await,
        }
    }

    fn pick_path(&mut self) -> Result<ObjectPath, Error> {
        let index = self.rng.below(self.buckets.len() as u64) as usize;
        let name = format!("object-{}", self.rng.below(NAMES)).parse()?;
        Ok(ObjectPath { bucket: self.buckets[index].path.clone(), name })
    }

    /// Picks a live version of this writer that has data.
    fn pick_version(&mut self) -> Option<usize> {
        let is_own = |write: &Write| self.kind_of(&write.path.bucket).is_some();
        let live = self.recorder.record().live(|write| write.bytes.is_some() && is_own(write));
        self.rng.pick(&live).copied()
    }

    fn write(&self, number: usize) -> Write {
        self.recorder.record().writes[number].clone()
    }

    fn kind_of(&self, path: &BucketPath) -> Option<BucketKind> {
        self.buckets.iter().find(|bucket| bucket.path == *path).map(|bucket| bucket.kind)
    }

    fn keeps_versions(&self, path: &ObjectPath) -> bool {
        self.kind_of(&path.bucket) != Some(BucketKind::Unversioned)
    }

    /// The writes that a new version or a deletion of this object removes.
    fn replaced_at(&self, path: &ObjectPath) -> Vec<usize> {
        let keeps_versions = self.keeps_versions(path);
        self.recorder.record().live(|write| write.path == *path && !keeps_versions)
    }

    fn has_had(&self, path: &ObjectPath, bytes: &Bytes) -> bool {
        self.recorder.record().find(path, bytes).is_some()
    }

    fn data(&mut self, size: u64) -> Bytes {
        unique_data(size, &mut self.rng)
    }

    fn any_data(&mut self) -> Bytes {
        let size = match self.rng.below(30) {
            0 => 0,
            1 => METACHUNK + self.rng.below(2) * self.rng.below(3000),
            2..14 => self.rng.within(16..SMALL_BYTES - 200),
            _ => self.rng.within(SMALL_BYTES + 1..3 * SMALL_BYTES),
        };
        self.data(size)
    }

    fn pick_lock(&mut self, path: &ObjectPath) -> Lock {
        let retention = Retention { mode: LockMode::Compliance, until: HORIZON_SECONDS };
        match self.rng.below(3) {
            _ if self.kind_of(&path.bucket) != Some(BucketKind::Locked) => Lock::default(),
            0 => Lock::default(),
            1 => Lock { hold: true, retention: None },
            _ => Lock { hold: false, retention: Some(retention) },
        }
    }

    async fn put(&mut self, path: &ObjectPath) -> Result<(), Error> {
        let bytes = self.any_data();
        if self.has_had(path, &bytes) {
            return Ok(());
        }
        let way = match bytes.len() as u64 {
            0 => Way::Empty,
            1..=SMALL_BYTES => Way::Small,
            _ => Way::Plain,
        };
        let lock = self.pick_lock(path);
        let write = Write {
            is_encrypted: self.rng.one_in(5),
            is_locked: !lock.is_empty(),
            ..self.recorder.draft(path, Some(bytes.clone()), way)
        };
        let BucketPath { account, name: bucket } = &path.bucket;
        let put = self.client.put_object(account, bucket, &path.name, bytes).lock(lock);
        let put = if write.is_encrypted { put.encrypt() } else { put };
        let call = async { Ok(put.await?.version) };
        self.recorder.commit(write, &self.replaced_at(path), call).await.map(drop)
    }

    /// The write that a link of `source` to `path` is, unless that object has had the same bytes.
    fn draft_link(&self, source: &Write, path: &ObjectPath) -> Option<Write> {
        source.bytes.as_ref().filter(|bytes| !self.has_had(path, bytes))?;
        Some(Write {
            is_encrypted: source.is_encrypted,
            is_in_pieces: source.is_in_pieces,
            ..self.recorder.draft(path, source.bytes.clone(), Way::Link)
        })
    }

    /// Returns whether the link was made.
    async fn link(&mut self, source: usize, path: &ObjectPath) -> Result<bool, Error> {
        let source = self.write(source);
        let (Some(write), Some(version)) = (self.draft_link(&source, path), source.version) else {
            return Ok(false);
        };
        let from = &source.path.bucket;
        let link = self.client.link_object(&from.account, &from.name, &source.path.name);
        let link = link.version(version).to(&path.bucket.account, &path.bucket.name, &path.name);
        let call = async { Ok(link.await?.version) };
        self.recorder.commit(write, &self.replaced_at(path), call).await?;
        Ok(true)
    }

    /// Moves an object. A rename would keep a version in place, so that is linked and then removed.
    async fn rename(&mut self, number: usize, path: &ObjectPath) -> Result<(), Error> {
        let source = self.write(number);
        if self.keeps_versions(&source.path) {
            if self.link(number, path).await? {
                self.remove_version(number).await?;
            }
            return Ok(());
        }
        let Some(write) = self.draft_link(&source, path) else { return Ok(()) };
        let (from, to) = (&source.path.bucket, &path.bucket);
        let rename =
            self.client.rename_object(&from.account, &from.name, &source.path.name, &path.name);
        let rename = rename.to_container(&to.account, &to.name).overwrite(Overwrite::Always);
        let write = Write { renamed_from: Some(number), ..write };
        let replaced = [self.replaced_at(path), vec![number]].concat();
        self.recorder.commit(write, &replaced, async { Ok(rename.await?.version) }).await.map(drop)
    }

    /// A write whose size may change, with its bytes.
    fn resizable(&self, number: usize) -> Option<(ObjectPath, Bytes)> {
        let write = self.write(number);
        let may_have_parts = matches!(write.way, Way::Multipart | Way::Link);
        let is_fixed = may_have_parts || write.is_encrypted || self.keeps_versions(&write.path);
        write.bytes.filter(|_| !is_fixed).map(|bytes| (write.path, bytes))
    }

    async fn append(&mut self, number: usize) -> Result<(), Error> {
        let Some((path, old)) = self.resizable(number) else { return Ok(()) };
        let size = self.rng.within(16..2 * SMALL_BYTES);
        let added = self.data(size);
        let whole = Bytes::from([&old[..], &added[..]].concat());
        let BucketPath { account, name: bucket } = &path.bucket;
        let append = self.client.append_object(account, bucket, &path.name, added);
        let write = self.recorder.draft(&path, Some(whole), Way::Append);
        self.recorder.commit(write, &[number], async { Ok(append.await?.version) }).await.map(drop)
    }

    async fn truncate(&mut self, number: usize) -> Result<(), Error> {
        let Some((path, old)) = self.resizable(number) else { return Ok(()) };
        let Some(version) = self.write(number).version else { return Ok(()) };
        let rest = old.slice(..self.rng.below(old.len() as u64) as usize);
        if rest.len() < 16 || self.has_had(&path, &rest) {
            return Ok(());
        }
        let BucketPath { account, name: bucket } = &path.bucket;
        let truncate = self.client.truncate_object(account, bucket, &path.name, rest.len() as u64);
        let write = self.recorder.draft(&path, Some(rest), Way::Truncation);
        let call = async { truncate.await.map(|_| version) };
        self.recorder.commit(write, &[number], call).await.map(drop)
    }

    async fn delete(&self, path: &ObjectPath) -> Result<(), Error> {
        let BucketPath { account, name: bucket } = &path.bucket;
        let delete = self.client.delete_object(account, bucket, &path.name);
        if !self.keeps_versions(path) {
            self.recorder.observer.count("deletions");
            let replaced = self.replaced_at(path);
            return self.recorder.remove(&replaced, delete.into_future()).await.map(drop);
        }
        let live = self.recorder.record().live(|write| write.path == *path);
        if live.last().is_none_or(|newest| self.write(*newest).way == Way::DeleteMarker) {
            return Ok(());
        }
        let marker = self.recorder.draft(path, None, Way::DeleteMarker);
        self.recorder.commit(marker, &[], async { Ok(delete.await?.version) }).await.map(drop)
    }

    async fn remove_version(&self, number: usize) -> Result<(), Error> {
        let Write { path, version: Some(version), is_locked: false, .. } = self.write(number)
        else {
            return Ok(());
        };
        self.recorder.observer.count("deletions");
        let BucketPath { account, name: bucket } = &path.bucket;
        let remove = self.client.remove_object(account, bucket, &path.name).version(version);
        self.recorder.remove(&[number], remove.into_future()).await.map(drop)
    }

    /// Requests another policy, and does not wait for it.
    async fn reencode(&mut self, number: usize) -> Result<(), Error> {
        let Write { path, version: Some(version), .. } = self.write(number) else { return Ok(()) };
        let policy = ["EC22", "COPIES3", WIDE_POLICY][self.rng.below(3) as usize].parse()?;
        let BucketPath { account, name: bucket } = &path.bucket;
        self.recorder.record().writes[number].is_reencoded = true;
        let change = self.client.change_policy(account, bucket, &path.name, policy);
        match change.version(version).await {
            Ok(_) => self.recorder.observer.count("re-encodings requested"),
            Err(error) if error.kind() == ErrorKind::Internal => return Err(error),
            // The policy does not exist yet, needs more volumes, or is too weak for a locked version.
            Err(error) => self.recorder.observer.note(format_args!("{path}: {error}")),
        }
        Ok(())
    }
}

/// Data whose pieces of 16 bytes no other data has.
pub fn unique_data(size: u64, rng: &mut Rng) -> Bytes {
    let mut data = vec![0; size as usize];
    rng.fill(&mut data);
    data.into()
}
