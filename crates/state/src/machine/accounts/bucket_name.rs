//! Reservations of bucket names, and the index of containers by name.
//!
//! Several accounts can have a container of the same name. The index sorts those by *rank*: their time of creation.

use crate::{
    ClaimBucket, CommandResponse, Fatal, LogTime,
    error::ApplyError,
    kv::{
        self, RecordKind, accounts::bucket_name, containers::container::ContainerRecord,
        key::RecordKey,
    },
    machine::ApplyContext,
    read,
};
use model::{Claim, ContainerName, SYSTEM_ACCOUNT};
use std::time::Duration;

/// How long an account has to create the container for its reservation.
const RESERVATION_GRACE: Duration = Duration::from_mins(1);

/// Reserves a bucket name for an account. Returns the reservation that holds afterwards, which may be another
/// account's.
pub(crate) fn claim(
    cx: &mut ApplyContext,
    command: &ClaimBucket,
) -> Result<CommandResponse, ApplyError> {
    let mut time = cx.log_time();
    if let Some(previous) = read::claim(&cx.txn, &command.bucket)? {
        let is_renewal = previous.account == command.account;
        let asks_to_replace = command.replacing.as_ref() == Some(&previous);
        let claimed_at = LogTime::from_micros(previous.time);
        let is_grace_over = cx.log_time().since(claimed_at) >= RESERVATION_GRACE;
        let may_replace = is_renewal || (asks_to_replace && is_grace_over);
        if !may_replace {
            return Ok(CommandResponse::Claim(previous));
        }
        // A renewed reservation must differ from the previous one, even within one microsecond. Otherwise a `release`
        // or a `replacing` that names the previous one would match the renewed one too.
        time = time.max(claimed_at + LogTime::RESOLUTION);
    }
    let claim = Claim { account: command.account.clone(), time: time.as_micros() };
    kv::put(&mut cx.txn, bucket_name::key(&command.bucket), &claim)?;
    Ok(CommandResponse::Claim(claim))
}

/// Removes a reservation, unless it has been renewed or replaced.
pub(crate) fn release(
    cx: &mut ApplyContext,
    name: &ContainerName,
    claim: &Claim,
) -> Result<CommandResponse, ApplyError> {
    if read::claim(&cx.txn, name)?.as_ref() == Some(claim) {
        cx.txn.delete(bucket_name::key(name).into_bytes());
    }
    Ok(CommandResponse::Done)
}

/// Updates the index after a command has changed a container from `old` to `new`.
pub(super) fn update_index(
    cx: &mut ApplyContext,
    old: Option<&ContainerRecord>,
    new: Option<&ContainerRecord>,
) -> Result<(), Fatal> {
    if !cx.features().has_bucket_names() {
        return Ok(());
    }
    let old = old.filter(|container| holds_name(container));
    let new = new.filter(|container| holds_name(container));
    // The entry of a container that keeps its name and its rank stays as it is.
    if let (Some(old), Some(new)) = (old, new)
        && old.created == new.created
    {
        return Ok(());
    }
    if let Some(old) = old {
        // The record does not show whether the container predates the index, so it may have either rank.
        remove_from_index(cx, old, old.created.as_micros());
        remove_from_index(cx, old, rank_before_upgrade(old));
    }
    if let Some(new) = new {
        let (key, claim) = index_entry(new, new.created.as_micros());
        kv::put(&mut cx.txn, key, &claim)?;
    }
    Ok(())
}

fn remove_from_index(cx: &mut ApplyContext, container: &ContainerRecord, rank: u64) {
    let (key, _) = index_entry(container, rank);
    cx.txn.delete(key.into_bytes());
}

/// Indexes the existing containers when the partition is upgraded to feature level 13.
pub(crate) fn index_all(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let mut entries = Vec::new();
    for pair in kv::scan(&cx.txn, &RecordKey::new(RecordKind::Container)) {
        let (key, value) = pair?;
        let container: ContainerRecord = kv::decode(&key, &value)?;
        if holds_name(&container) {
            entries.push(index_entry(&container, rank_before_upgrade(&container)));
        }
    }
    for (key, claim) in entries {
        kv::put(&mut cx.txn, key, &claim)?;
    }
    Ok(())
}

/// The system account holds no names: with one, resellers could reach the metadata backups through S3.
fn holds_name(container: &ContainerRecord) -> bool {
    !container.is_hidden() && container.account.as_str() != SYSTEM_ACCOUNT
}

/// The rank of a container that predates the index. It is in milliseconds and later ranks are in microseconds, so the
/// container sorts before all later ones, even if a clock was far ahead.
fn rank_before_upgrade(container: &ContainerRecord) -> u64 {
    container.created.as_millis()
}

fn index_entry(container: &ContainerRecord, rank: u64) -> (RecordKey, Claim) {
    let claim = Claim { account: container.account.clone(), time: rank };
    (bucket_name::index_key(&container.name, &claim), claim)
}
