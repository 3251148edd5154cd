//! The commands at the source of an account mirror.

use super::{
    super::{bucket::activity, status::has_caught_up},
    Account,
};
use crate::{
    command::common::waiting,
    failure::usage,
    output::{time::format_duration, words::format_count},
};
use anyhow::{Result, bail, ensure};
use client::Replications;
use futures::TryStreamExt;
use model::{
    ReplicationStatus,
    sites::{AccountMirror, MirrorRole},
};
use replication::account::HELD_RIGHTS;
use std::time::{Duration, Instant};

/// A gateway notices within this time that a mirror is gone, and starts no more rules.
const STOP_DELAY: Duration = Duration::from_secs(2);

impl Account {
    fn check_source(&self, mirror: &AccountMirror) -> Result<()> {
        Err(self.conflict(&match mirror.role {
            MirrorRole::Source => return Ok(()),
            MirrorRole::Replica | MirrorRole::Drill => {
                "has its replica at this site: run this command at its source".to_owned()
            }
            MirrorRole::Fenced => format!(
                "is fenced, because the other site has taken over: follow that site with {}",
                self.command(&format!("accept --all --from {}", mirror.remote))
            ),
            _ => format!("is being switched: wait with {}", self.command("switch")),
        }))
    }

    /// Runs a pass that must leave the site a source without problems.
    async fn run_clean_pass(&self, timeout: Duration) -> Result<AccountMirror> {
        let mirror = self.run_pass(timeout).await?;
        self.check_source(&mirror)?;
        let problems = mirror.problems.join("; ");
        ensure!(problems.is_empty(), "the account is not mirrored whole yet: {problems}");
        Ok(mirror)
    }

    /// Reports the outcome of a pass, unless the command is not to wait.
    async fn report_pass(&self, wait: Duration) -> Result<()> {
        let mirror = match wait.is_zero() {
            true => self.mirror().await?,
            false => self.run_clean_pass(wait).await?,
        };
        let step = format!(
            "account {} is mirrored to {}; {} waits for its objects",
            self.name,
            mirror.remote,
            self.command("status --all --wait 1h")
        );
        self.show(&mirror, vec![step]).await
    }
}

pub async fn start(account: &Account, remote: &str, wait: Duration) -> Result<()> {
    if remote.contains('/') {
        return Err(usage!("with --all, --to names only the remote: buckets keep their names"));
    }
    account.client.show_account(&account.name).await?;
    match account.find_mirror().await? {
        Some(mirror) if mirror.remote != remote => {
            let stop = account.command("stop --all");
            let text = format!("has a mirror with remote {}: first run {stop}", mirror.remote);
            return Err(account.conflict(&text));
        }
        Some(mirror) => {
            account.check_source(&mirror)?;
            // After a switch, this releases the site's own buckets and identities.
            if mirror.overruled_term == mirror.term {
                account.order(&mirror, |mirror| mirror.overruled_term = 0).await?;
            }
        }
        None => {
            // The mirror follows the account's list of buckets, which `cairn account flush` may have cleared.
            account.client.refresh_account(&account.name).await?;
            let mirror =
                AccountMirror::new(account.name.clone(), remote.into(), MirrorRole::Source);
            account.client.sites().put_mirror(mirror).await?;
        }
    }
    account.report_pass(wait).await
}

pub async fn resume(account: &Account, discard: bool, wait: Duration) -> Result<()> {
    let mirror = account.mirror().await?;
    account.check_source(&mirror)?;
    for source in account.buckets().await?.sources {
        let is_protected = source.paused.is_some_and(|reason| reason.needs_discard());
        if source.error.is_some() || (is_protected && discard) {
            account.client.replication(&account.name, &source.container).resume(discard).await?;
        }
    }
    account.report_pass(wait).await
}

pub async fn stop(account: &Account, discard: bool) -> Result<()> {
    let mirror = account.find_mirror().await?;
    if let Some(mirror) = mirror.as_ref().filter(|mirror| mirror.role.is_switching()) {
        account.check_source(mirror)?;
    }
    let buckets = account.buckets().await?;
    let unsent = unsent(&buckets);
    if unsent > 0 && !discard {
        return Err(account.conflict(&format!(
            "has unsent changes of {}: wait with {}, or pass --discard",
            format_count(unsent, "object"),
            account.command("status --all --wait 1h")
        )));
    }
    account.client.sites().delete_mirror(&account.name).await?;
    tokio::time::sleep(STOP_DELAY).await;
    for source in account.buckets().await?.sources {
        account.client.replication(&account.name, &source.container).stop().await?;
    }
    let view = serde_json::json!({ "account": account.name.as_str(), "role": "none" });
    account.output.show(&view, |_| format!("account {} is no longer mirrored", account.name))?;
    if !buckets.replicas.is_empty() {
        let promote = account.command("promote BUCKET");
        account.output.note(&format!("note: each replica stays read-only until {promote}"));
    }
    if mirror.is_some_and(|mirror| mirror.role == MirrorRole::Fenced) {
        let unfence = account.command("unfence --all");
        account.output.note(&format!("note: the buckets stay fenced until {unfence}"));
    }
    Ok(())
}

pub(super) fn unsent(buckets: &Replications) -> u64 {
    buckets.sources.iter().map(|source| source.queued + source.failed).sum()
}

