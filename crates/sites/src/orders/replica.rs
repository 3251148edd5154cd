//! The procedures at the replica of an account mirror.

use super::{
    account::{Account, Outcome, unsent},
    health::SiteHealth,
    waiting::Result,
};
use diagnosis::words::format_count;
use model::{
    DocumentKind, Frozen,
    sites::{AccountMirror, MirrorRole},
};
use operator::ClientExt;
use replication::Notice;
use std::time::Duration;

/// How long a failover waits for the old site to report its fence. Writes are taken meanwhile.
const FENCE_TIMEOUT: Duration = Duration::from_secs(8);

/// How long the plan of a failover waits for news of the other site.
const ASK_TIMEOUT: Duration = Duration::from_secs(8);

/// The arguments of `accept --all`.
#[derive(Debug, Clone, Copy)]
pub struct Accept<'a> {
    pub remote: &'a str,
    pub discard: bool,
    pub plan: bool,
    pub wait: Duration,
}

/// The arguments of `failover`.
#[derive(Debug, Clone, Copy)]
pub struct Failover {
    pub plan: bool,
    pub is_drill: bool,
    pub keeps_drill_changes: bool,
    pub wait: Duration,
    /// The caller's clock, in microseconds since 1970.
    pub clock: u64,
}

impl Account<'_> {
    /// `accept --all`.
    pub async fn accept(&self, args: Accept<'_>) -> Result<Outcome> {
        let Accept { remote, discard, plan, wait } = args;
        let new = AccountMirror::new(self.name.clone(), remote.to_owned(), MirrorRole::Replica);
        let stored = self.read_for_accept(remote, wait).await?;
        if stored.as_ref().is_some_and(has_replica) {
            let switch = self.command("switch");
            return Err(self.conflict(&format!("has its replica at the other site: run {switch}")));
        }
        let refusal = stored.as_ref().and_then(|mirror| mirror.refusal.clone());
        if let (Some(refusal), false) = (&refusal, discard) {
            return Err(self.conflict(refusal));
        }
        let losses = refusal.as_deref().and_then(|text| Notice::WouldLose.subject(text));
        if plan {
            let mut steps = self.accept_plan(stored.as_ref(), remote, discard).await?;
            steps.extend(losses.map(|losses| format!("would lose: {losses}")));
            return Ok(Outcome { mirror: stored.unwrap_or(new), steps });
        }
        self.client.create_account(&self.name).await?;
        let ends_drill = stored.as_ref().is_some_and(|mirror| mirror.role == MirrorRole::Drill);
        let mut notes = Vec::new();
        match stored {
            None => {
                self.client.refresh_account(&self.name).await?;
                self.client.sites().put_mirror(AccountMirror { discards: discard, ..new }).await?;
            }
            // A repeated command must not make the replica forget its source.
            Some(mirror)
                if mirror.role == MirrorRole::Replica && mirror.remote == remote && !discard => {}
            Some(mut mirror) => {
                if matches!(mirror.role, MirrorRole::Source | MirrorRole::HandingOver) {
                    self.order(&mirror, |mirror| mirror.set_role(MirrorRole::Fenced)).await?;
                }
                if !matches!(mirror.role, MirrorRole::Replica | MirrorRole::Drill) {
                    mirror = self.wait(wait, |now| now.is_settled).await?;
                }
                // A fenced site has noted what it had not sent.
                notes.clone_from(&mirror.notes);
                self.order(&mirror, |mirror| follow(mirror, &new, discard)).await?;
            }
        }
        let mut mirror = self.wait(wait, |now| now.is_settled).await?;
        notes.retain(|note| !mirror.notes.contains(note));
        mirror.notes.extend(notes);
        let mut steps =
            vec![format!("account {} is a read-only replica of remote {remote}", self.name)];
        steps.extend(losses.map(|losses| format!("it gives up: {losses}")));
        if ends_drill {
            steps.push(
                "users and keys that the drill has deleted or restricted get their rights back"
                    .to_owned(),
            );
        }
        Ok(Outcome { mirror, steps })
    }

    /// The mirror. Its `refusal` says what this site would lose by following `remote`, as far as that can be asked now.
    async fn read_for_accept(&self, remote: &str, wait: Duration) -> Result<Option<AccountMirror>> {
        let Some(mut mirror) = self.find_mirror().await? else { return Ok(None) };
        let is_fenced = mirror.role == MirrorRole::Fenced;
        if is_fenced {
            self.wait(wait, |now| now.is_settled).await?;
        }
        let has_asked = is_fenced || mirror.role == MirrorRole::Source;
        if has_asked {
            // What the site knows of the other one may be from before an outage.
            self.update(|mirror| mirror.refusal = None).await?;
            mirror = self.run_pass(wait).await?;
        }
        mirror.refusal.take_if(|_| !has_asked || mirror.remote != remote);
        Ok(Some(mirror))
    }

    async fn accept_plan(
        &self,
        stored: Option<&AccountMirror>,
        remote: &str,
        discard: bool,
    ) -> Result<Vec<String>> {
        let buckets = self.buckets().await?;
        let mut steps =
            vec![format!("would make account {} a replica of remote {remote}", self.name)];
        let verb = if discard { "DELETE" } else { "save" };
        if stored.is_some_and(|mirror| mirror.role != MirrorRole::Replica) {
            steps.push(format!(
                "would stop its writes here, and {verb} what the other site lacks: {} queued, and all \
                 objects of buckets that were never sent completely, or whose last settings were not",
                format_count(unsent(&buckets), "object")
            ));
        }
        for source in buckets.sources.iter().filter(|source| source.queued + source.failed > 0) {
            let name = model::text::shell_word(source.container.as_str());
            steps.push(format!(
                "{} lists {}",
                self.command(&format!("status {name} --names")),
                format_count(source.queued + source.failed, "object")
            ));
        }
        if discard && stored.is_none_or(|mirror| mirror.role != MirrorRole::Drill) {
            steps.push(
                "would let the source overwrite all buckets here that have its names".to_owned(),
            );
        }
        Ok(steps)
    }

    /// `failover`. It needs no answer of the other site.
    pub async fn failover(&self, args: Failover) -> Result<Outcome> {
        let Failover { plan, is_drill, keeps_drill_changes, wait, clock } = args;
        let mut mirror = self.mirror().await?;
        if plan && mirror.role == MirrorRole::Replica {
            // The job then reports another site that is a replica too, and may be newer.
            mirror = self.run_pass(ASK_TIMEOUT).await.unwrap_or(mirror);
        }
        let role = if is_drill { MirrorRole::Drill } else { MirrorRole::Source };
        // The command may be run again, also after it has ordered the role.
        let is_ordered =
            mirror.role == role && (is_drill || mirror.peer_role != Some(MirrorRole::Replica));
        if !is_ordered && !matches!(mirror.role, MirrorRole::Replica | MirrorRole::Drill) {
            let text =
                format!("is {} at this site: fail over at its replica", mirror.role.as_str());
            return Err(self.conflict(&text));
        }
        let health = SiteHealth::read(&self.client, &self.name).await;
        let (mut count, mut steps) = self.describe_replicas(&health).await?;
        steps.extend(self.describe_identities(&mirror).await?);
        steps.extend(health.notes());
        if mirror.role == MirrorRole::Drill && !is_drill {
            let all = self.client.show_account(&self.name).await?.containers;
            count += all.saturating_sub(self.buckets().await?.replicas.len() as u64);
            let risk = format!(
                "what the drill has deleted or overwritten in up to {} since {:.0} is lost at both sites, and \
                 this site lacks the source's changes since then, which only `accept --all` there saves",
                format_count(count, "bucket"),
                date(mirror.order)
            );
            if !keeps_drill_changes {
                let failover = self.command("failover --keep-drill-changes");
                return Err(self.conflict(&format!(
                    "is in a drill; with a failover, {risk}: to accept that, run {failover}"
                )));
            }
            steps.push(risk);
        }
        let has_nothing = count == 0 && mirror.peer.is_none() && mirror.former_term.is_none();
        if mirror.role == MirrorRole::Replica && has_nothing {
            return Err(self.conflict(&format!(
                "has received nothing from its source, so it cannot take over: to send this site's data instead, run {} and {}",
                self.command("stop --all"),
                self.command(&format!("start --all --to {}", mirror.remote))
            )));
        }
        if plan {
            steps.insert(0, format!("would make {} writable", format_count(count, "bucket")));
            steps.extend(
                (!is_drill).then(|| "would fence the other site once it is reachable".to_owned()),
            );
            return Ok(Outcome { mirror, steps });
        }
        if !is_ordered {
            let date = self.client.cluster().time(clock);
            let promote = |mirror: &mut AccountMirror| match is_drill {
                true => mirror.set_role(MirrorRole::Drill),
                false => mirror.take_over(date),
            };
            self.order(&mirror, promote).await?;
        }
        let mirror = self.wait(wait, |now| now.is_settled).await?;
        if mirror.role != role {
            return Err(
                self.conflict(&format!("has got the role {} meanwhile", mirror.role.as_str()))
            );
        }
        steps.insert(0, format!("account {} takes writes at this site", self.name));
        if !is_drill {
            return self.await_fence(steps).await;
        }
        let remote = &mirror.remote;
        let accept = self.command(&format!("accept --all --from {remote} --discard"));
        steps.push(format!("remote {remote} goes on taking writes; {accept} ends the drill"));
        Ok(Outcome { mirror, steps })
    }

    /// Adds to the `steps` of a failover whether the other site has stopped.
    async fn await_fence(&self, mut steps: Vec<String>) -> Result<Outcome> {
        let is_stopped = |now: &AccountMirror| {
            matches!(now.peer_role, Some(MirrorRole::Fenced | MirrorRole::Replica))
        };
        let mut mirror = self.watch(FENCE_TIMEOUT, is_stopped).await?;
        let remote = &mirror.remote;
        steps.push(match is_stopped(&mirror) {
            true => format!("remote {remote} is fenced"),
            false => format!(
                "remote {remote} is NOT fenced: if it still runs, it takes writes until the sites reach \
                 each other; keep its clients away"
            ),
        });
        if mirror.peer_role == Some(MirrorRole::Fenced) {
            // The only problem is that the other site is no replica yet, which is what this command intends.
            mirror.problems.clear();
            let accept = self.command("accept --all --from REMOTE");
            steps.push(format!("to make it the replica, run {accept} there"));
        }
        Ok(Outcome { mirror, steps })
    }

    /// How the users and settings may differ from the source's after a failover.
    async fn describe_identities(&self, mirror: &AccountMirror) -> Result<Vec<String>> {
        let mut lines = Vec::new();
        if let (MirrorRole::Replica, Some(contact)) = (mirror.role, mirror.contact) {
            lines.push(format!(
                "changes of users and settings at the source since {:.0} may be missing",
                date(contact)
            ));
        }
        for note in &mirror.notes {
            if Notice::PartlyChanged.is(note) {
                lines.push(format!("{note}: set its rights again after the failover"));
            } else if Notice::NotArrived.is(note) {
                lines.push(format!("{note}: create it again after the failover"));
            }
        }
        let changes = AccountMirror::bounded(self.local_changes(mirror).await?);
        lines.extend(changes.into_iter().map(|change| format!("{change}, unlike at the source")));
        Ok(lines)
    }

    /// The number of buckets that a failover promotes, and what they may lack.
    async fn describe_replicas(&self, health: &SiteHealth) -> Result<(u64, Vec<String>)> {
        let mut count = 0;
        let mut times = Vec::new();
        let mut lines = Vec::new();
        let mut with_rules = 0;
        for replica in self.buckets().await?.replicas {
            let name = &replica.container;
            let (container, role) = self.client.show_container_with_role(&self.name, name).await?;
            if role.fenced {
                lines.push(format!(
                    "bucket {name} was deleted at the source, and stays read-only; no later bucket of that \
                     name has arrived"
                ));
                continue;
            }
            count += 1;
            with_rules += u64::from(container.documents.contains_key(&DocumentKind::Lifecycle));
            if container.frozen == Frozen::Forever {
                lines.push(format!("bucket {name} stays frozen"));
            }
            if self
                .client
                .buckets()
                .show(name)
                .await?
                .is_some_and(|claim| claim.account != self.name)
            {
                lines.push(format!("requests for bucket {name} from outside the account reach another account's bucket"));
            }
            let loss = health.loss_of(name);
            lines.extend(loss.clone());
            match replica.complete_up_to {
                Some(time) if loss.is_some() => {
                    lines.push(format!("bucket {name} was complete up to {:.6}", date(time)));
                }
                Some(time) => times.push(time),
                None => {
                    lines.push(format!("bucket {name} was never complete, and may lack any object"))
                }
            }
        }
        if let Some(time) = times.into_iter().min() {
            lines.insert(
                0,
                format!("the complete buckets have every change before {:.6}", date(time)),
            );
        }
        if with_rules > 0 {
            lines.push(format!(
                "the lifecycle rules of {} run at once, also one whose withdrawal has not arrived",
                format_count(with_rules, "bucket")
            ));
        }
        Ok((count, lines))
    }
}

