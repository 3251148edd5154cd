//! Reservations of bucket names.

use crate::{
    ClaimBucket, CommandResponse,
    error::ApplyError,
    kv::{self, accounts::bucket_name},
    machine::ApplyContext,
    read,
};
use model::{Claim, ContainerName};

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