pub async fn status(account: &Account, wait: Option<Duration>) -> Result<()> {
    let Some(timeout) = wait else {
        return account.show(&account.mirror().await?, Vec::new()).await;
    };
    let started = Instant::now();
    let left = || timeout.saturating_sub(started.elapsed());
    account.check_source(&account.mirror().await?)?;
    account.run_pass(timeout).await?;
    let is_whole = |now: &AccountMirror| now.problems.is_empty() || now.role != MirrorRole::Source;
    let mirror = account.watch(left(), is_whole).await?;
    account.check_source(&mirror)?;
    let mut obstacle = mirror.problems.first().cloned();
    for first in account.buckets().await?.sources {
        let replication = account.client.replication(&account.name, &first.container);
        let pending_reason = |status: &Option<ReplicationStatus>| {
            let status = status.as_ref()?;
            let is_complete = has_caught_up(status, first.date) && status.error.is_none();
            (!is_complete).then(|| format!("bucket {}: {}", status.container, activity(status)))
        };
        let request = async || replication.status().await;
        let last = waiting::poll(left(), account.output, request, &pending_reason).await?;
        obstacle = obstacle.or(pending_reason(&last));
    }
    if obstacle.is_none() && holds_rights(&mirror) {
        account.run_pass(left()).await?;
        let mirror = account.watch(left(), |now| !holds_rights(now)).await?;
        account.check_source(&mirror)?;
        let held = holds_rights(&mirror).then(|| HELD_RIGHTS.to_owned());
        obstacle = mirror.problems.first().cloned().or(held);
    }
    account.show(&account.mirror().await?, Vec::new()).await?;
    match obstacle {
        Some(why) => bail!("the other site is not known to be complete: {why}"),
        None => Ok(()),
    }
}

fn holds_rights(mirror: &AccountMirror) -> bool {
    mirror.notes.iter().any(|note| note == HELD_RIGHTS)
}

pub async fn switch(
    account: &Account,
    plan: bool,
    max_pause: Duration,
    wait: Duration,
) -> Result<()> {
    let mirror = account.mirror().await?;
    if plan {
        account.check_source(&mirror)?;
        let mirror = account.run_clean_pass(wait).await?;
        return account
            .show(&mirror, switch_plan(&mirror, &account.buckets().await?, max_pause))
            .await;
    }
    if !mirror.role.is_switching() {
        account.check_source(&mirror)?;
        let prepare = |mirror: &mut AccountMirror| {
            mirror.set_role(MirrorRole::Preparing);
            mirror.max_pause = u64::try_from(max_pause.as_micros()).unwrap_or(u64::MAX);
            mirror.pause = None;
            mirror.refusal = None;
        };
        account.order(&mirror, prepare).await?;
    }
    let mirror = account.wait(wait, |now| !now.role.is_switching() && now.is_settled).await?;
    let (MirrorRole::Replica, Some(pause)) = (mirror.role, mirror.pause) else {
        account.check_source(&mirror)?;
        let why = mirror.refusal.as_deref().unwrap_or("an operator has cancelled it");
        bail!("the switch was called off, and this site takes the writes: {why}");
    };
    let steps = vec![
        format!(
            "remote {} takes the writes of account {}: send the clients there",
            mirror.remote, account.name
        ),
        format!(
            "writes were stopped for {:.1} s; this site is now the replica",
            pause as f64 / 1e6
        ),
    ];
    account.show(&mirror, steps).await
}

fn switch_plan(mirror: &AccountMirror, buckets: &Replications, max_pause: Duration) -> Vec<String> {
    let remote = &mirror.remote;
    let mut steps = vec![
        format!(
            "would wait for {}, with {} queued",
            format_count(buckets.sources.len() as u64, "bucket"),
            format_count(unsent(buckets), "object")
        ),
        format!(
            "would stop the writes here, and call the switch off unless the last ones arrive within {}",
            format_duration(max_pause.as_secs())
        ),
        format!("would make remote {remote} the source, and this site its replica"),
        "open multipart uploads and temporary credentials would have to start over".to_owned(),
    ];
    let is_failing = |it: &&ReplicationStatus| it.error.is_some() || it.failed > 0;
    steps.extend(buckets.sources.iter().filter(is_failing).map(activity));
    steps
}

/// Also calls a switch off.
pub async fn unfence(account: &Account, wait: Duration) -> Result<()> {
    let Some(mirror) = account.find_mirror().await? else {
        account.client.refresh_account(&account.name).await?;
        let listing = account.client.list_containers(&account.name).entries();
        for bucket in listing.try_collect::<Vec<_>>().await? {
            account.client.replication(&account.name, &bucket.name).unfence().await?;
        }
        let view = serde_json::json!({ "account": account.name.as_str(), "role": "none" });
        return Ok(account
            .output
            .show(&view, |_| format!("account {} takes writes", account.name))?);
    };
    if matches!(mirror.role, MirrorRole::Replica | MirrorRole::Drill) {
        let failover = account.command("failover");
        return Err(account.conflict(&format!("has its replica at this site: see {failover}")));
    }
    if mirror.role != MirrorRole::Source {
        account.order(&mirror, |mirror| mirror.set_role(MirrorRole::Source)).await?;
    }
    let mirror = account.wait(wait, |now| now.is_settled).await?;
    account.check_source(&mirror)?;
    let step = format!(
        "account {} takes writes here; if the other site does too, run {} there",
        account.name,
        account.command("accept --all --from REMOTE")
    );
    account.show(&mirror, vec![step]).await
}
