//! `cairn member`.

use super::{sets, volume::latest_census};
use crate::{
    arguments::{MemberAction, MemberCommand},
    command::common::{readiness, session, waiting},
    output::{Output, Render, Table, printable, words},
};
use client::{
    Error,
    admin::{MemberReport, MembersReport, NodeId},
};
use model::{
    Administrative, ErrorKind, Goals, Liveness, SetId, SetsReport, Subject, Volume, VolumeId,
};
use operator::{ClientExt, Cluster, SetOrder};
use serde::Serialize;
use std::time::Duration;

const WAITING_HINT: &str = "\nA waiting node becomes a voter when a second node joins, or with \
 `cairn member replace OLD_HOST:PORT`.\n";

/// A node, for `--json`. Its id is a string, because it exceeds the integer range of many parsers.
#[derive(Serialize)]
struct MemberView<'a> {
    id: String,
    address: &'a str,
    /// The node's replica set, if the cluster has several.
    #[serde(skip_serializing_if = "Option::is_none")]
    set: Option<SetId>,
    state: &'static str,
    /// Whether the node is a voter.
    votes: bool,
    /// The number of Raft groups whose state the node has copied, out of `groups`.
    copied: u32,
    groups: u32,
    /// The number of Raft groups that the node leads.
    leads: u32,
    /// The node's current error, if any.
    trouble: Option<&'a str>,
}

#[derive(Serialize)]
struct RemovalView {
    addresses: Vec<String>,
    /// Whether the removal is complete, so that the nodes may be shut down.
    gone: bool,
}

pub async fn run(command: MemberCommand, output: Output) -> anyhow::Result<()> {
    let access = command.access.clone();
    match Box::pin(run_action(command, output)).await {
        Err(error) => Err(readiness::explain_outage(error, &access).await),
        done => done,
    }
}

async fn run_action(command: MemberCommand, output: Output) -> anyhow::Result<()> {
    let client = match command.action {
        MemberAction::List { wait: Some(_), .. } => {
            session::wait_for_credentials(&command.access).await;
            session::open_without_waiting(&command.access)?
        }
        _ => session::open(&command.access, output).await?,
    };
    let cluster = client.cluster();
    if let MemberAction::List { voters: Some(voters), wait } = command.action {
        let wait = wait.map(|span| span.0).unwrap_or_default();
        return list_voters(&cluster, voters, wait, output).await;
    }
    let initial_report = cluster.members().await?;
    let (leaving, wait_args) = match command.action {
        MemberAction::List { .. } => {
            return list(&initial_report, &cluster.sets_if_several().await?, output);
        }
        MemberAction::Replace { node, wait_args } => {
            (cluster.replace_member(&node).await, wait_args)
        }
        MemberAction::Drain(args) => return sets::drain(&cluster, args, output).await,
        MemberAction::Move(args) => return sets::move_partitions(&cluster, args, output).await,
        MemberAction::Remove { set: Some(set), wait_args, .. } => {
            (remove_set(&cluster, SetId(set)).await, wait_args)
        }
        MemberAction::Remove { nodes, set: None, wait_args } => {
            let (_, goals) = client.map_and_goals().await?;
            check_goals(&goals, &initial_report.nodes, &nodes)?;
            for set in cluster.sets_if_several().await?.sets {
                check_goals(&goals, &set.nodes, &nodes)?;
            }
            (cluster.remove_members(&nodes).await, wait_args)
        }
    };
    let leaving = leaving?;
    if !wait_args.no_wait {
        wait_until_removed(&cluster, &leaving, output).await?;
    }
    let nodes = initial_report.nodes.iter().filter(|node| leaving.contains(&node.id));
    let removal = RemovalView {
        addresses: nodes.map(|node| node.address.clone()).collect(),
        gone: !wait_args.no_wait,
    };
    let map = cluster.map().await?;
    let has_volumes = map.volumes.iter().any(|volume| removal.addresses.contains(&volume.address));
    let survey = if removal.gone && has_volumes { latest_census(&client).await } else { None };
    let is_empty = |id| survey.as_ref().is_some_and(|survey| survey.load(id).chunks == 0);
    let line = |address: &String| {
        if !removal.gone {
            return format!(
                "{address} is leaving. Keep it running as long as `cairn member list` shows \
                 it.\n"
            );
        }
        // If a new member has taken over the address, the volumes that are up there belong to the new machine.
        let is_address_reused = map.nodes.iter().any(|node| node.address == *address);
        let is_on_old_machine = |volume: &&Volume| {
            volume.address == *address && !(is_address_reused && volume.liveness == Liveness::Up)
        };
        let volumes: Vec<_> = map.volumes.iter().filter(is_on_old_machine).collect();
        let advice = removal_advice(&volumes, is_address_reused, is_empty);
        format!("The old node at {address} is no longer a member. {advice}\n")
    };
    Ok(output.show(&removal, |removal| removal.addresses.iter().map(line).collect())?)
}

