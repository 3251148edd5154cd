//! `cairn replication` for a whole account. These commands order a role, and wait until a gateway has carried it out. So
//! an interrupted command loses nothing, and can be run again.

pub mod replica;
pub mod source;
mod view;

use crate::{command::common::waiting, output::Output};
use anyhow::{Result, bail};
use client::{Client, Replications};
use model::{
    AccountName, ErrorKind, Subject,
    sites::{AccountMirror, account_remote, is_site_user},
};
use std::time::Duration;
use view::AccountView;

/// The account that a command names.
pub struct Account {
    pub client: Client,
    pub name: AccountName,
    pub output: Output,
}

impl Account {
    /// An error whose message continues "account NAME".
    fn conflict(&self, text: &str) -> anyhow::Error {
        let message = format!("account {} {text}", self.name);
        model::Error::new(ErrorKind::Conflict, Subject::Account, message).into()
    }

    /// A command for this account, for a message.
    fn command(&self, action: &str) -> String {
        format!("`cairn replication {action} -a {}`", model::text::shell_word(self.name.as_str()))
    }

    async fn find_mirror(&self) -> Result<Option<AccountMirror>> {
        Ok(self.client.sites().mirror(&self.name).await?)
    }

    async fn mirror(&self) -> Result<AccountMirror> {
        self.update(|_| {}).await
    }

    async fn update(&self, change: impl Fn(&mut AccountMirror) + Sync) -> Result<AccountMirror> {
        let change = |mirror: &mut AccountMirror| {
            change(mirror);
            Ok(())
        };
        Ok(self.client.sites().update_mirror(&self.name, &change).await?)
    }

    /// Changes the mirror, unless its role has changed since it was `known`.
    async fn order(
        &self,
        known: &AccountMirror,
        change: impl Fn(&mut AccountMirror) + Sync,
    ) -> Result<AccountMirror> {
        Ok(self.client.sites().update_ordered(known, &change).await?)
    }

    /// Polls the mirror until `is_done` or the timeout, and returns its last state.
    async fn watch(
        &self,
        timeout: Duration,
        is_done: impl Fn(&AccountMirror) -> bool,
    ) -> Result<AccountMirror> {
        let sites = self.client.sites();
        let request = async || sites.mirror(&self.name).await;
        let pending_reason = |mirror: &Option<AccountMirror>| {
            mirror.as_ref().filter(|mirror| !is_done(mirror)).map(activity)
        };
        let last = waiting::poll(timeout, self.output, request, pending_reason).await?;
        last.ok_or_else(|| self.conflict("had its mirror stopped meanwhile"))
    }

    /// Like [`Self::watch`], but fails on timeout.
    async fn wait(
        &self,
        timeout: Duration,
        is_done: impl Fn(&AccountMirror) -> bool,
    ) -> Result<AccountMirror> {
        let last = self.watch(timeout, &is_done).await?;
        if !is_done(&last) {
            bail!(
                "timed out; the work continues, and the command can be run again: {}",
                activity(&last)
            );
        }
        Ok(last)
    }

    /// Has a source look at all users and buckets, and waits for the result, or for another role.
    async fn run_pass(&self, timeout: Duration) -> Result<AccountMirror> {
        let first = self.update(|mirror| mirror.requested += 1).await?;
        self.wait(timeout, |now| now.served >= first.requested || now.role != first.role).await
    }

    /// The buckets that the mirror sends or receives.
    async fn buckets(&self) -> Result<Replications> {
        let mut all = match self.client.list_replications(Some(&self.name)).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Replications::default(),
            all => all?,
        };
        all.sources.retain(|source| account_remote(&source.rule.remote).is_some());
        all.replicas.retain(|replica| is_site_user(&replica.user));
        Ok(all)
    }

    /// Prints the state, with the lines that say what a command has done or would do.
    async fn show(&self, mirror: &AccountMirror, steps: Vec<String>) -> Result<()> {
        let saved = gateway::unsent::saved_buckets(&self.client, &self.name).await?;
        let view = AccountView::new(mirror, &self.buckets().await?, saved, steps);
        Ok(self.output.show(&view, AccountView::text)?)
    }
}

fn activity(mirror: &AccountMirror) -> String {
    match mirror.problems.first() {
        Some(problem) => problem.clone(),
        None if mirror.holder.is_none() => "no gateway of this release has taken it up".to_owned(),
        None => format!("a gateway is at work; the role is {}", mirror.role.as_str()),
    }
}
