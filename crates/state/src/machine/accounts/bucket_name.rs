//! Claims of bucket names.

use super::Context;
use crate::{
    Answer, ClaimBucket, Failure,
    kv::{self, bucket},
    read,
};
use model::{Claim, ContainerName};

/// Microseconds that an account has to create the container of its claim.
const PROTECTED: u64 = 60 * 1_000_000;

pub(super) fn claim(cx: &mut Context, command: &ClaimBucket) -> Result<Answer, Failure> {
    let is_abandoned = |claim: &Claim| {
        command.replacing.as_ref() == Some(claim)
            && cx.now().saturating_sub(claim.time) >= PROTECTED
    };
    let time = match read::claim(&cx.txn, &command.bucket)? {
        None => cx.now(),
        // A renewed claim differs from the one before, even within one microsecond.
        Some(claim) if claim.account == command.account || is_abandoned(&claim) => {
            cx.now().max(claim.time.saturating_add(1))
        }
        Some(claim) => return Ok(Answer::Claim(claim)),
    };
    let claim = Claim { account: command.account.clone(), time };
    kv::put(&mut cx.txn, bucket::key(&command.bucket), &claim)?;
    Ok(Answer::Claim(claim))
}

pub(super) fn release(
    cx: &mut Context,
    name: &ContainerName,
    claim: &Claim,
) -> Result<Answer, Failure> {
    if read::claim(&cx.txn, name)?.as_ref() == Some(claim) {
        cx.txn.delete(bucket::key(name).into_bytes());
    }
    Ok(Answer::Done)
}
