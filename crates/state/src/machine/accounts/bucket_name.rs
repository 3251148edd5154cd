//! Reservations of bucket names, and the index of containers by name.

use crate::{
    ClaimBucket, CommandResponse, Fatal,
    error::ApplyError,
    kv::{
        self, RecordKind, accounts::bucket_name, containers::container::ContainerRecord,
        key::RecordKey,
    },
    machine::ApplyContext,
    read,
};
use model::{Claim, ContainerName, SYSTEM_ACCOUNT, level};

/// How long an account has to create the container for its reservation, in microseconds.
const RESERVATION_GRACE: u64 = 60 * 1_000_000;

pub(crate) fn claim(
    cx: &mut ApplyContext,
    command: &ClaimBucket,
) -> Result<CommandResponse, ApplyError> {
    let is_abandoned = |claim: &Claim| {
        command.replacing.as_ref() == Some(claim)
            && cx.now().saturating_sub(claim.time) >= RESERVATION_GRACE
    };
    let time = match read::claim(&cx.txn, &command.bucket)? {
        None => cx.now(),
        // A renewed reservation must differ from the previous one, even within one microsecond.
        Some(claim) if claim.account == command.account || is_abandoned(&claim) => {
            cx.now().max(claim.time.saturating_add(1))
        }
        Some(claim) => return Ok(CommandResponse::Claim(claim)),
    };
    let claim = Claim { account: command.account.clone(), time };
    kv::put(&mut cx.txn, bucket_name::key(&command.bucket), &claim)?;
    Ok(CommandResponse::Claim(claim))
}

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
    let old = old.filter(|container| holds_name(container));
    let new = new.filter(|container| holds_name(container));
    let is_unchanged = old.map(|old| old.created) == new.map(|new| new.created);
    if is_unchanged || cx.partition.feature_level < level::BUCKET_NAMES {
        return Ok(());
    }
    if let Some(old) = old {
        for time in [old.created, rank_before_upgrade(old)] {
            cx.txn.delete(index_entry(old, time).0.into_bytes());
        }
    }
    if let Some((key, claim)) = new.map(|new| index_entry(new, new.created)) {
        kv::put(&mut cx.txn, key, &claim)?;
    }
    Ok(())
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
    entries.into_iter().try_for_each(|(key, claim)| kv::put(&mut cx.txn, key, &claim))
}

/// The system account holds no names: with one, resellers could reach the metadata backups through S3.
fn holds_name(container: &ContainerRecord) -> bool {
    !container.is_hidden() && container.account.as_str() != SYSTEM_ACCOUNT
}

/// The time of creation in milliseconds. It sorts before the microseconds of all later containers, even if a clock was
/// far ahead.
fn rank_before_upgrade(container: &ContainerRecord) -> u64 {
    container.created / 1000
}

fn index_entry(container: &ContainerRecord, time: u64) -> (RecordKey, Claim) {
    let claim = Claim { account: container.account.clone(), time };
    (bucket_name::index_key(&container.name, &claim), claim)
}
