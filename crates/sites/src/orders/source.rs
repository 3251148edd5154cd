//! The procedures at the source of an account mirror.

use super::{
    account::{Account, Outcome, unsent},
    bucket::activity,
    waiting::{Deadline, OrderError, Result},
};
use client::admin::Replications;
use diagnosis::words::{format_count, format_duration};
use futures::TryStreamExt;
use model::{
    ReplicationStatus,
    sites::{AccountMirror, MirrorRole},
};
use operator::ClientExt;
use replication::Notice;
use std::time::Duration;

/// A gateway notices within this time that a mirror is gone, and starts no more rules.
const STOP_DELAY: Duration = Duration::from_secs(2);

impl Account<'_> {
    pub(super) fn check_source(&self, mirror: &AccountMirror) -> Result<()> {
        Err(self.conflict(&match mirror.role {
            MirrorRole::Source => return Ok(()),
            MirrorRole::Replica | MirrorRole::Drill => format!(
                "has its replica at this site: run this command at its source. If there is none, see {}",
                self.command("failover --plan")
            ),
            MirrorRole::Fenced => format!(
                "is fenced, because the other site has taken over: follow that site with {}",
                self.command(&format!("accept --all --from {}", mirror.remote))
            ),
            _ => format!("is being switched: wait with {}", self.command("switch")),
        }))
    }

    /// Runs a pass that must leave the site a source, and waits for the work that the replica's site does by itself.
    pub(super) async fn run_whole_pass(&self, timeout: Duration) -> Result<AccountMirror> {
        let deadline = Deadline::after(timeout);
        self.run_pass(timeout).await?;
        let has_ended = |now: &AccountMirror| !Notice::Recreated.is_in(&now.problems);
        let mirror = self.watch(deadline.left(), has_ended).await?;
        self.check_source(&mirror)?;
        Ok(mirror)
    }

    /// The same, if the pass must find no problem.
    async fn run_clean_pass(&self, timeout: Duration) -> Result<AccountMirror> {
        let mirror = self.run_whole_pass(timeout).await?;
        if !mirror.problems.is_empty() {
            let problems = mirror.problems.join("; ");
            return Err(OrderError::Failed(format!(
                "the account is not mirrored whole yet: {problems}"
            )));
        }
        Ok(mirror)
    }

    /// Reports the outcome of a pass, unless the command is not to wait.
    async fn report_pass(&self, wait: Duration) -> Result<Outcome> {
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
        Ok(Outcome { mirror, steps: vec![step] })
    }

    /// `start --all`.
    pub async fn start(&self, remote: &str, wait: Duration) -> Result<Outcome> {
        self.client.show_account(&self.name).await?;
        match self.find_mirror().await? {
            Some(mirror) if mirror.remote != remote => {
                let stop = self.command("stop --all");
                return Err(self.conflict(&format!(
                    "has a mirror with remote {}: first run {stop}",
                    mirror.remote
                )));
            }
            Some(mirror) => {
                self.check_source(&mirror)?;
                // After a switch, this releases the site's own buckets and identities.
                if mirror.overruled_term == mirror.term {
                    self.order(&mirror, |mirror| mirror.overruled_term = 0).await?;
                }
            }
            None => {
                // The mirror follows the account's list of buckets, which `cairn account flush` may have cleared.
                self.client.refresh_account(&self.name).await?;
                let mirror =
                    AccountMirror::new(self.name.clone(), remote.into(), MirrorRole::Source);
                self.client.sites().put_mirror(mirror).await?;
            }
        }
        self.report_pass(wait).await
    }

    /// `resume --all`.
    pub async fn resume(&self, discard: bool, wait: Duration) -> Result<Outcome> {
        self.check_source(&self.mirror().await?)?;
        for source in self.buckets().await?.sources {
            let is_protected = source.paused.is_some_and(|reason| reason.needs_discard());
            if source.error.is_some() || (is_protected && discard) {
                self.client.replication(&self.name, &source.container).resume(discard).await?;
            }
        }
        self.report_pass(wait).await
    }

    /// `stop --all`, in any role. Returns notes on the buckets that take no writes.
    pub async fn stop(&self, discard: bool) -> Result<Vec<String>> {
        let mirror = self.find_mirror().await?;
        if let Some(mirror) = mirror.as_ref().filter(|mirror| mirror.role.is_switching()) {
            self.check_source(mirror)?;
        }
        let buckets = self.buckets().await?;
        let unsent = unsent(&buckets);
        if unsent > 0 && !discard {
            return Err(self.conflict(&format!(
                "has unsent changes of {}: wait with {}, or pass --discard",
                format_count(unsent, "object"),
                self.command("status --all --wait 1h")
            )));
        }
        self.client.sites().delete_mirror(&self.name).await?;
        tokio::time::sleep(STOP_DELAY).await;
        for source in self.buckets().await?.sources {
            self.client.replication(&self.name, &source.container).stop().await?;
        }
        let mut notes = Vec::new();
        if !buckets.replicas.is_empty() {
            notes.push(format!(
                "each replica stays read-only until {}",
                self.command("promote BUCKET")
            ));
        }
        if mirror.is_some_and(|mirror| mirror.role == MirrorRole::Fenced) {
            notes.push(format!("the buckets stay fenced until {}", self.command("unfence --all")));
        }
        Ok(notes)
    }

    /// `switch --plan`.
    pub async fn plan_switch(&self, max_pause: Duration, wait: Duration) -> Result<Outcome> {
        self.check_source(&self.mirror().await?)?;
        let mirror = self.run_clean_pass(wait).await?;
        let steps = switch_plan(&mirror, &self.buckets().await?, max_pause);
        Ok(Outcome { mirror, steps })
    }

    /// `switch`.
    pub async fn switch(&self, max_pause: Duration, wait: Duration) -> Result<Outcome> {
        let mirror = self.mirror().await?;
        if !mirror.role.is_switching() {
            self.check_source(&mirror)?;
            let prepare = |mirror: &mut AccountMirror| {
                mirror.set_role(MirrorRole::Preparing);
                mirror.max_pause = u64::try_from(max_pause.as_micros()).unwrap_or(u64::MAX);
                mirror.pause = None;
                mirror.refusal = None;
            };
            self.order(&mirror, prepare).await?;
        }
        let mirror = self.wait(wait, |now| !now.role.is_switching() && now.is_settled).await?;
        let (MirrorRole::Replica, Some(pause)) = (mirror.role, mirror.pause) else {
            self.check_source(&mirror)?;
            let why = mirror.refusal.as_deref().unwrap_or("an operator has cancelled it");
            return Err(OrderError::Failed(format!(
                "the switch was called off, and this site takes the writes: {why}"
            )));
        };
        let steps = vec![
            format!(
                "remote {} takes the writes of account {}: send the clients there",
                mirror.remote, self.name
            ),
            format!(
                "writes were stopped for {:.1} s; this site is now the replica",
                pause as f64 / 1e6
            ),
        ];
        Ok(Outcome { mirror, steps })
    }

    /// `unfence --all`, which also calls a switch off. Returns `None` for an account whose mirror was stopped.
    pub async fn unfence(&self, wait: Duration) -> Result<Option<Outcome>> {
        let Some(mirror) = self.find_mirror().await? else {
            self.client.refresh_account(&self.name).await?;
            let listing = self.client.list_containers(&self.name).entries();
            for bucket in listing.try_collect::<Vec<_>>().await? {
                self.client.replication(&self.name, &bucket.name).unfence().await?;
            }
            return Ok(None);
        };
        if matches!(mirror.role, MirrorRole::Replica | MirrorRole::Drill) {
            let failover = self.command("failover");
            return Err(self.conflict(&format!("has its replica at this site: see {failover}")));
        }
        if mirror.role != MirrorRole::Source {
            self.order(&mirror, |mirror| mirror.set_role(MirrorRole::Source)).await?;
        }
        let mirror = self.wait(wait, |now| now.is_settled).await?;
        self.check_source(&mirror)?;
        let step = format!(
            "account {} takes writes here; if the other site does too, run {} there",
            self.name,
            self.command("accept --all --from REMOTE")
        );
        Ok(Some(Outcome { mirror, steps: vec![step] }))
    }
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
        "any restrictions of that site, which the notes list, would then hold at both".to_owned(),
        "open multipart uploads and temporary credentials would have to start over".to_owned(),
    ];
    let is_failing = |it: &&ReplicationStatus| it.error.is_some() || it.failed > 0;
    steps.extend(buckets.sources.iter().filter(is_failing).map(activity));
    steps
}
