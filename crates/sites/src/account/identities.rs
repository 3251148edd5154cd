//! Sends the users, access keys, groups, IAM roles and policies that differ at the replica.

use super::{
    held::{Backlog, Held},
    job::{AccountJob, Result},
};
use client::{ContainerName, ErrorKind, types::Hash};
use model::{
    IdentityKind,
    sites::{
        AccountMirror, SharedChange, SharedItem, SharedMark, SharedName, SharedOutcome, SharedState,
    },
};
use operator::ClientExt;
use replication::account::{AccountCall, MAX_ITEMS, SiteState, fingerprint};
use std::collections::{BTreeMap, BTreeSet};

/// Asks for the removal of a mark.
pub const NO_MARK: SharedMark =
    SharedMark { source: SharedMark::UNKNOWN, local: SharedMark::UNKNOWN };

/// The items that the replica has not taken, each with the digest that was sent.
pub type Refused = BTreeMap<SharedName, (Option<Hash>, SharedOutcome)>;

/// Sends every item that differs, except those in `refused`, and adds to it. New rights wait in `held` for earlier
/// changes of objects, which are unknown until a pass has found the buckets `with_rules`.
pub async fn send(
    job: &mut AccountJob,
    refused: &mut Refused,
    held: &mut Held,
    with_rules: Option<&[ContainerName]>,
) -> Result<()> {
    if Box::pin(send_once(job, refused, held, with_rules)).await? {
        Box::pin(send_once(job, refused, held, with_rules)).await?;
    }
    Ok(())
}

