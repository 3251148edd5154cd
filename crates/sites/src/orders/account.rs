//! The account that a procedure is about, and the steps that all its procedures share.

use super::waiting::{OnWait, OrderError, Result, poll};
use crate::replica::roles::for_buckets;
use client::{Client, ContainerName, admin::Replications};
use model::{
    AccountName, ErrorKind, Subject,
    sites::{AccountMirror, account_remote, is_site_user},
};
use operator::ClientExt;
use std::time::Duration;

/// A mirrored account.
pub struct Account<'a> {
    /// A client with an operator's rights.
    pub client: Client,
    pub name: AccountName,
    pub on_wait: OnWait<'a>,
}

/// The end of a procedure.
#[derive(Debug)]
pub struct Outcome {
    pub mirror: AccountMirror,
    /// What the procedure has done, or in a plan would do.
    pub steps: Vec<String>,
}

impl Account<'_> {
    /// An error whose message continues "account NAME".
    pub(super) fn conflict(&self, text: &str) -> OrderError {
        let message = format!("account {} {text}", self.name);
        model::Error::new(ErrorKind::Conflict, Subject::Account, message).into()
    }

    /// A command for this account, for a message.
    pub fn command(&self, action: &str) -> String {
        format!("`cairn replication {action} -a {}`", model::text::shell_word(self.name.as_str()))
    }

    pub(super) async fn find_mirror(&self) -> Result<Option<AccountMirror>> {
        Ok(self.client.sites().mirror(&self.name).await?)
    }

    /// The mirror, which must exist.
    pub async fn mirror(&self) -> Result<AccountMirror> {
        self.update(|_| {}).await
    }

    pub(super) async fn update(
        &self,
        change: impl Fn(&mut AccountMirror) + Sync,
    ) -> Result<AccountMirror> {
        let change = |mirror: &mut AccountMirror| {
            change(mirror);
            Ok(())
        };
        Ok(self.client.sites().update_mirror(&self.name, &change).await?)
    }

    /// Changes the mirror, unless its role has changed since it was `known`.
    pub(super) async fn order(
        &self,
        known: &AccountMirror,
        change: impl Fn(&mut AccountMirror) + Sync,
    ) -> Result<AccountMirror> {
        Ok(self.client.sites().update_ordered(known, &change).await?)
    }

    /// Polls the mirror until `is_done` or the timeout, and returns its last state.
    pub(super) async fn watch(
        &self,
        timeout: Duration,
        is_done: impl Fn(&AccountMirror) -> bool,
    ) -> Result<AccountMirror> {
        let sites = self.client.sites();
        let request = || sites.mirror(&self.name);
        let pending_reason = |mirror: &Option<AccountMirror>| {
            mirror.as_ref().filter(|mirror| !is_done(mirror)).map(activity)
        };
        let last = poll(timeout, self.on_wait, request, pending_reason).await?;
        last.ok_or_else(|| self.conflict("had its mirror stopped meanwhile"))
    }

    /// Like [`Self::watch`], but fails on timeout.
    pub(super) async fn wait(
        &self,
        timeout: Duration,
        is_done: impl Fn(&AccountMirror) -> bool,
    ) -> Result<AccountMirror> {
        let last = self.watch(timeout, &is_done).await?;
        if !is_done(&last) {
            let why = activity(&last);
            return Err(OrderError::Failed(format!(
                "timed out; the work continues, and the command can be run again: {why}"
            )));
        }
        Ok(last)
    }

    /// Has the job look at all users and buckets, and ask the other site, and waits for the result, or for another role.
    pub(super) async fn run_pass(&self, timeout: Duration) -> Result<AccountMirror> {
        let first = self.update(|mirror| mirror.requested += 1).await?;
        self.wait(timeout, |now| now.served >= first.requested || now.role != first.role).await
    }

    /// The buckets that the mirror sends or receives.
    pub async fn buckets(&self) -> Result<Replications> {
        let mut all = match self.client.list_replications(Some(&self.name)).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Replications::default(),
            all => all?,
        };
        all.sources.retain(|source| account_remote(&source.rule.remote).is_some());
        all.replicas.retain(|replica| is_site_user(&replica.user));
        Ok(all)
    }

    /// What a site that follows the other one has beyond its copy. Each sentence holds only at this site.
    pub async fn local_changes(&self, mirror: &AccountMirror) -> Result<Vec<String>> {
        if !mirror.role.follows() || mirror.revision == 0 {
            return Ok(Vec::new());
        }
        let sites = &self.client.sites();
        let names =
            self.buckets().await?.replicas.into_iter().map(|replica| replica.container).collect();
        let of_bucket =
            |name: ContainerName| async move { sites.local_changes(&self.name, Some(&name)).await };
        let mut changes = sites.local_changes(&self.name, None).await?;
        changes.extend(for_buckets(names, of_bucket).await?.concat());
        Ok(changes)
    }
}

fn activity(mirror: &AccountMirror) -> String {
    match mirror.problems.first() {
        Some(problem) => problem.clone(),
        None if mirror.holder.is_none() => "no gateway of this release has taken it up".to_owned(),
        None => format!("a gateway is at work; the role is {}", mirror.role.as_str()),
    }
}

/// The number of queued objects.
pub(super) fn unsent(buckets: &Replications) -> u64 {
    buckets.sources.iter().map(|source| source.queued + source.failed).sum()
}
