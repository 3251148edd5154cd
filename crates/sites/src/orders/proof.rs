//! `status --all --wait` and `verify --all`: whether the other site has all that this one has.

use super::{
    account::Account,
    bucket::{Bucket, BucketVerdict, activity, is_complete},
    waiting::{Deadline, OrderError, Result, poll},
};
use crate::replica::roles::MAX_CONCURRENT;
use client::ContainerName;
use futures::{StreamExt, TryStreamExt, stream};
use model::{
    ReplicationStatus,
    sites::{AccountMirror, MirrorRole},
};
use replication::Notice;
use std::time::Duration;

/// The result of comparing a whole account.
#[derive(Debug)]
pub struct AccountVerdict {
    pub buckets: Vec<(ContainerName, BucketVerdict)>,
    /// Why the users, the settings, or what a client would get, differ.
    pub problems: Vec<String>,
    /// The differences that are on purpose, such as the restrictions of the replica's site, and what is unknown.
    pub notes: Vec<String>,
}

impl AccountVerdict {
    pub fn is_equal(&self) -> bool {
        self.problems.is_empty() && self.buckets.iter().all(|(_, verdict)| verdict.equal)
    }
}

impl Account<'_> {
    fn bucket(&self, name: &ContainerName) -> Bucket<'_> {
        Bucket::new(&self.client, &self.name, name, self.on_wait)
    }

    /// Waits until the other site has answered, and has every change made so far. Returns what stands in the way.
    pub async fn wait_until_complete(&self, timeout: Duration) -> Result<Option<String>> {
        let deadline = Deadline::after(timeout);
        self.check_source(&self.mirror().await?)?;
        self.run_pass(timeout).await?;
        let is_whole =
            |now: &AccountMirror| now.problems.is_empty() || now.role != MirrorRole::Source;
        let mirror = self.watch(deadline.left(), is_whole).await?;
        self.check_source(&mirror)?;
        let mut obstacle = mirror.problems.first().cloned();
        let sources = self.buckets().await?.sources;
        let contact = |first| async move {
            let first: &ReplicationStatus = first;
            match self.bucket(&first.container).contact_target(first).await {
                Err(OrderError::Cluster(error)) if error.kind() == client::ErrorKind::NotFound => {
                    Ok(())
                }
                outcome => outcome,
            }
        };
        stream::iter(&sources).map(contact).buffered(MAX_CONCURRENT).try_collect::<()>().await?;
        for first in &sources {
            let replication = self.client.replication(&self.name, &first.container);
            let pending = |status: &Option<ReplicationStatus>| {
                let status = status.as_ref().filter(|status| !is_complete(status, first))?;
                Some(format!("bucket {}: {}", status.container, activity(status)))
            };
            let last =
                poll(deadline.left(), self.on_wait, || replication.status(), &pending).await?;
            obstacle = obstacle.or(pending(&last));
        }
        if obstacle.is_none() && holds_rights(&mirror) {
            self.run_pass(deadline.left()).await?;
            let mirror = self.watch(deadline.left(), |now| !holds_rights(now)).await?;
            self.check_source(&mirror)?;
            let held = holds_rights(&mirror).then(|| Notice::HeldRights.text());
            obstacle = mirror.problems.first().cloned().or(held);
        }
        Ok(obstacle)
    }

    /// Compares every bucket, and then the users, keys, settings and names.
    pub async fn verify(&self, timeout: Duration, read_data: bool) -> Result<AccountVerdict> {
        let deadline = Deadline::after(timeout);
        self.check_source(&self.mirror().await?)?;
        self.run_whole_pass(timeout).await?;
        let verify = |status: ReplicationStatus| async move {
            let bucket = self.bucket(&status.container);
            // A new session sends the settings again.
            let verdict = match bucket.contact_target(&status).await {
                Ok(()) => Box::pin(bucket.verify(deadline.left(), read_data)).await,
                Err(error) => Err(error),
            };
            (status.container, verdict)
        };
        let sources = self.buckets().await?.sources;
        let results: Vec<_> =
            stream::iter(sources).map(verify).buffered(MAX_CONCURRENT).collect().await;
        // The comparisons have waited for the queues, behind which new rights wait, and have repaired what they could.
        let mirror = self.run_whole_pass(deadline.left()).await?;
        let (mut problems, mut notes) = (mirror.problems, mirror.notes);
        problems.extend(notes.extract_if(.., |note| Notice::HeldRights.is(note)));
        let mut buckets = Vec::new();
        for (name, verdict) in results {
            match verdict {
                Ok(verdict) => buckets.push((name, verdict)),
                Err(error) => problems.push(format!("bucket {name}: {error}")),
            }
        }
        for status in self.buckets().await?.sources {
            notes.extend(
                status
                    .warnings
                    .iter()
                    .map(|warning| format!("bucket {}: {warning}", status.container)),
            );
        }
        Ok(AccountVerdict { buckets, problems, notes })
    }
}

fn holds_rights(mirror: &AccountMirror) -> bool {
    Notice::HeldRights.is_in(&mirror.notes)
}