/// Lists the nodes once there are this many healthy voters, or else fails after `wait`.
async fn list_voters(
    cluster: &Cluster,
    voters: usize,
    wait: Duration,
    output: Output,
) -> anyhow::Result<()> {
    let request = async || {
        let report = cluster.members().await?;
        let unmet = unmet_requirement(&report, voters, join_advice(cluster, &report, voters).await);
        Ok((report, unmet))
    };
    let (report, unmet) = waiting::poll(wait, output, request, |(_, unmet)| unmet.clone()).await?;
    list(&report, &cluster.sets_if_several().await?, output)?;
    unmet.map_or(Ok(()), |message| Err(anyhow::anyhow!(message)))
}

/// Removes a replica set, and returns its nodes.
async fn remove_set(cluster: &Cluster, id: SetId) -> Result<Vec<NodeId>, Error> {
    let report = cluster.sets().await?;
    let Some(set) = sets::find(&report, id) else {
        let message = format!("replica set {id} does not exist; see `cairn member list`");
        return Err(model::Error::not_found(Subject::Node, message).into());
    };
    cluster.change_sets(SetOrder::Remove(id)).await?;
    Ok(set.nodes.iter().map(|node| node.id).collect())
}

/// Rejects the removal of voters that a redundancy goal needs.
fn check_goals(
    goals: &Goals,
    nodes: &[MemberReport],
    names: &[String],
) -> Result<(), model::Error> {
    let voters = nodes.iter().filter(|node| node.votes);
    let (leaving, staying): (Vec<_>, Vec<_>) = voters.partition(|member| {
        names.contains(&member.address) || names.contains(&member.id.to_string())
    });
    let strongest = goals.goals.iter().max_by_key(|goal| goal.failures.hosts);
    let Some(goal) = strongest.filter(|goal| goal.failures.hosts > 0) else { return Ok(()) };
    let (policy, needed) = (&goal.policy, goal.failures.voters());
    if leaving.is_empty() || staying.len() >= needed {
        return Ok(());
    }
    let message = format!(
        "the redundancy goal of {policy} needs {needed} members: use `cairn member replace OLD_HOST:PORT`, or first \
         lower --host-failures with `cairn redundancy set --policy {policy}`"
    );
    Err(model::Error::new(ErrorKind::Conflict, Subject::Node, message))
}

