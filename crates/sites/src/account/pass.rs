//! One pass of a source: its identities, and a replica and a rule for each bucket.

use super::{
    fenced,
    held::Held,
    identities::{self, Refused},
    job::{AccountJob, Problem, Result},
    report::Findings,
    swift_grants,
};
use crate::replica::{
    replicas::note_without_source,
    roles::{bucket_names, for_buckets},
};
use client::{
    ContainerName, Error,
    admin::{PauseReason, Peer, ReplicationStatus},
    types::Hash,
};
use gateway::objects::remote::bucket_in_path;
use model::sites::{
    AccountMirror, MirrorRole, SharedOutcome, account_remote, account_rule, is_site_user,
};
use operator::ClientExt;
use replication::{
    Notice,
    account::{AccountCall, MAX_BUCKETS, MAX_ITEMS, SiteState},
};
use s3::settings::mirror::revoked;
use std::time::Duration;
use tokio::time::Instant;

/// What the passes of a job have found.
#[derive(Default)]
pub struct Passes {
    /// The buckets in the last full pass; `None` if the next pass must be a full one.
    listed: Option<Vec<ContainerName>>,
    /// The buckets that the mirror sends.
    pub mirrored: Vec<ContainerName>,
    refused: Refused,
    held: Held,
    /// Those of them that have a replica and a rule; `None` before the first full pass.
    with_rules: Option<Vec<ContainerName>>,
    bucket_problems: Vec<String>,
    bucket_notes: Vec<String>,
    /// The account's properties in the last full pass.
    sent_properties: client::Properties,
    /// The suspension that the replica knows of.
    sent_suspension: Option<bool>,
    pub findings: Findings,
    /// When the replica's site is next asked for its report; `None` for the next pass.
    next_report: Option<Instant>,
    sent_to_fenced: fenced::Sent,
}

/// A bucket at the source.
enum Bucket {
    /// It belongs into the mirror.
    Mirrored { name: ContainerName, identity: Hash, rule: Option<Box<ReplicationStatus>> },
    /// The replica of a bucket that the other site had deleted, or has never got.
    Left(ContainerName),
    /// It stays at this site until an operator orders otherwise.
    Own(ContainerName),
    /// It cannot be mirrored.
    Excluded(String),
}

impl Passes {
    /// Makes the next pass look at every bucket, and send the refused items again.
    pub fn start_over(&mut self) {
        self.listed = None;
    }

    /// Makes the next pass ask for the report of the replica's site.
    pub fn ask_for_report(&mut self) {
        self.next_report = None;
    }

    /// Leaves that report out, while writers wait.
    pub fn skip_report(&mut self) {
        self.next_report = Some(Instant::now() + Duration::from_secs(3600));
    }

    /// Whether the replica's site is saving an old replica, so that a later pass gets further.
    pub fn waits_for_replica(&self) -> bool {
        Notice::Recreated.is_in(&self.bucket_problems)
    }

    /// What keeps the account from being mirrored whole.
    pub fn problems(&self) -> Vec<String> {
        let failed = self.refused.values().filter_map(|(_, outcome)| match outcome {
            SharedOutcome::Failed(why) => Some(printable(why)),
            _ => None,
        });
        self.bucket_problems
            .iter()
            .cloned()
            .chain(failed)
            .chain(self.findings.problems.clone())
            .collect()
    }

    /// What else differs between the sites.
    pub fn notes(&self) -> Vec<String> {
        let kept = self.refused.values().filter_map(|(_, outcome)| match outcome {
            SharedOutcome::Kept(why) => Some(printable(why)),
            _ => None,
        });
        let held = self.held.is_waiting.then(|| Notice::HeldRights.text());
        held.into_iter()
            .chain(self.bucket_notes.iter().cloned())
            .chain(kept)
            .chain(self.findings.notes.clone())
            .collect()
    }

