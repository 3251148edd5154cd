//! The commands at the replica of an account mirror.

use super::{Account, source::unsent};
use crate::output::{
    time::{rfc3339, rfc3339_micros},
    words::format_count,
};
use anyhow::Result;
use model::{
    Frozen,
    sites::{AccountMirror, MirrorRole},
};
use std::time::{Duration, UNIX_EPOCH};

/// How long a failover waits for the old site to report its fence. Writes are taken meanwhile.
const FENCE_TIMEOUT: Duration = Duration::from_secs(8);

/// `cairn replication accept --all`.
pub struct Accept<'a> {
    pub remote: &'a str,
    pub discard: bool,
    pub plan: bool,
    pub wait: Duration,
}

pub async fn accept(account: &Account, args: Accept<'_>) -> Result<()> {
    let Accept { remote, discard, plan, wait } = args;
    let new = AccountMirror::new(account.name.clone(), remote.to_owned(), MirrorRole::Replica);
    let mut stored = account.find_mirror().await?;
    if stored.as_ref().is_some_and(|mirror| mirror.role == MirrorRole::Source) {
        // What the site knows of the other one may be from before an outage.
        stored = Some(account.run_pass(wait).await?);
    }
    if stored.as_ref().is_some_and(has_replica) {
        let switch = account.command("switch");
        return Err(account.conflict(&format!("has its replica at the other site: run {switch}")));
    }
    if plan {
        let steps = accept_plan(account, stored.as_ref(), remote, discard).await?;
        return account.show(stored.as_ref().unwrap_or(&new), steps).await;
    }
    account.client.create_account(&account.name).await?;
    let mut notes = Vec::new();
    match stored {
        None => {
            account.client.refresh_account(&account.name).await?;
            account.client.sites().put_mirror(AccountMirror { discards: discard, ..new }).await?;
        }
        // A repeated command must not make the replica forget its source.
        Some(mirror)
            if mirror.role == MirrorRole::Replica && mirror.remote == remote && !discard => {}
        Some(mut mirror) => {
            if matches!(mirror.role, MirrorRole::Source | MirrorRole::HandingOver) {
                account.order(&mirror, |mirror| mirror.set_role(MirrorRole::Fenced)).await?;
            }
            if !matches!(mirror.role, MirrorRole::Replica | MirrorRole::Drill) {
                mirror = account.wait(wait, |now| now.is_settled).await?;
            }
            // A fenced site has noted what it had not sent.
            notes.clone_from(&mirror.notes);
            let follow = |mirror: &mut AccountMirror| {
                let AccountMirror { revision, holder, peer, term, checkpoint, .. } = *mirror;
                let is_drill = mirror.role == MirrorRole::Drill;
                // An interrupted end of a drill has a source, and is not settled.
                let is_rejoining = mirror.role == MirrorRole::Replica && !mirror.is_settled;
                let keeps_source = (is_drill || is_rejoining) && mirror.remote == remote;
                let was_replica = is_drill || mirror.role == MirrorRole::Replica;
                let former_term = if was_replica { mirror.former_term } else { Some(term) };
                *mirror = AccountMirror {
                    revision,
                    holder,
                    discards: discard,
                    former_term,
                    ..new.clone()
                };
                mirror.notes.clone_from(&notes);
                if keeps_source {
                    mirror.peer = peer;
                    mirror.term = term;
                    mirror.checkpoint = checkpoint;
                }
            };
            account.order(&mirror, follow).await?;
        }
    }
    let mut mirror = account.wait(wait, |now| now.is_settled).await?;
    if !notes.is_empty() {
        mirror.notes = notes;
    }
    let step = format!("account {} is a read-only replica of remote {remote}", account.name);
    account.show(&mirror, vec![step]).await
}

fn has_replica(mirror: &AccountMirror) -> bool {
    match mirror.role {
        MirrorRole::Source => mirror.peer_role == Some(MirrorRole::Replica),
        role => matches!(role, MirrorRole::Preparing | MirrorRole::Draining),
    }
}

async fn accept_plan(
    account: &Account,
    stored: Option<&AccountMirror>,
    remote: &str,
    discard: bool,
) -> Result<Vec<String>> {
    let buckets = account.buckets().await?;
    let mut steps =
        vec![format!("would make account {} a replica of remote {remote}", account.name)];
    let verb = if discard { "DELETE" } else { "save" };
    if stored.is_some_and(|mirror| mirror.role != MirrorRole::Replica) {
        steps.push(format!(
            "would stop its writes here, and {verb} what the other site lacks: {} queued, and all \
             objects of buckets that were never sent completely",
            format_count(unsent(&buckets), "object")
        ));
    }
    for source in buckets.sources.iter().filter(|source| source.queued + source.failed > 0) {
        let name = model::text::shell_word(source.container.as_str());
        steps.push(format!(
            "{} lists {}",
            account.command(&format!("status {name} --names")),
            format_count(source.queued + source.failed, "object")
        ));
    }
    if discard && stored.is_none_or(|mirror| mirror.role != MirrorRole::Drill) {
        steps
            .push("would let the source overwrite all buckets here that have its names".to_owned());
    }
    Ok(steps)
}

