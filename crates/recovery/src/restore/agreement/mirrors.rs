//! Finds the restored buckets whose role disagrees with their account's mirror, reports them, and stops the writes that
//! would conflict with the other site.
//!
//! A *mirror* replicates an account between two sites: the *source* takes the writes, and the *replica* receives them.
//! A replica is *promoted* to make it writable, and a *fenced* bucket takes no writes.
//!
//! The directory records the role of this site in each mirror, with an *order*: a number that rises with each change of
//! role. Each bucket records the last order that it has followed, or 0. A restore may take the directory and the bucket
//! from backups of different ages (`is_newer`), so either can be behind.

use super::{accounts::Bucket, editor::StateEditor, notes::Topic};
use model::{
    PartitionId,
    sites::{BucketChange, MirrorRole},
    text::shell_word,
};
use state::{Command, Failure, SetBucketSite, read};

impl StateEditor {
    pub(super) fn mend_mirrors(&mut self, buckets: &[Bucket]) -> Result<(), Failure> {
        for bucket in buckets {
            let Bucket { account, name, partition, .. } = bucket;
            if let Some(finding) = self.mend_mirrored_bucket(bucket)? {
                let sentence = format!(
                    "bucket {account}/{name} of partition {partition} {finding}: compare \
                     `cairn replication status -a {}` at both sites, and order the roles again",
                    shell_word(account.as_str())
                );
                self.notes.add(Topic::Mirrors, sentence);
            }
        }
        Ok(())
    }

    /// Returns what the operator must be told about a bucket, if anything.
    ///
    /// Fences the bucket if it would take writes although the other site does. Never makes a bucket writable, because
    /// it could then send old data to the other site.
    fn mend_mirrored_bucket(&mut self, bucket: &Bucket) -> Result<Option<&'static str>, Failure> {
        let directory = PartitionId::DIRECTORY;
        let view = self.view(bucket.partition);
        let id = bucket.id();
        let site = read::bucket_site(&*view, &id)?;
        let is_mirrored = read::is_in_account_mirror(&*view, &id)?;
        let mirror = read::account_mirror(&*self.directory(), &bucket.account)?;
        // A bucket that is newer than the directory keeps its role, and a difference is only reported.
        if self.is_newer(bucket.partition, directory) {
            let is_ahead = match mirror {
                Some(mirror) => site.order > mirror.order,
                None => is_mirrored,
            };
            return Ok(is_ahead.then_some("keeps a role that its account's mirror does not know"));
        }
        let Some(mirror) = mirror else { return Ok(None) };
        let has_missed_order =
            self.is_newer(directory, bucket.partition) && site.order < mirror.order;
        // The mirror governs the buckets that it replicates, and those that one of its orders has promoted.
        let was_promoted = site.order > 0 && site.promotion.is_some();
        let role = read::container_role(&*view, &id)?;
        let follows_orders = is_mirrored || was_promoted;
        if !has_missed_order || !follows_orders {
            return Ok(None);
        }
        if mirror.role == MirrorRole::Source && role.replica && !role.fenced {
            return Ok(Some("is still a replica, although this site is the source"));
        }
        let other_site_writes = mirror.role.stops_writes() || mirror.role == MirrorRole::Replica;
        let bucket_takes_writes = !role.replica && !role.fenced;
        let both_take_writes = other_site_writes && bucket_takes_writes;
        if !both_take_writes {
            return Ok(None);
        }
        let fence = SetBucketSite {
            container: id,
            incarnation: bucket.incarnation,
            order: Some(mirror.order),
            change: BucketChange::Fence { rule: None },
        };
        self.apply(bucket.partition, Command::SetBucketSite(Box::new(fence)))?;
        Ok(Some("is fenced, because it is from before the other site took the writes"))
    }
}