    /// Runs a pass, once the other site has answered with its state.
    pub async fn run(&mut self, job: &mut AccountJob, peer: SiteState) -> Result<()> {
        if peer.role == MirrorRole::Fenced && peer.is_settled {
            Box::pin(self.sent_to_fenced.send_changes(job, peer)).await?;
        } else {
            self.sent_to_fenced = fenced::Sent::default();
        }
        check_peer(&job.mirror, peer)?;
        if job.gateway.workers.replication.is_paused() {
            let message = "the worker is paused: run `cairn worker set replication --resume`";
            return Err(Problem(message.to_owned()));
        }
        let listed = self.listed.take();
        if listed.is_none() {
            self.refused.clear();
        }
        self.send_identities(job).await?;
        let names = bucket_names(&job.client, &job.mirror.account).await?;
        if names.len() > MAX_BUCKETS {
            return Err(Problem(format!("a mirrored account can have {MAX_BUCKETS} buckets")));
        }
        let details = job.client.show_account(&job.mirror.account).await?;
        let is_changed = swift_grants::without_record(details.properties) != self.sent_properties
            || self.sent_suspension.is_some_and(|sent| sent != details.suspended);
        if is_changed
            || listed.as_ref() != Some(&names)
            || self.held.waits_for_rules
            || self.waits_for_replica()
        {
            Box::pin(self.send_buckets(job, names.clone())).await?;
        }
        self.listed = Some(names);
        if self.held.waits_for_rules {
            self.send_identities(job).await?;
        }
        let tuning = job.gateway.config.s3.replication;
        if self.next_report.is_none_or(|next| Instant::now() >= next) {
            Box::pin(self.findings.renew(job, &self.mirrored)).await?;
            let pause =
                if self.findings.problems.is_empty() { tuning.idle } else { tuning.max_retry / 3 };
            self.next_report = Some(Instant::now() + pause);
        }
        Ok(())
    }

    async fn send_identities(&mut self, job: &mut AccountJob) -> Result<()> {
        identities::send(job, &mut self.refused, &mut self.held, self.with_rules.as_deref()).await
    }

    async fn send_buckets(
        &mut self,
        job: &mut AccountJob,
        names: Vec<ContainerName>,
    ) -> Result<()> {
        let peer = job.checkpoint().await?;
        let job = &*job;
        let mut problems = Vec::new();
        let mut notes = Vec::new();
        let mut buckets = Vec::new();
        let mut with_rules = Vec::new();
        let mut left = Vec::new();
        for bucket in for_buckets(names, |name| inspect(job, name)).await? {
            match bucket {
                Bucket::Mirrored { name, identity, rule } => buckets.push((name, identity, rule)),
                Bucket::Left(name) => left.push(name),
                Bucket::Own(name) => notes.push(job.note_own(format!("bucket {name}"))),
                Bucket::Excluded(why) => problems.push(why),
            }
        }
        for batch in left.chunks(MAX_ITEMS) {
            let call = AccountCall::FindNamesakes(batch.to_vec());
            for (name, outcome) in batch.iter().zip(peer.outcomes(batch.len(), call).await?) {
                match outcome {
                    SharedOutcome::Failed(why) => problems.push(printable(&why)),
                    _ => notes.push(note_without_source(&job.mirror.account, name)),
                }
            }
        }
        for batch in buckets.chunks(MAX_ITEMS) {
            let wanted =
                batch.iter().map(|(name, identity, _)| (name.clone(), *identity)).collect();
            let outcomes = peer.outcomes(batch.len(), AccountCall::Accept(wanted)).await?;
            let mut steps = Vec::new();
            for ((name, _, rule), outcome) in batch.iter().zip(outcomes) {
                match outcome {
                    SharedOutcome::Failed(why) => problems.push(printable(&why)),
                    outcome => {
                        let is_new = outcome == SharedOutcome::Applied;
                        with_rules.push(name.clone());
                        steps.push(keep_sending(job, name, rule.as_deref(), is_new));
                    }
                }
            }
            problems.extend(futures::future::try_join_all(steps).await?.into_iter().flatten());
        }
        self.mirrored = buckets.into_iter().map(|(name, ..)| name).collect();
        let details = job.client.show_account(&job.mirror.account).await?;
        let stored = details.properties;
        let properties = swift_grants::without_record(stored.clone());
        let grants = revoked::of_properties(&properties);
        self.sent_properties.clone_from(&properties);
        peer.state(AccountCall::Finish { buckets: self.mirrored.clone(), properties }).await?;
        swift_grants::record(&job.client, &job.mirror.account, &stored, &grants).await?;
        self.with_rules = Some(with_rules);
        peer.suspend(details.suspended).await?;
        // After a switch, the suspension is no longer this site's own.
        if self.sent_suspension != Some(details.suspended) {
            job.client.sites().follow_suspension(&job.mirror, details.suspended).await?;
        }
        self.sent_suspension = Some(details.suspended);
        self.bucket_problems = problems;
        self.bucket_notes = notes;
        Ok(())
    }
}

