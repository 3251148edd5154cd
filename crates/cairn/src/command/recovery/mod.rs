//! Disaster recovery. This file is `cairn recovery`; `backup` and `restore` hold the commands that save and
//! restore the metadata.

pub mod backup;
mod drop_lost;
mod next;
mod replacement;
pub mod restore;
mod restore_report;
mod salvage;
mod sources;

use super::common::{confirm, session, waiting};
use crate::{
    arguments::{ConnectionArgs, RecoveryAction, RecoveryCommand, UserAccess},
    output::{Output, time, words::format_count},
};
use client::Client;
use drop_lost::DropOptions;
use next::NextStep;
use operator::ClientExt;
use recovery::steps::{self, Progress, Step};
use serde::Serialize;
use std::time::Duration;

pub async fn run(command: RecoveryCommand, output: Output) -> anyhow::Result<()> {
    let client = session::open_for_users(&command.connection)?.client;
    let connection = &command.connection;
    match command.action {
        RecoveryAction::Show { wait } => {
            show(&client, wait.map(|span| span.0), connection, output).await
        }
        RecoveryAction::DropLost { plan, yes, force } => {
            drop_lost::run(&client, DropOptions { plan, yes, force }, connection, output).await
        }
        RecoveryAction::Finish { force, yes } => {
            confirm_finish(&client, yes, output).await?;
            steps::finish(&client, force).await?;
            show(&client, None, connection, output).await
        }
        RecoveryAction::Claim { container, account } => {
            salvage::claim(&container, account.as_ref(), connection, output).await
        }
        RecoveryAction::PutBack { plan, yes, unknown_completion } => {
            let options = salvage::PutBackOptions { plan, yes, unknown_completion };
            salvage::put_back(options, connection, output).await
        }
    }
}

/// Asks before the end of a recovery gives up chunks that no salvage has looked at.
async fn confirm_finish(client: &Client, yes: bool, output: Output) -> anyhow::Result<()> {
    let progress = steps::progress(client).await?;
    if progress.next_step() == Some(Step::PutBack) {
        let warning = format!(
            "This deletes {} of objects that `cairn recovery put-back` could bring back.",
            format_count(progress.report.unclaimed, "chunk")
        );
        confirm::require(warning, yes, output).await?;
    }
    Ok(())
}

#[derive(Serialize)]
struct ShowOutput {
    #[serde(flatten)]
    progress: Progress,
    next: NextStep,
}

/// Prints the report. With `wait`, first waits up to that long for the search to end, and fails if it has not.
async fn show(
    client: &Client,
    wait: Option<Duration>,
    connection: &UserAccess,
    output: Output,
) -> anyhow::Result<()> {
    let pending_reason = |progress: &Progress| {
        progress.next_step().filter(Step::is_wait).map(|step| step.sentence())
    };
    let request = async || steps::progress(client).await;
    let progress = waiting::poll(wait.unwrap_or_default(), output, request, pending_reason).await?;
    let pending = pending_reason(&progress);
    let step = steps::after(client, &progress).await?;
    let is_searched = !step.awaits_search();
    let next = NextStep::new(step, connection);
    output.show(&ShowOutput { progress, next }, |it| text(&it.progress) + &it.next.text())?;
    match pending {
        Some(reason) if wait.is_some() => anyhow::bail!("timed out waiting; {reason}"),
        None if wait.is_some() && !is_searched => {
            anyhow::bail!("the search cannot end without the next step above")
        }
        _ => Ok(()),
    }
}

/// Prints the next step after a command that is not one of `cairn recovery`, if a recovery is going on.
pub async fn show_next_step(client: &Client, access: &ConnectionArgs, output: Output) {
    if output.json {
        return;
    }
    // The command has done its work, so a failure here must not change its result.
    let Ok(Some(progress)) = client.cluster().recovery_progress().await else { return };
    let Some(step) = progress.next_step() else { return };
    let connection = UserAccess {
        access: access.clone(),
        secret_file: None,
        meta: Vec::new(),
        cluster_tls: None,
    };
    let _ = output.show(&NextStep::new(step, &connection), NextStep::text);
}

fn text(progress: &Progress) -> String {
    let report = &progress.report;
    let format_time = |micros: u64| time::rfc3339_from_seconds(micros / 1_000_000);
    let source = match progress.oldest_source.zip(progress.newest_source) {
        None => "without a backup".to_owned(),
        Some((oldest, newest)) if newest - oldest <= recovery::restore::MAX_IDLE_TIME => {
            format!("from the metadata of {}", format_time(newest))
        }
        Some((oldest, newest)) => {
            let [oldest, newest] = [oldest, newest].map(format_time);
            format!(
                "from metadata that is of {oldest} in some partitions, and of up to {newest} in others"
            )
        }
    };
    let mut lines = vec![
        format!("restored    {}, {source}", format_time(report.restored)),
        format!("searched    {}", format_count(report.searched.len() as u64, "volume")),
        format!("adopted     {} that had moved", format_count(report.adopted, "chunk")),
        format!("missing     {}", format_count(report.missing, "chunk")),
    ];
    if progress.undated_partitions > 0 {
        let partitions = format_count(progress.undated_partitions.into(), "partition");
        lines.insert(1, format!("undated     {partitions}, which may lack objects of any age"));
    }
    let unclaimed = format_count(report.unclaimed, "chunk");
    let locked = format!("{} of them under object lock", report.locked);
    lines.push(if report.unclaimed == 0 {
        format!("unclaimed   {unclaimed}")
    } else if progress.salvaged {
        format!("unclaimed   {unclaimed} that put-back or claim has dealt with, {locked}")
    } else if report.finished.is_some() {
        format!(
            "given up    {unclaimed} of objects that were neither put back nor claimed, {locked}"
        )
    } else {
        format!("unclaimed   {unclaimed} of objects that the restored metadata lacks, {locked}")
    });
    lines.extend((report.unread_packs > 0).then(|| {
        format!("unread      {}: see the node's log", format_count(report.unread_packs, "blob"))
    }));
    lines.extend(report.finished.map(|at| format!("finished    {}", format_time(at))));
    lines.join("\n") + "\n"
}
