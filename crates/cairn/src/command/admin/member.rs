//! `cairn member`.

use super::{session, waiting};
use crate::{
    arguments::{MemberAction, MemberCommand},
    output::{Output, Table, printable},
};
use client::{Cluster, Error, MemberReport, MembersReport, NodeId};
use serde::Serialize;
use std::time::Duration;

const NO_MAJORITY: &str = "most metadata nodes must answer. If they are lost for good, stop the rest, and run `cairn \
                           backup --offline` and `cairn restore`";

/// A node as machines see it. Its id is text: it does not fit the numbers of many parsers.
#[derive(Serialize)]
struct View<'a> {
    id: String,
    address: &'a str,
    state: &'static str,
    votes: bool,
    copied: u32,
    groups: u32,
    leads: u32,
    trouble: Option<&'a str>,
}

#[derive(Serialize)]
struct Left {
    addresses: Vec<String>,
    /// Whether they may be switched off.
    gone: bool,
}

pub async fn run(command: MemberCommand, output: Output) -> anyhow::Result<()> {
    let cluster = session::open(&command.access, output).await?.cluster();
    let before = cluster.members().await.map_err(explained)?;
    let (leaving, patience) = match command.action {
        MemberAction::List { voters: None, .. } => return list(&before, output),
        MemberAction::List { voters: Some(voters), wait } => {
            let wait = wait.map(|it| it.0).unwrap_or_default();
            let report = waiting::poll(
                wait,
                output,
                async || cluster.members().await,
                |it| lacking(it, voters),
            )
            .await?;
            list(&report, output)?;
            return lacking(&report, voters).map_or(Ok(()), |words| Err(anyhow::anyhow!(words)));
        }
        MemberAction::Replace { node, patience } => (cluster.replace_member(&node).await, patience),
        MemberAction::Remove { nodes, patience } => {
            (cluster.remove_members(&nodes).await, patience)
        }
    };
    let leaving = leaving.map_err(explained)?;
    if !patience.no_wait {
        wait_until_gone(&cluster, &leaving, output).await?;
    }
    let nodes = before.nodes.iter().filter(|it| leaving.contains(&it.member.id));
    let left = Left {
        addresses: nodes.map(|it| it.member.address.clone()).collect(),
        gone: !patience.no_wait,
    };
    let map = cluster.cached_map().await?;
    let line = |address: &String| match (
        left.gone,
        map.volumes.iter().any(|it| it.exists() && it.address == *address),
    ) {
        (false, _) => {
            format!("{address} leaves. Keep it running as long as `cairn member list` shows it.\n")
        }
        (true, false) => format!(
            "The old node at {address} is no member any more. It may be switched off. Do not use its data again.\n"
        ),
        (true, true) => format!(
            "The old node at {address} is no member any more. Volumes at that address stay in use: drain them, or \
             serve them with `cairn chunk`, before it is switched off.\n"
        ),
    };
    Ok(output.show(&left, |left| left.addresses.iter().map(line).collect())?)
}

fn explained(error: Error) -> anyhow::Error {
    match error {
        Error::Unavailable(_) if !error.to_string().contains(proto::NEEDS_LEVEL) => {
            anyhow::Error::new(error).context(NO_MAJORITY)
        }
        error => error.into(),
    }
}

async fn wait_until_gone(
    cluster: &Cluster,
    leaving: &[NodeId],
    output: Output,
) -> Result<(), Error> {
    let missing = |report: &MembersReport| {
        report.nodes.iter().any(|it| leaving.contains(&it.member.id)).then(|| progress(report))
    };
    waiting::poll(Duration::MAX, output, async || cluster.members().await, missing).await.map(drop)
}

/// Words for a cluster that does not have so many sound voters at rest.
fn lacking(report: &MembersReport, voters: usize) -> Option<String> {
    let (ready, all) = (report.ready(), report.nodes.iter().filter(|it| it.votes));
    let sound = all.clone().filter(|it| ready.contains(&it.member.id)).count();
    let is_at_rest =
        report.changed == report.groups && report.nodes.iter().all(|it| !it.member.leaving);
    (!is_at_rest || sound != voters || all.count() != voters)
        .then(|| format!("{sound} voters are well, of {voters} wanted; {}", progress(report)))
}

fn progress(report: &MembersReport) -> String {
    let MembersReport { nodes, groups, changed } = report;
    let behind = nodes
        .iter()
        .filter(|it| !it.member.leaving && (it.copied < *groups || it.trouble.is_some()));
    let behind = behind.map(|it| match &it.trouble {
        Some(why) => format!("{}: {}; ", it.member.address, printable(why)),
        None => format!("{} has copied {} of {groups} groups; ", it.member.address, it.copied),
    });
    format!("{}{changed} of {groups} groups have the wanted voters", behind.collect::<String>())
}

fn list(report: &MembersReport, output: Output) -> anyhow::Result<()> {
    let views: Vec<_> = report.nodes.iter().map(|it| view(it, report.groups)).collect();
    Ok(output.list(&views, |views| {
        let mut table = Table::new(&["ADDRESS", "STATE", ">COPIED", ">LEADS", "ID", "TROUBLE"]);
        for View { id, address, state, copied, groups, leads, trouble, .. } in views {
            let (copied, trouble) = (format!("{copied}/{groups}"), printable(trouble.unwrap_or_default()));
            table.row([printable(address), (*state).to_owned(), copied, leads.to_string(), id.clone(), trouble]);
        }
        let waits = "\nA node that waits gets a vote together with a second one, or by `cairn member replace`.\n";
        table.render() + if views.iter().any(|it| it.state == "waiting") { waits } else { "" }
    })?)
}

fn view(node: &MemberReport, groups: u32) -> View<'_> {
    let MemberReport { member, votes, copied, leads, trouble } = node;
    let state = match (member.leaving, votes) {
        (true, _) => "leaving",
        (false, true) => "member",
        (false, false) if *copied < groups || trouble.is_some() => "joining",
        (false, false) => "waiting",
    };
    let (id, address, trouble) = (member.id.to_string(), &member.address, trouble.as_deref());
    View { id, address, state, votes: *votes, copied: *copied, groups, leads: *leads, trouble }
}