/// The next steps for a former member that has these volumes.
fn removal_advice(
    volumes: &[&Volume],
    is_address_reused: bool,
    is_empty: impl Fn(VolumeId) -> bool,
) -> String {
    let (mut in_use, mut drained, mut dead) = (Vec::new(), Vec::new(), Vec::new());
    for volume in volumes {
        let list = match (volume.administrative, volume.liveness) {
            (Administrative::Out, _) => continue,
            (Administrative::Draining, _) if is_empty(volume.id) => &mut drained,
            (_, Liveness::Down) => &mut dead,
            (_, Liveness::Up) => &mut in_use,
        };
        list.push(volume.id.to_string());
    }
    let mut advice = match in_use.join(" ").as_str() {
        "" if is_address_reused => {
            "Keep its successor at that address running. Do not use the old node's data again."
                .to_owned()
        }
        "" => "You can shut it down. Do not use its data again.".to_owned(),
        ids => format!(
            "Volumes at that address are still in use: before you shut it down, drain them \
             (`cairn volume drain {ids}`). Their server goes on without its metadata node."
        ),
    };
    if !drained.is_empty() {
        let ids = drained.join(" ");
        advice += &format!(" Remove its empty volumes with `cairn volume remove {ids}`.");
    }
    if !dead.is_empty() {
        let ids = dead.join(" ");
        advice += &format!(" If its down volumes are lost, run `cairn volume rebuild {ids}`.");
    }
    advice
}

async fn wait_until_removed(
    cluster: &Cluster,
    leaving: &[NodeId],
    output: Output,
) -> Result<(), Error> {
    let pending_reason = |report: &MembersReport| {
        report.nodes.iter().any(|node| leaving.contains(&node.id)).then(|| progress(report))
    };
    waiting::poll(Duration::MAX, output, async || cluster.members().await, pending_reason)
        .await
        .map(drop)
}

/// How the cluster gets the nodes that it lacks for this many voters.
async fn join_advice(cluster: &Cluster, report: &MembersReport, voters: usize) -> &'static str {
    let needs_another_set = voters > model::MAX_VOTERS && report.nodes.len() < voters;
    if needs_another_set
        && let Ok(Some(recovery)) = cluster.recovery().await
        && recovery.finished.is_none()
    {
        return "finish the recovery, so that further sets can join; see `cairn recovery show`";
    }
    "join and start the others"
}

/// Returns `None` if the membership is stable and has exactly `voters` voters, all healthy. Otherwise describes the
/// current state.
fn unmet_requirement(report: &MembersReport, voters: usize, join_advice: &str) -> Option<String> {
    let (ready, voting_nodes) = (report.ready(), report.nodes.iter().filter(|node| node.votes));
    let healthy = voting_nodes.clone().filter(|node| ready.contains(&node.id)).count();
    let is_stable =
        report.changed == report.groups && report.nodes.iter().all(|node| !node.leaving);
    (!is_stable || healthy != voters || voting_nodes.count() != voters).then(|| {
        let expected = words::format_count(voters as u64, "voting node");
        let state = if report.nodes.len() < voters {
            let joined = words::format_count(report.nodes.len() as u64, "node");
            format!("the cluster has only {joined}: {join_advice}")
        } else {
            progress(report)
        };
        format!("{expected} expected, {healthy} ready; {state}")
    })
}

fn progress(report: &MembersReport) -> String {
    let MembersReport { nodes, groups, changed } = report;
    let lagging_nodes = nodes
        .iter()
        .filter(|node| !node.leaving && (node.copied < *groups || node.trouble.is_some()));
    let lagging_nodes = lagging_nodes.map(|node| match &node.trouble {
        Some(error) => format!("{}: {}; ", node.address, printable(error)),
        None => {
            let left = words::format_count((groups - node.copied).into(), "group");
            format!("{} has {left} left to copy; ", node.address)
        }
    });
    let step = if changed < groups {
        format!("the voters are up to date in {changed} of {groups} Raft groups")
    } else if nodes.iter().any(|node| node.leaving) {
        "the voters are up to date, but a node that is leaving is still on the member list"
            .to_owned()
    } else {
        "no change of voters is in progress".to_owned()
    };
    format!("{}{step}", lagging_nodes.collect::<String>())
}

