//! `cairn recovery`.

mod claim;

use super::{given, session, waiting};
use crate::{
    arguments::{RecoveryAction, RecoveryCommand},
    failure::usage,
    output::{Output, printable, size::count, time},
};
use client::{RecoveryReport, VolumeId};
use model::{ErrorKind, Subject};

pub async fn run(command: RecoveryCommand, output: Output) -> anyhow::Result<()> {
    let client = session::open_for_users(&command.store)?.client;
    let (cluster, mut wait) = (client.cluster(), None);
    match command.action {
        RecoveryAction::Show { wait: given } => wait = given.map(|it| it.0),
        RecoveryAction::Finish { force } => cluster.finish_recovery(force).await?,
        RecoveryAction::Claim { .. } if command.store.secret_file.is_none() => {
            return Err(usage!(
                "chunks without an owner are read with the cluster's secret: add --secret-file FILE"
            ));
        }
        RecoveryAction::Claim { container, account } => {
            let container = given::text(&container, "the name of a container")?.parse()?;
            return Box::pin(claim::run(&client, &given::account(&account)?, &container, output))
                .await;
        }
    }
    let missing = |report: &Option<RecoveryReport>| open_volumes(report.as_ref()?);
    let report =
        waiting::poll(wait.unwrap_or_default(), output, async || cluster.recovery().await, missing)
            .await?;
    let never = || {
        model::Error::new(ErrorKind::Conflict, Subject::Request, "the cluster was never restored")
    };
    let report = report.ok_or_else(never)?;
    output.show(&report, text)?;
    match open_volumes(&report).filter(|_| wait.is_some()) {
        Some(words) => anyhow::bail!("the wait is over: {words}"),
        None => Ok(()),
    }
}

/// The next step while not all volumes are searched.
fn open_volumes(report: &RecoveryReport) -> Option<String> {
    let numbers =
        |ids: &[VolumeId]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let RecoveryReport { disobeying, obeyed, searching, silent, .. } = report;
    if !disobeying.is_empty() {
        return Some(format!(
            "{} still obey the cluster at {}. They follow this one once no majority of that has answered for the \
             time of --takeover-after (10m): stop those nodes if they are to be replaced",
            count(disobeying.len() as u64, "volume"),
            printable(&obeyed.join(", "))
        ));
    }
    match (&searching[..], &silent[..]) {
        ([_, ..], _) => Some(format!("volumes {} are being searched", numbers(searching))),
        (_, [_, ..]) => Some(format!(
            "volumes {} are silent: start their servers, or set those that are gone out with `cairn volume rebuild`",
            numbers(silent)
        )),
        _ if report.searched.is_empty() => Some(
            "no volume has answered yet: start the chunk servers with this node's address"
                .to_owned(),
        ),
        _ => None,
    }
}

fn text(report: &RecoveryReport) -> String {
    let at = |micros: u64| time::second(micros / 1_000_000);
    let backup = report
        .backup
        .map_or("without a backup".to_owned(), |it| format!("from the backup of {}", at(it)));
    let mut lines = vec![
        format!("restored    {}, {backup}", at(report.restored)),
        format!("searched    {}", count(report.searched.len() as u64, "volume")),
        format!("adopted     {} that moved since", count(report.adopted, "chunk")),
        format!(
            "missing     {}; `cairn cluster health --lost` lists objects that lack too many",
            count(report.missing, "chunk")
        ),
        format!(
            "unclaimed   {} written since, {} of them under object lock",
            count(report.unclaimed, "chunk"),
            report.locked
        ),
    ];
    lines.extend((report.unread_packs > 0).then(|| {
        format!("unread      {}: the node's log says why", count(report.unread_packs, "pack"))
    }));
    lines.push(match (report.finished, open_volumes(report)) {
        (Some(finished), _) => format!("finished    {}", at(finished)),
        (None, Some(step)) => format!("next        {step}"),
        (None, None) => "next        See that every disk is in `cairn volume list`: the backup does not know later ones.\n            \
                         `cairn recovery claim` keeps unclaimed contents; `cairn recovery finish` lets the rest go."
            .to_owned(),
    });
    lines.join("\n")
}
