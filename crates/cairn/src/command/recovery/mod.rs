//! Disaster recovery. This file is `cairn recovery`; `backup` and `rescue` hold the commands that save and
//! restore the metadata.

pub mod backup;
pub mod rescue;

use super::common::{input, session, waiting};
use crate::{
    arguments::{RecoveryAction, RecoveryCommand},
    failure::usage,
    output::{Output, printable, time, words::format_count},
};
use client::{Cluster, RecoveryReport, VolumeId};
use model::{ErrorKind, Subject};
use recovery::salvage::{self, SalvageSummary};
use std::time::Duration;

pub async fn run(command: RecoveryCommand, output: Output) -> anyhow::Result<()> {
    let client = session::open_for_users(&command.connection)?.client;
    let cluster = client.cluster();
    match command.action {
        RecoveryAction::Show { wait } => show(&cluster, wait.map(|span| span.0), output).await,
        RecoveryAction::Finish { force } => {
            cluster.finish_recovery(force).await?;
            show(&cluster, None, output).await
        }
        RecoveryAction::Claim { container, account } => {
            let secret_file = command.connection.secret_file.ok_or_else(|| {
                usage!(
                    "reading orphan chunks requires the cluster's secret: add --secret-file FILE"
                )
            })?;
            let secret = transport::Secret::read(&secret_file)?.sealing_key();
            let container = input::text(&container, "the bucket name")?.parse()?;
            let account = account.map(|account| input::account(&account)).transpose()?;
            let note = |line: &str| output.note(line);
            let summary =
                salvage::claim(&client, secret, account.as_ref(), &container, &note).await?;
            output.show(&summary, SalvageSummary::text)?;
            summary.failure().map_or(Ok(()), |failure| Err(anyhow::anyhow!(failure)))
        }
    }
}

/// Prints the report. With `wait`, first waits up to that long for the search to end, and fails if it has not.
async fn show(cluster: &Cluster, wait: Option<Duration>, output: Output) -> anyhow::Result<()> {
    let pending_reason = |report: &Option<RecoveryReport>| pending_step(report.as_ref()?);
    let report = waiting::poll(
        wait.unwrap_or_default(),
        output,
        async || cluster.recovery().await,
        pending_reason,
    )
    .await?;
    let never_restored = || {
        model::Error::new(ErrorKind::Conflict, Subject::Request, "the cluster was never restored")
    };
    let report = report.ok_or_else(never_restored)?;
    output.show(&report, text)?;
    match pending_step(&report) {
        Some(step) if wait.is_some() => anyhow::bail!("timed out waiting: {step}"),
        _ => Ok(()),
    }
}

/// Describes the next step of the recovery. Returns `None` once all volumes have been searched.
fn pending_step(report: &RecoveryReport) -> Option<String> {
    let volumes = |ids: &[VolumeId]| {
        let numbers: Vec<_> = ids.iter().map(ToString::to_string).collect();
        format!("{} {}", if ids.len() == 1 { "volume" } else { "volumes" }, numbers.join(", "))
    };
    let RecoveryReport { disobeying, obeyed, searching, silent, searched, .. } = report;
    if !disobeying.is_empty() {
        return Some(format!(
            "the cluster at {} still controls {}. Volumes switch to this cluster once a \
             majority of those nodes has been unreachable for the restored node's \
             --takeover-after: stop those nodes if you are replacing them",
            printable(&obeyed.join(", ")),
            format_count(disobeying.len() as u64, "volume")
        ));
    }
    if !searching.is_empty() {
        return Some(format!("searching {}", volumes(searching)));
    }
    if !silent.is_empty() {
        return Some(format!(
            "no response from {}: start the chunk servers, or mark lost volumes out with \
             `cairn volume rebuild VOLUME`",
            volumes(silent)
        ));
    }
    if searched.is_empty() {
        return Some(
            "no volume has responded yet: start the chunk servers with this node's address"
                .to_owned(),
        );
    }
    None
}

fn text(report: &RecoveryReport) -> String {
    let format_time = |micros: u64| time::rfc3339_from_seconds(micros / 1_000_000);
    let backup = report.backup.map_or("without a backup".to_owned(), |micros| {
        format!("from the backup of {}", format_time(micros))
    });
    let mut lines = vec![
        format!("restored    {}, {backup}", format_time(report.restored)),
        format!("searched    {}", format_count(report.searched.len() as u64, "volume")),
        format!(
            "adopted     {} that moved after the backup",
            format_count(report.adopted, "chunk")
        ),
        format!(
            "missing     {}; `cairn cluster health --lost` lists the unreadable objects",
            format_count(report.missing, "chunk")
        ),
        format!(
            "unclaimed   {} written after the backup, {} of them under object lock",
            format_count(report.unclaimed, "chunk"),
            report.locked
        ),
    ];
    lines.extend((report.unread_packs > 0).then(|| {
        format!("unread      {}: see the node's log", format_count(report.unread_packs, "blob"))
    }));
    lines.push(match (report.finished, pending_step(report)) {
        (Some(finished), _) => format!("finished    {}", format_time(finished)),
        (None, Some(step)) => format!("next        {step}"),
        (None, None) => "next        Check that `cairn volume list` has every disk: the backup lacks those added later.\n            `cairn recovery claim BUCKET` salvages unclaimed data; `cairn recovery finish` lets the rest be deleted."
            .to_owned(),
    });
    lines.join("\n")
}
