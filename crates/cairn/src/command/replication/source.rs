//! `cairn replication start`, `resume` and `stop`.

use super::{
    bucket::{Bucket, order_error},
    view::StatusView,
};
use crate::{
    apply::replication::{begins_deleting, changes_target, rule, selection_text},
    arguments::StartArgs,
    failure::usage,
    output::{printable, words::format_count},
};
use anyhow::{Result, ensure};
use model::{Action, ErrorCause, ErrorKind, PauseReason, ReplicationMode, ReplicationStatus};
use operator::ClientExt;
use sites::orders::{activity, is_stuck};
use std::time::Duration;

pub async fn start(bucket: &Bucket, args: &StartArgs) -> Result<()> {
    let rule =
        rule(&bucket.name, &args.to, args.prefixes.iter().cloned().collect(), args.keep_deleted)
            .map_err(|error| usage!("{error}"))?;
    let old = bucket.replication.status().await?;
    if let Some(old) = old.as_ref().filter(|old| changes_target(old, &rule)) {
        let text = format!(
            "is replicated to {}/{}, and can have only one target: first run `cairn replication stop {}`",
            old.rule.remote,
            old.rule.bucket,
            bucket.arguments()
        );
        return Err(bucket.error(ErrorKind::Conflict, &text));
    }
    if old.as_ref().is_some_and(|old| begins_deleting(old, &rule)) {
        let text = format!(
            "is copied without deletions: pass --keep-deleted. To delete at the target too, \
             first run `cairn replication stop {}`",
            bucket.arguments()
        );
        return Err(bucket.error(ErrorKind::Conflict, &text));
    }
    let status = bucket.replication.start(rule).await.map_err(advise_on_denial)?;
    for warning in args.prefixes.iter().filter_map(|prefix| gateway::mistyped_prefix(prefix)) {
        bucket.output.warning(&warning);
    }
    if let Some(old) = old.filter(|old| old.rule != status.rule).map(|old| old.rule) {
        let text = format!("{} to {}/{}", selection_text(&old), old.remote, old.bucket);
        bucket.output.note(&format!("note: replaced the rule for {}", printable(&text)));
    }
    report_contact(bucket, status, args.wait.0).await
}

/// Not even an operator may export what a policy denies.
fn advise_on_denial(mut error: client::Error) -> client::Error {
    if let client::Error::Denied(denial) = &mut error
        && denial.is(ErrorCause::ActionDenied(Action::GetObject.to_string()))
    {
        denial.message += "; a rule reads every object, so exempt this user from the Deny in the \
                           bucket's policy, or start the rule before you add the Deny";
    }
    error
}

pub async fn unfence(bucket: &Bucket) -> Result<()> {
    let Bucket { client, replication, account, name, output, .. } = bucket;
    if replication.replica().await?.is_some() {
        let text = format!("is a replica: see `cairn replication promote {}`", bucket.arguments());
        return Err(bucket.error(ErrorKind::Conflict, &text));
    }
    if client.sites().mirror(account).await?.is_some_and(|mirror| mirror.role.stops_writes()) {
        let text = format!(
            "is fenced with its account: see `cairn replication unfence --all -a {account}`"
        );
        return Err(bucket.error(ErrorKind::Conflict, &text));
    }
    replication.unfence().await?;
    let view = match replication.status().await? {
        Some(status) => StatusView::of_source(&status),
        None => StatusView::new(account, name),
    };
    output.show(&view, |_| format!("bucket {} takes writes", printable(name.as_str())))?;
    output.note("note: resuming the rule fences the bucket again, unless its target is a replica");
    Ok(())
}

pub async fn resume(bucket: &Bucket, discard: bool, wait: Duration) -> Result<()> {
    bucket.source().await?;
    report_contact(bucket, bucket.replication.resume(discard).await?, wait).await
}

/// Waits for the outcome of the job's next attempt to reach the target.
async fn report_contact(
    bucket: &Bucket,
    mut status: ReplicationStatus,
    wait: Duration,
) -> Result<()> {
    if wait.is_zero() {
        bucket.output.note(&format!(
            "note: the rule is stored, but nothing has checked its remote yet: see `cairn replication status {}`",
            bucket.arguments()
        ));
    } else {
        let has_tried = |now: &ReplicationStatus| now.connected.is_some() || is_stuck(now);
        status = bucket.orders().watch(&status, wait, &has_tried).await.map_err(order_error)?;
        ensure!(!is_stuck(&status), "the rule is stored, but {}", activity(&status));
        ensure!(
            status.connected.is_some(),
            "the rule is stored, but no gateway has reached the target yet: check that a gateway of \
             this release is running, and then `cairn replication status`"
        );
    }
    if status.mode == Some(ReplicationMode::Copy) {
        bucket.output.note(
            "note: a copy overwrites objects of the same name: give each source its own target",
        );
    }
    Ok(bucket.output.show(&StatusView::of_source(&status), StatusView::text)?)
}

pub async fn stop(bucket: &Bucket, discard: bool) -> Result<()> {
    if bucket.replication.replica().await?.is_some() {
        let text = format!(
            "is a replica: stop at its source, or end it with `cairn replication promote {}`",
            bucket.arguments()
        );
        return Err(bucket.error(ErrorKind::Conflict, &text));
    }
    let status = bucket.replication.status().await?;
    let in_use =
        status.filter(|old| old.peer.is_some() && old.paused != Some(PauseReason::Stopping));
    if let (Some(unsent @ 1..), false) = (in_use.map(|old| old.queued + old.failed), discard) {
        let text = format!(
            "has unsent changes of {}: wait with `cairn replication status {} --wait 1h`, or pass --discard",
            format_count(unsent, "object"),
            bucket.arguments()
        );
        return Err(bucket.error(ErrorKind::Conflict, &text));
    }
    bucket.replication.stop().await?;
    let text = format!("bucket {} is no longer replicated", printable(bucket.name.as_str()));
    Ok(bucket.output.show(&StatusView::new(&bucket.account, &bucket.name), |_| text)?)
}