fn printable(message: &str) -> String {
    message.replace(char::is_control, " ")
}

fn check_peer(mirror: &AccountMirror, peer: SiteState) -> Result<()> {
    let AccountMirror { account, remote, .. } = mirror;
    let accept = format!("cairn replication accept --all -a {account} --from REMOTE");
    Err(Problem(match peer.role {
        MirrorRole::Replica if peer.is_settled => return Ok(()),
        MirrorRole::Replica | MirrorRole::HandingOver => {
            format!("remote {remote} is becoming a replica")
        }
        MirrorRole::Drill => {
            format!("remote {remote} is in a drill: end it there with `{accept} --discard`")
        }
        MirrorRole::Fenced => format!("remote {remote} is fenced: run `{accept}` there"),
        _ => format!("both sites take writes: run `{accept}` at the one that is to be the replica"),
    }))
}

async fn inspect(job: &AccountJob, name: ContainerName) -> std::result::Result<Bucket, Error> {
    let account = &job.mirror.account;
    let (container, role) = job.client.show_container_with_role(account, &name).await?;
    let replication = job.client.replication(account, &name);
    if job.keeps_own() && job.buckets().is_own(&container).await? {
        return Ok(Bucket::Own(name));
    }
    if role.replica {
        if replication.replica().await?.is_some_and(|replica| is_site_user(&replica.user)) {
            return Ok(Bucket::Left(name));
        }
        return Ok(Bucket::Excluded(format!(
            "bucket {name} is a replica or a running import, and is mirrored after its promotion"
        )));
    }
    let rule = replication.status().await?;
    if rule.as_ref().is_some_and(|status| account_remote(&status.rule.remote).is_none()) {
        return Ok(Bucket::Excluded(format!(
            "bucket {name} has a rule of its own, and is mirrored after \
             `cairn replication stop {name} -a {account}`"
        )));
    }
    let identity = Peer::container_hash(&container.id, container.incarnation, container.created);
    Ok(Bucket::Mirrored { name, identity, rule: rule.map(Box::new) })
}

/// Starts or resumes the rule of a bucket that has a replica. Returns the problem, if it cannot.
async fn keep_sending(
    job: &AccountJob,
    name: &ContainerName,
    status: Option<&ReplicationStatus>,
    is_new_replica: bool,
) -> std::result::Result<Option<String>, Error> {
    let AccountMirror { account, remote, .. } = &job.mirror;
    let replication = job.client.replication(account, name);
    let rule = account_rule(remote, bucket_in_path(account, name));
    let status = status.filter(|status| status.rule.remote == rule.remote);
    let outcome = match status.map(|status| status.paused) {
        None | Some(Some(PauseReason::Stopping)) => replication.start(rule).await,
        Some(Some(reason)) if reason.needs_discard() => {
            return Ok(Some(format!(
                "bucket {name} is paused, because its replica has newer data: see \
                 `cairn replication status {name} -a {account}`"
            )));
        }
        Some(None) if !is_new_replica => return Ok(None),
        Some(_) => replication.resume(false).await,
    };
    match outcome {
        Err(error) if error.kind() != client::ErrorKind::NotFound => Err(error),
        _ => Ok(None),
    }
}
