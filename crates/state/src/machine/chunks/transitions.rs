//! The queue of transitions: requests to convert a version's data to another policy. A version has at most one.

use super::extents::VersionRef;
use crate::{
    Fatal, VersionKey,
    kv::{
        self,
        objects::transition::{self, TransitionRecord},
    },
    machine::ApplyContext,
};
use model::PolicyName;

/// Queues a request, in place of any earlier one.
pub(crate) fn put(
    cx: &mut ApplyContext,
    at: &VersionKey,
    policy: &PolicyName,
) -> Result<(), Fatal> {
    remove(cx, at)?;
    cx.partition.transitions += 1;
    let record = TransitionRecord { policy: policy.clone(), queued: cx.log_time(), reserved: None };
    kv::put(&mut cx.txn, transition::key(at), &record)
}

pub(crate) fn remove(cx: &mut ApplyContext, at: &VersionKey) -> Result<(), Fatal> {
    let key = transition::key(at).into_bytes();
    if cx.has(&key)? {
        cx.txn.delete(key);
        cx.txn.decrease("partition.transitions", &mut cx.partition.transitions, 1);
    }
    Ok(())
}

/// Queues a transition to `policy` if some of a version's data is under another policy, unless a request is queued
/// already. An append that overlaps a transition brings such data, and so does a link to a half-converted version.
pub(crate) fn unify<'a>(
    cx: &mut ApplyContext,
    target: VersionRef,
    policy: &PolicyName,
    data_policies: impl IntoIterator<Item = &'a PolicyName>,
) -> Result<(), Fatal> {
    if !cx.features().has_reencoding() {
        return Ok(());
    }
    let has_other_policy = data_policies.into_iter().any(|other| other != policy);
    if has_other_policy && transition::requested(&cx.txn, &target.key())?.is_none() {
        put(cx, &target.key(), policy)?;
    }
    Ok(())
}