/// Returns whether the replica has taken the key of a user that it had refused. That makes its own user a copy.
async fn send_once(
    job: &mut AccountJob,
    refused: &mut Refused,
    held: &mut Held,
    with_rules: Option<&[ContainerName]>,
) -> Result<bool> {
    let mut has_adopted = false;
    let sites = job.client.sites();
    let mut states = sites.shared(&job.mirror.account).await?;
    let own: Vec<_> =
        states.iter().filter_map(|state| Some((state.name.clone(), state.digest?))).collect();
    let theirs = job.peer().await?.shared(fingerprint(&own)).await?;
    let own = BTreeMap::from_iter(own);
    let mut theirs = theirs.map_or_else(|| own.clone(), BTreeMap::from_iter);
    // Before the next call makes the replica's checkpoint look complete.
    for state in states.iter_mut().filter(|state| is_lost(state, theirs.get(&state.name))) {
        state.mark = state.digest.map(|local| SharedMark { source: SharedMark::UNKNOWN, local });
        match sites.mark(&job.mirror, state).await {
            // The item has changed, so it counts as unsent too.
            Err(error) if error.kind() == ErrorKind::Precondition => {}
            outcome => outcome?,
        }
    }
    refused.retain(|name, (digest, _)| own.get(name) == digest.as_ref());
    let removed = theirs.keys().filter(|name| !own.contains_key(*name));
    let changed = own.keys().filter(|name| theirs.get(*name) != own.get(*name));
    let mut names: Vec<_> = removed.chain(changed).cloned().collect();
    names.retain(|name| !refused.contains_key(name));
    // Read after the items, so that every earlier change of an object is in a queue.
    let backlog = match with_rules {
        Some(buckets) if !names.is_empty() => Backlog::read(job, buckets).await?,
        _ => Backlog::Unknown,
    };
    held.retain_unchanged(&own);
    let mut waiting = BTreeSet::new();
    // A waiting item has copies of the Denies in the groups and policies that it is to get.
    if !names.iter().any(|name| name.is_attachment() && !held.must_wait(name, &backlog)) {
        waiting.extend(names.extract_if(.., |name| held.must_wait(name, &backlog)));
    }
    held.is_waiting = !waiting.is_empty();
    names.sort_by_key(|name| rank(name, own.contains_key(name), theirs.contains_key(name)));
    let mut marked: BTreeSet<SharedName> = states
        .iter()
        .filter(|state| state.mark.is_some())
        .map(|state| state.name.clone())
        .collect();
    for batch in names.chunks(MAX_ITEMS) {
        // The checkpoint goes before the reads, so a call with older items has a lower one.
        let peer = job.checkpoint().await?;
        let mut changes = Vec::new();
        let mut sent = Vec::new();
        for name in batch {
            let mut change = sites.export(&job.mirror, name).await?;
            let digest = change.item.as_ref().map(|(_, digest)| *digest);
            let has_waited = !held.must_wait(name, &backlog) && held.release(name);
            let is_newer_than_backlog = digest.as_ref() != own.get(name);
            change.is_early = is_newer_than_backlog || !(has_waited || backlog.is_empty());
            if digest.is_some() && !marked.contains(name) {
                if job.keeps_own() && is_withheld(&job.mirror, &change, refused) {
                    refused.insert(name.clone(), (digest, SharedOutcome::Kept(job.note_own(name))));
                    continue;
                }
                // Without a mark, the item would count as this site's own after a crash and a failover.
                let mark = digest.map(|local| SharedMark { source: SharedMark::UNKNOWN, local });
                let state = SharedState { name: name.clone(), digest, mark };
                match sites.mark(&job.mirror, &state).await {
                    Err(error) if error.kind() == ErrorKind::Precondition => continue,
                    outcome => outcome?,
                }
                marked.insert(name.clone());
            }
            sent.push((name.clone(), digest, user_of_key(&change)));
            changes.push(change);
        }
        let outcomes = peer.outcomes(sent.len(), AccountCall::Share(changes)).await?;
        for ((name, digest, user), outcome) in sent.into_iter().zip(outcomes) {
            if outcome != SharedOutcome::Applied && !theirs.contains_key(&name) {
                let state = SharedState { name: name.clone(), digest, mark: Some(NO_MARK) };
                match sites.mark(&job.mirror, &state).await {
                    Err(error) if error.kind() == ErrorKind::Precondition => {}
                    outcome => outcome?,
                }
            }
            if let (Some(user), SharedOutcome::Applied | SharedOutcome::Held) = (&user, &outcome)
                && !theirs.contains_key(user)
                && matches!(refused.get(user), Some((_, SharedOutcome::Failed(_))))
            {
                refused.remove(user);
                has_adopted = true;
            }
            let lacks_user =
                user.is_some_and(|user| waiting.contains(&user) && !theirs.contains_key(&user));
            match (outcome, digest) {
                // The key follows its user in a later pass.
                (SharedOutcome::Failed(_), _) if lacks_user => {}
                (SharedOutcome::Held, _) => {
                    held.is_waiting = true;
                    waiting.insert(name.clone());
                    if let (Some(date), Some(digest)) = (backlog.date(), own.get(&name)) {
                        held.insert(name, *digest, date);
                    }
                }
                (SharedOutcome::Applied, Some(digest)) => drop(theirs.insert(name, digest)),
                (SharedOutcome::Applied, None) => drop(theirs.remove(&name)),
                (outcome, _) => drop(refused.insert(name, (digest, outcome))),
            }
        }
    }
    held.waits_for_rules = held.is_waiting && matches!(backlog, Backlog::Unknown);
    for state in states.iter().filter(|state| needs_mark(state, theirs.get(&state.name))) {
        match sites.mark(&job.mirror, state).await {
            // The next pass sends the newer item.
            Err(error) if error.kind() == ErrorKind::Precondition => {}
            outcome => outcome?,
        }
    }
    Ok(has_adopted)
}

/// Sends a fenced site the items that have changed since this site has replaced it, except those in `sent`. It takes only
/// their restrictions, so that a revoked key does not go on reading there.
pub async fn restrict_fenced(
    job: &mut AccountJob,
    fenced: SiteState,
    sent: &mut BTreeMap<SharedName, Option<Hash>>,
) -> Result<()> {
    let sites = job.client.sites();
    // The marks do not tell what a site lacks that was restored from before this site's last changes.
    let is_restored = fenced.checkpoint < job.mirror.checkpoint;
    let mut changed = BTreeMap::new();
    if is_restored {
        let theirs = job.peer().await?.holdings().await?.items;
        let is_shared = |mark: SharedMark| mark.source != SharedMark::UNKNOWN;
        let shared = theirs.into_iter().filter(|state| state.mark.is_some_and(is_shared));
        changed.extend(shared.map(|state| (state.name, None)));
    }
    for SharedState { name, digest, mark } in sites.shared(&job.mirror.account).await? {
        if changed.contains_key(&name) || mark.is_some_and(|mark| Some(mark.local) != digest) {
            changed.insert(name, digest);
        }
    }
    changed.retain(|name, digest| sent.get(name) != Some(digest));
    let mut changed = Vec::from_iter(changed);
    changed.sort_by_key(|(name, digest)| rank(name, digest.is_some(), true));
    for batch in changed.chunks(MAX_ITEMS) {
        let mut changes = Vec::new();
        for (name, _) in batch {
            changes.push(sites.export(&job.mirror, name).await?);
        }
        job.peer().await?.offer_restrictions(AccountCall::Restrict(changes)).await?;
        sent.extend(batch.iter().cloned());
    }
    Ok(())
}