pub async fn failover(
    account: &Account,
    plan: bool,
    is_drill: bool,
    keeps_drill_changes: bool,
    wait: Duration,
) -> Result<()> {
    let mirror = account.mirror().await?;
    let role = if is_drill { MirrorRole::Drill } else { MirrorRole::Source };
    // The command may be run again, also after it has ordered the role.
    let is_ordered =
        mirror.role == role && (is_drill || mirror.peer_role != Some(MirrorRole::Replica));
    if !is_ordered && !matches!(mirror.role, MirrorRole::Replica | MirrorRole::Drill) {
        let text = format!("is {} at this site: fail over at its replica", mirror.role.as_str());
        return Err(account.conflict(&text));
    }
    let (mut count, mut steps) = describe_replicas(account).await?;
    for note in &mirror.notes {
        if note.ends_with(replication::account::PARTLY_CHANGED) {
            steps.push(format!("{note}: set its rights again after the failover"));
        }
    }
    if mirror.role == MirrorRole::Drill && !is_drill {
        let all = account.client.show_account(&account.name).await?.containers;
        count += all.saturating_sub(account.buckets().await?.replicas.len() as u64);
        let risk = format!(
            "what the drill has deleted or overwritten in up to {} since {} is lost at both sites, and \
             this site lacks the source's changes since then, which only `accept --all` there saves",
            format_count(count, "bucket"),
            rfc3339(mirror.order)
        );
        if !keeps_drill_changes {
            let failover = account.command("failover --keep-drill-changes");
            let text =
                format!("is in a drill; with a failover, {risk}: to accept that, run {failover}");
            return Err(account.conflict(&text));
        }
        steps.push(risk);
    }
    if mirror.role == MirrorRole::Replica && count == 0 && mirror.peer.is_none() {
        return Err(
            account.conflict("has received nothing from its source, so it cannot take over")
        );
    }
    if plan {
        steps.insert(0, format!("would make {} writable", format_count(count, "bucket")));
        steps.extend(
            (!is_drill).then(|| "would fence the other site once it is reachable".to_owned()),
        );
        return account.show(&mirror, steps).await;
    }
    if !is_ordered {
        let clock = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
        let date = account.client.cluster().time(clock);
        let promote = |mirror: &mut AccountMirror| match is_drill {
            true => mirror.set_role(MirrorRole::Drill),
            false => mirror.take_over(date),
        };
        account.order(&mirror, promote).await?;
    }
    let mut mirror = account.wait(wait, |now| now.is_settled).await?;
    if mirror.role != role {
        return Err(
            account.conflict(&format!("has got the role {} meanwhile", mirror.role.as_str()))
        );
    }
    steps.insert(0, format!("account {} takes writes at this site", account.name));
    let remote = mirror.remote.clone();
    if is_drill {
        let accept = account.command(&format!("accept --all --from {remote} --discard"));
        steps.push(format!("remote {remote} goes on taking writes; {accept} ends the drill"));
        return account.show(&mirror, steps).await;
    }
    let is_stopped = |now: &AccountMirror| {
        matches!(now.peer_role, Some(MirrorRole::Fenced | MirrorRole::Replica))
    };
    mirror = account.watch(FENCE_TIMEOUT, is_stopped).await?;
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
        let accept = account.command("accept --all --from REMOTE");
        steps.push(format!("to make it the replica, run {accept} there"));
    }
    account.show(&mirror, steps).await
}

/// The number of buckets that a failover promotes, and what they may lack.
async fn describe_replicas(account: &Account) -> Result<(u64, Vec<String>)> {
    let mut count = 0;
    let mut times = Vec::new();
    let mut lines = Vec::new();
    for replica in account.buckets().await?.replicas {
        let name = &replica.container;
        let (container, role) =
            account.client.show_container_with_role(&account.name, name).await?;
        if role.fenced {
            lines.push(format!(
                "bucket {name} was deleted at the source, and stays read-only; no later bucket of that \
                 name has arrived"
            ));
            continue;
        }
        count += 1;
        if container.frozen == Frozen::Forever {
            lines.push(format!("bucket {name} stays frozen"));
        }
        match replica.complete_up_to {
            Some(time) => times.push(time),
            None => {
                lines.push(format!("bucket {name} was never complete, and may lack any object"))
            }
        }
    }
    if let Some(time) = times.into_iter().min().map(rfc3339_micros) {
        lines.insert(0, format!("the complete buckets have every change before {time}"));
    }
    Ok((count, lines))
}