fn list(report: &MembersReport, sets: &SetsReport, output: Output) -> anyhow::Result<()> {
    let mut views: Vec<_> =
        report.nodes.iter().map(|node| view(node, report.groups, sets)).collect();
    views.sort_by_key(|view| view.set);
    let has_sets = !sets.sets.is_empty();
    Ok(output.list(&views, |views| {
        let columns = ["SET", "ADDRESS", "STATE", ">COPIED", ">LEADS", "ID", "ERROR"];
        let first_column = usize::from(!has_sets);
        let mut table = Table::new(&columns[first_column..]);
        for view in views {
            let cells = [
                view.set.map(|set| set.to_string()).unwrap_or_default(),
                printable(view.address),
                view.state.to_owned(),
                format!("{}/{}", view.copied, view.groups),
                view.leads.to_string(),
                view.id.clone(),
                printable(view.trouble.unwrap_or_default()),
            ];
            table.row(cells.into_iter().skip(first_column));
        }
        if has_sets {
            return format!("{}\n{}", table.render(), sets::render(sets));
        }
        let is_waiting = views.iter().any(|view| view.state == "waiting");
        table.render() + if is_waiting { WAITING_HINT } else { "" }
    })?)
}

fn view<'a>(node: &'a MemberReport, groups: u32, sets: &SetsReport) -> MemberView<'a> {
    let MemberReport { id, address, leaving, votes, copied, leads, trouble } = node;
    let state = match (leaving, votes) {
        (true, _) => "leaving",
        (false, true) => "member",
        (false, false) if *copied < groups || trouble.is_some() => "joining",
        (false, false) => "waiting",
    };
    let set = sets.sets.iter().find(|set| set.nodes.iter().any(|other| other.id == *id));
    // The report on all members counts the groups of the other sets as copied.
    let foreign_groups = set.map_or(0, |set| groups.saturating_sub(set.groups));
    MemberView {
        id: id.to_string(),
        address,
        set: set.map(|set| set.set),
        state,
        votes: *votes,
        copied: copied.saturating_sub(foreign_groups),
        groups: groups - foreign_groups,
        leads: *leads,
        trouble: trouble.as_deref(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_drains_only_working_volumes_with_chunks() {
        let volume = |id, administrative, liveness| Volume {
            id: VolumeId(id),
            identity: String::new(),
            address: String::new(),
            location: "h.d".parse().unwrap(),
            capacity: 1,
            free: 1,
            score: 1,
            liveness,
            administrative,
            trouble: None,
            standing: Default::default(),
            vitals: Default::default(),
        };
        let out = volume(1, Administrative::Out, Liveness::Up);
        let drained = volume(2, Administrative::Draining, Liveness::Up);
        let dead = volume(3, Administrative::In, Liveness::Down);
        let in_use = volume(4, Administrative::In, Liveness::Up);
        let advice = |volumes: &[&Volume]| removal_advice(volumes, false, |id| id == drained.id);
        let text = advice(&[&out, &drained, &dead]);
        assert!(!text.contains("drain") && text.contains("shut it down"), "{text}");
        assert!(text.contains("remove 2`") && text.contains("rebuild 3`"), "{text}");
        assert!(advice(&[&out, &drained, &dead, &in_use]).contains("drain 4`"));
        let replaced = removal_advice(&[&dead], true, |_| false);
        assert!(!replaced.contains("shut") && replaced.contains("rebuild 3`"), "{replaced}");
    }

    #[test]
    fn a_node_counts_only_the_groups_of_its_own_set() {
        let trouble = Some("it does not respond".to_owned());
        let in_set = MemberReport {
            id: NodeId(4),
            address: "node4:1".into(),
            leaving: false,
            votes: true,
            copied: 0,
            leads: 0,
            trouble,
        };
        let in_cluster = MemberReport { copied: 15, ..in_set.clone() };
        let set = model::SetReport { groups: 2, nodes: vec![in_set], ..Default::default() };
        let sets = SetsReport { sets: vec![set], ..Default::default() };
        let view = view(&in_cluster, 17, &sets);
        assert_eq!((view.copied, view.groups), (0, 2));
    }
}