/// Whether an item without a mark admits somebody, and is from before this site became the source. Groups and policies
/// travel in any case: they admit nobody, and a mirrored user may need them.
fn is_withheld(mirror: &AccountMirror, change: &SharedChange, refused: &Refused) -> bool {
    match change.item.as_ref().map(|(item, _)| &**item) {
        Some(SharedItem::User { identity, .. }) => identity.created < mirror.term,
        Some(SharedItem::Identity(identity)) => {
            matches!(identity.name.kind, IdentityKind::Role | IdentityKind::Provider)
                && identity.created < mirror.term
        }
        _ => user_of_key(change)
            .is_some_and(|user| matches!(refused.get(&user), Some((_, SharedOutcome::Kept(_))))),
    }
}

/// The user, if the change sets an access key.
fn user_of_key(change: &SharedChange) -> Option<SharedName> {
    change.item.as_ref()?.0.user_of_key()
}

/// Whether an item counts as sent, although the replica lacks it or its last change, as after a restore.
fn is_lost(state: &SharedState, at_replica: Option<&Hash>) -> bool {
    let (Some(digest), Some(mark)) = (state.digest, state.mark) else { return false };
    match at_replica {
        None => mark.source != SharedMark::UNKNOWN,
        Some(&SharedMark::UNKNOWN) => false,
        Some(theirs) => *theirs != digest && mark == SharedMark { source: digest, local: digest },
    }
}

/// With the marks, this site knows after a failover which of its items were shared.
fn needs_mark(state: &SharedState, at_replica: Option<&Hash>) -> bool {
    let wanted = state.digest.map(|digest| SharedMark { source: digest, local: digest });
    state.digest.as_ref() == at_replica && state.mark != wanted
}

/// The order of sending: what takes rights away, then each item before those that refer to it.
fn rank(name: &SharedName, is_at_source: bool, is_at_replica: bool) -> u8 {
    let SharedName::Identity(kind, _) = name else {
        return match (is_at_source, is_at_replica) {
            (false, _) => 0,
            (true, true) => 2,
            (true, false) => 7,
        };
    };
    match (kind, is_at_source) {
        (IdentityKind::Group, false) => 8,
        (IdentityKind::Policy, false) => 9,
        (_, false) => 1,
        (IdentityKind::Group, true) => 4,
        (IdentityKind::User, true) => 5,
        (IdentityKind::Role, true) => 6,
        (_, true) => 3,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_is_lost_if_it_counts_as_sent_and_the_replica_lacks_it() {
        let hash = |byte| Hash([byte; Hash::LEN]);
        // The item's digest is 1, and the digest 0 is unknown.
        for (case, source_in_mark, at_replica, expected) in [
            ("sent", Some(1), Some(1), false),
            ("the replica was rebuilt", Some(1), None, true),
            ("received from a site that was rebuilt since", Some(7), None, true),
            ("the replica was restored", Some(1), Some(2), true),
            ("restricted at the replica", Some(1), Some(0), false),
            ("received from the site that is now the replica", Some(7), Some(7), false),
            ("marked as unsent", Some(0), None, false),
            ("this site's own", None, None, false),
        ] {
            let state = SharedState {
                name: SharedName::Identity(IdentityKind::User, "app".to_owned()),
                digest: Some(hash(1)),
                mark: source_in_mark
                    .map(|source| SharedMark { source: hash(source), local: hash(1) }),
            };
            assert_eq!(is_lost(&state, at_replica.map(hash).as_ref()), expected, "{case}");
        }
    }
}