/// Orders the role of a replica, as in the `new` mirror.
fn follow(mirror: &mut AccountMirror, new: &AccountMirror, discards: bool) {
    let before = std::mem::replace(mirror, new.clone());
    let is_drill = before.role == MirrorRole::Drill;
    let was_replica = is_drill || before.role == MirrorRole::Replica;
    // An interrupted end of a drill has a source, and is not settled.
    let keeps_source =
        (is_drill || (was_replica && !before.is_settled)) && before.remote == new.remote;
    mirror.revision = before.revision;
    mirror.holder = before.holder;
    mirror.discards = discards;
    mirror.former_term = if was_replica { before.former_term } else { Some(before.term) };
    mirror.notes = before.notes;
    mirror.peer = if keeps_source { before.peer } else { None };
    // With these, the site can tell whether a new source has taken over from it.
    if keeps_source || !discards {
        mirror.term = before.term;
        mirror.checkpoint = before.checkpoint;
    }
}

/// Microseconds since 1970, for a message.
fn date(micros: u64) -> jiff::Timestamp {
    let micros = i64::try_from(micros).unwrap_or(i64::MAX);
    jiff::Timestamp::from_microsecond(micros).unwrap_or(jiff::Timestamp::MAX)
}

fn has_replica(mirror: &AccountMirror) -> bool {
    match mirror.role {
        MirrorRole::Source => mirror.peer_role == Some(MirrorRole::Replica),
        role => matches!(role, MirrorRole::Preparing | MirrorRole::Draining),
    }
}
