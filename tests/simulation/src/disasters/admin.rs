//! What an admin does before the disaster: users, policies, backups, a drain, and moves between replica sets.

use super::{
    BackupPlace, PARTITIONS,
    record::{BucketPath, ObjectPath, Recorder, Resource},
    writer::ACCOUNTS,
};
use crate::{buckets::signer::SECRET, machine::EPOCH_SECONDS, random::Rng, workload::user_key};
use bytes::Bytes;
use client::{
    Client, Error, UserName, Version,
    admin::{Role, SetId, VolumeId},
};
use futures::TryStreamExt;
use model::{BACKUPS_CONTAINER, Method, PartitionId, Policy, SYSTEM_ACCOUNT};
use operator::{ClientExt, SetOrder};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, sleep_until};

/// A storage policy that the cluster gets during the history.
pub const WIDE_POLICY: &str = "EC32";

/// The pause between two attempts at an order.
const PAUSE: Duration = Duration::from_millis(200);

/// A backup that was completed.
#[derive(Clone)]
pub struct Backup {
    /// When it was requested, in microseconds since 1970. It has every change that was acknowledged before.
    pub began: u64,
    /// Where it is.
    pub copy: BackupCopy,
}

/// The bytes of a backup.
#[derive(Clone)]
pub enum BackupCopy {
    /// A file.
    File(Bytes),
    /// The start of a file.
    DamagedFile(Bytes),
    /// An object.
    Stored(ObjectPath, Version),
}

/// What the admin has achieved.
#[derive(Default)]
pub struct Achieved {
    /// The backups, oldest first.
    pub backups: Vec<Backup>,
    /// The volume that was drained and removed.
    pub removed_volume: Option<VolumeId>,
}

/// The admin. Cheap to clone.
#[derive(Clone)]
pub struct Admin {
    /// A client with the daemons' key.
    pub client: Client,
    /// Records the users and the policies.
    pub recorder: Recorder,
    /// Receives the backups and the removed volume.
    pub achieved: Arc<Mutex<Achieved>>,
}

impl Admin {
    /// Creates and deletes users and their access keys until `is_over`, and creates a storage policy.
    pub async fn manage(self, mut rng: Rng, is_over: impl Fn() -> bool) -> Result<(), Error> {
        let policy_round = rng.below(4);
        let mut users = Vec::new();
        for round in (0..).take_while(|_| !is_over()) {
            if round == policy_round {
                self.create_policy().await?;
            }
            if users.is_empty() || rng.one_in(2) {
                let user = format!("{}:user-{round}", ACCOUNTS[rng.below(2) as usize]).parse()?;
                self.create_user(&user, rng.one_in(2)).await?;
                users.push(user);
            } else {
                self.delete_user(users.remove(0)).await?;
            }
            sleep(Duration::from_millis(rng.below(600))).await;
        }
        Ok(())
    }

    async fn create_policy(&self) -> Result<(), Error> {
        let policy = Policy::new(WIDE_POLICY, Method::Erasure { data: 3, parity: 2 })?;
        let resource = Resource::StoragePolicy(policy.name.clone());
        let cluster = self.client.cluster();
        let set = cluster.set_policy(Policy { chunk_blocks: 1, ..policy }, false);
        self.recorder.create(resource, set).await
    }

    async fn create_user(&self, user: &UserName, with_access_key: bool) -> Result<(), Error> {
        let users = self.client.users();
        let key = user_key();
        let create = async {
            if let Some(account) = user.account() {
                self.client.create_account(account).await?;
            }
            users.create(user, Role::Writer, &key).await
        };
        self.recorder.create(Resource::User(user.clone()), create).await?;
        if with_access_key {
            let keys = self.client.access_keys();
            let id = user.to_string().replace([':', '-'], "").parse()?;
            let secret = SECRET.parse()?;
            let create = keys.create(user, &id, &secret, None);
            self.recorder.create(Resource::AccessKey(user.clone()), create).await?;
        }
        Ok(())
    }

    async fn delete_user(&self, user: UserName) -> Result<(), Error> {
        self.recorder.observer.count("users deleted");
        let resources = [Resource::User(user.clone()), Resource::AccessKey(user.clone())];
        self.recorder.delete(&resources, self.client.users().delete(&user)).await
    }

    /// Takes backups at these times from now.
    pub async fn back_up(self, schedule: Vec<(Duration, BackupPlace)>) -> Result<(), Error> {
        let start = Instant::now();
        for (time, place) in schedule {
            sleep_until(start + time).await;
            let began = self.recorder.now();
            match self.take_backup(place, began).await {
                Ok(copy) => {
                    self.recorder.observer.count(&format!("backups: {place:?}"));
                    self.achieved.lock().backups.push(Backup { began, copy });
                }
                // A partition is between two leaders or two sets.
                Err(error) => self.recorder.observer.note(format_args!("no backup: {error}")),
            }
            if place == BackupPlace::Stored {
                // The next one needs another name.
                sleep(Duration::from_secs(1)).await;
            }
        }
        Ok(())
    }

    async fn take_backup(&self, place: BackupPlace, began: u64) -> Result<BackupCopy, Error> {
        let pieces: Vec<Bytes> = self.client.cluster().backup().await?.try_collect().await?;
        let bytes = Bytes::from(pieces.concat());
        match place {
            BackupPlace::File => Ok(BackupCopy::File(bytes)),
            BackupPlace::DamagedFile => Ok(BackupCopy::DamagedFile(bytes.slice(..bytes.len() / 2))),
            BackupPlace::Stored => self.store_backup(bytes, began).await,
        }
    }

    /// Stores a backup as the worker `backup` does, which is a part of the binary.
    async fn store_backup(&self, bytes: Bytes, began: u64) -> Result<BackupCopy, Error> {
        let seconds = began / 1_000_000 - EPOCH_SECONDS;
        let name = format!("2027-01-15T08:{:02}:{:02}Z", seconds / 60, seconds % 60).parse()?;
        let bucket =
            BucketPath { account: SYSTEM_ACCOUNT.parse()?, name: BACKUPS_CONTAINER.parse()? };
        let put = self.client.put_object(&bucket.account, &bucket.name, &name, bytes);
        let version = put.as_chunks().await?.version;
        Ok(BackupCopy::Stored(ObjectPath { bucket, name }, version))
    }

    /// Drains a volume after a delay, and removes it as soon as the cluster allows that.
    pub async fn retire_volume(self, delay: Duration, mut rng: Rng) -> Result<(), Error> {
        sleep(delay).await;
        let cluster = self.client.cluster();
        let volumes = cluster.volumes().await?;
        let Some(volume) = rng.pick(&volumes).map(|volume| volume.id) else { return Ok(()) };
        cluster.drain_volumes(&[volume]).await?;
        self.recorder.observer.count("volumes drained");
        while cluster.remove_volume(volume).await.is_err() {
            sleep(PAUSE).await;
        }
        self.recorder.observer.count("volumes removed");
        self.achieved.lock().removed_volume = Some(volume);
        Ok(())
    }

    /// Moves one or two partitions to a set, as soon as that has formed.
    pub async fn move_partitions(self, to: SetId, mut rng: Rng) -> Result<(), Error> {
        let cluster = self.client.cluster();
        let first = rng.below(PARTITIONS.into()) as u32;
        for n in 0..1 + rng.below(2) as u32 {
            let partition = PartitionId(1 + (first + n) % PARTITIONS);
            while cluster.change_sets(SetOrder::Move { partition, to }).await.is_err() {
                sleep(PAUSE).await;
            }
            self.recorder.observer.count("moves ordered");
        }
        Ok(())
    }
}
