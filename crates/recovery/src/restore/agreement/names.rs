//! Decides who owns an S3 bucket name after a restore.
//!
//! A name's reservation (`Claim`) and the containers with that name may be in different partitions, so a restored
//! reservation can be older than the deletion of its bucket and the creation of another account's.
//!
//! The partitions of a restore may differ in age. `reaches(partition, date)` says whether a partition's restored state
//! is recent enough to include a change made at `date`. A bucket that `was_deleted` is back only because its partition
//! is older than its deletion.

use super::{accounts::Bucket, editor::StateEditor, notes::Topic};
use model::{Claim, ClusterMap, ContainerId, ContainerName, SYSTEM_ACCOUNT};
use state::{ClaimBucket, Command, Failure, read};
use std::collections::BTreeMap;

impl StateEditor {
    pub(super) fn mend_names(
        &mut self,
        map: &ClusterMap,
        buckets: &[Bucket],
    ) -> Result<(), Failure> {
        let mut by_name = BTreeMap::<&ContainerName, Vec<&Bucket>>::new();
        for bucket in buckets {
            let is_s3_name = s3::route::check_bucket_name(bucket.name.as_str()).is_ok();
            if is_s3_name && bucket.account.as_str() != SYSTEM_ACCOUNT {
                by_name.entry(&bucket.name).or_default().push(bucket);
            }
        }
        for (name, mut oldest_first) in by_name {
            oldest_first.sort_by_key(|bucket| bucket.created);
            self.mend_name(map, name, &oldest_first)?;
        }
        Ok(())
    }

    /// A name changes its owner only if the owner's bucket is known to be deleted, and another account's bucket is newer
    /// than the reservation. In doubt the owner stays: a Swift container can have a name that it never held in S3.
    fn mend_name(
        &mut self,
        map: &ClusterMap,
        name: &ContainerName,
        oldest_first: &[&Bucket],
    ) -> Result<(), Failure> {
        let partition = map.slots.partition_of(Claim::slot(name));
        let stored = read::claim(&*self.view(partition), name)?;
        // A name without a reservation belongs to its oldest container.
        let owner = match &stored {
            Some(claim) => claim.account.clone(),
            None => oldest_first[0].account.clone(),
        };
        let owners_bucket = oldest_first.iter().find(|bucket| bucket.account == owner);
        let owners_partition = map.slots.partition_of(ContainerId::of(&owner, name).slot());
        let is_owners_bucket_deleted = match owners_bucket {
            Some(bucket) => bucket.was_deleted,
            // A partition that is new enough to have the bucket, and lacks it, has seen its deletion.
            None => stored.as_ref().is_some_and(|claim| self.reaches(owners_partition, claim.time)),
        };
        // The bucket was not deleted, but its partition is too old to have it.
        let is_owners_bucket_lost = owners_bucket.is_none() && !is_owners_bucket_deleted;
        let mut others = oldest_first.iter().filter(|bucket| bucket.account != owner);
        // Another account's bucket that was created after the restored state of the name's partition.
        let successor = others
            .clone()
            .find(|bucket| !bucket.was_deleted && !self.reaches(partition, bucket.created));

        if is_owners_bucket_deleted && let Some(Bucket { account, .. }) = successor {
            if let Some(claim) = stored {
                self.apply(partition, Command::ReleaseBucket { bucket: name.clone(), claim })?;
            }
            let claim =
                ClaimBucket { bucket: name.clone(), account: account.clone(), replacing: None };
            self.apply(partition, Command::ClaimBucket(claim))?;
            let sentence = format!(
                "the S3 name {name} passes to account {account}, because account {owner} had \
                 deleted its bucket of that name"
            );
            self.notes.add(Topic::Names, sentence);
        } else if let Some(Bucket { account, .. }) = successor {
            let sentence = format!(
                "the S3 name {name} stays with account {owner}, so only account {account} itself \
                 reaches its own, newer bucket {name}: to pass the name on, delete any bucket \
                 {name} of {owner}, and a minute later send CreateBucket as a user of {account}"
            );
            self.notes.add(Topic::Names, sentence);
        } else if is_owners_bucket_lost && let Some(Bucket { account, .. }) = others.next() {
            let sentence = format!(
                "the S3 name {name} is reserved for account {owner}, whose bucket is missing: \
                 create {owner}/{name} again, or the older bucket of account {account} will get the name"
            );
            self.notes.add(Topic::Names, sentence);
        }
        Ok(())
    }
}
