//! The actions of `cairn member` on replica sets.

use crate::{
    arguments::{PartitionMoveArgs, SetDrainArgs},
    command::common::waiting,
    config::TimeSpan,
    output::{Output, Render, Table, printable, words},
};
use diagnosis::outage::SetOutage;
use model::{MoveReport, MoveSettings, MoveStage, PartitionId, SetId, SetReport, SetsReport};
use operator::{Cluster, SetOrder};
use serde::Serialize;

/// The sets and the moves between them, for `--json`.
#[derive(Serialize)]
struct SetsView<'a> {
    sets: Vec<SetView<'a>>,
    moves: &'a [MoveReport],
    settings: MoveSettings,
}

#[derive(Serialize)]
struct SetView<'a> {
    set: SetId,
    state: &'static str,
    /// The addresses of the nodes.
    nodes: Vec<&'a str>,
    partitions: &'a [PartitionId],
    bytes: u64,
    free: Option<u64>,
}

pub async fn drain(cluster: &Cluster, args: SetDrainArgs, output: Output) -> anyhow::Result<()> {
    let set = SetId(args.set);
    if args.cancel {
        return show(&cluster.change_sets(SetOrder::Keep(set)).await?, output);
    }
    if args.plan {
        show(&cluster.plan_sets(SetOrder::Drain(set)).await?, output)?;
        output.note("this is a plan: nothing was changed");
        return Ok(());
    }
    let mut report = cluster.change_sets(SetOrder::Drain(set)).await?;
    if let Some(wait) = args.wait {
        let is_over = |report: &SetsReport| {
            is_empty(report, set) || find(report, set).is_some_and(|set| !set.draining)
        };
        report = wait_until(cluster, wait, output, is_over).await?;
        anyhow::ensure!(is_empty(&report, set), "the drain of set {set} was cancelled");
    }
    show(&report, output)?;
    output.note(&match is_empty(&report, set) {
        true => format!("set {set} is empty: remove it with `cairn member remove --set {set}`"),
        false => "keep the set's nodes running; `cairn member list` shows the progress".to_owned(),
    });
    Ok(())
}

pub async fn move_partitions(
    cluster: &Cluster,
    args: PartitionMoveArgs,
    output: Output,
) -> anyhow::Result<()> {
    if let Some(rate) = args.rate {
        cluster.change_sets(SetOrder::Rate(rate.0)).await?;
    }
    if args.pause || args.resume {
        cluster.change_sets(SetOrder::Paused(args.pause)).await?;
    }
    if let (Some(partition), Some(set)) = (args.partition, args.set) {
        return move_one(cluster, PartitionId(partition), SetId(set), args.wait, output).await;
    }
    let report = match args.wait {
        Some(wait) => wait_until(cluster, wait, output, is_settled).await?,
        None => cluster.sets().await?,
    };
    show(&report, output)
}

async fn move_one(
    cluster: &Cluster,
    partition: PartitionId,
    to: SetId,
    wait: Option<TimeSpan>,
    output: Output,
) -> anyhow::Result<()> {
    let mut report = cluster.change_sets(SetOrder::Move { partition, to }).await?;
    if let Some(wait) = wait {
        let is_over =
            |report: &SetsReport| running(report).all(|moving| moving.partition != partition);
        report = wait_until(cluster, wait, output, is_over).await?;
        anyhow::ensure!(
            find(&report, to).is_some_and(|set| set.partitions.contains(&partition)),
            "partition {partition} is not in set {to}: the move was cancelled, or the balance has \
             undone it; see `cairn member list`"
        );
    }
    show(&report, output)?;
    if !report.settings.paused {
        output.note("the balance may undo this move; `cairn member move --pause` prevents that");
    }
    Ok(())
}

async fn wait_until(
    cluster: &Cluster,
    wait: TimeSpan,
    output: Output,
    is_over: impl Fn(&SetsReport) -> bool,
) -> anyhow::Result<SetsReport> {
    let pending_reason = |report: &SetsReport| (!is_over(report)).then(|| remaining_work(report));
    let report =
        waiting::poll(wait.0, output, async || cluster.sets().await, pending_reason).await?;
    anyhow::ensure!(
        is_over(&report),
        "timed out waiting; the work continues in the background: {}",
        remaining_work(&report)
    );
    Ok(report)
}

pub fn find(report: &SetsReport, id: SetId) -> Option<&SetReport> {
    report.sets.iter().find(|set| set.set == id)
}

fn running(report: &SetsReport) -> impl Iterator<Item = &MoveReport> {
    report.moves.iter().filter(|moving| moving.stage.is_some())
}

fn is_empty(report: &SetsReport, id: SetId) -> bool {
    find(report, id).is_none_or(|set| set.partitions.is_empty())
        && running(report).all(|moving| moving.from != id && moving.to != id)
}

/// Whether no move is to come. The plan can be incomplete while a node is silent.
fn is_settled(report: &SetsReport) -> bool {
    let is_final = |set: &SetReport| {
        let is_forming = set.nodes.iter().all(|node| !node.votes);
        let has_trouble = set.nodes.iter().any(|node| node.votes && node.trouble.is_some());
        let is_draining = set.draining && !set.partitions.is_empty();
        !(is_forming || has_trouble || is_draining)
    };
    report.moves.is_empty() && report.sets.iter().all(is_final)
}

fn remaining_work(report: &SetsReport) -> String {
    if let Some(set) = report.sets.iter().find(|set| lacks_majority(set)) {
        return majority_advice(report, set);
    }
    let Some(next) = running(report).next().or(report.moves.first()) else {
        return format!("{}; see `cairn member list`", obstacle(report));
    };
    let count = words::format_count(report.moves.len() as u64, "move");
    format!("{count} left; partition {} to set {}: {}", next.partition, next.to, progress(next))
}

/// Why the sets are not settled although no move is planned.
fn obstacle(report: &SetsReport) -> String {
    for set in &report.sets {
        for node in &set.nodes {
            if let Some(trouble) = &node.trouble {
                return printable(&format!("{} of set {}: {trouble}", node.address, set.set));
            }
        }
        if set.nodes.iter().all(|node| !node.votes) {
            return format!("set {} has fewer than three nodes that are ready", set.set);
        }
    }
    "no set has room".to_owned()
}

fn progress(moving: &MoveReport) -> String {
    let stage = match moving.stage {
        None => "planned".to_owned(),
        Some(MoveStage::Copy) => format!("{} copied", words::format_bytes(moving.copied)),
        Some(MoveStage::Switch) => "switching voters".to_owned(),
        Some(MoveStage::Cancel) => "cancelling".to_owned(),
    };
    match &moving.waits_for {
        Some(reason) => format!("{stage}; waiting: {}", printable(reason)),
        None => stage,
    }
}

fn lacks_majority(set: &SetReport) -> bool {
    let voters = set.nodes.iter().filter(|node| node.votes);
    let working = voters.clone().filter(|node| node.trouble.is_none()).count();
    // Without a majority in set 0, there is no report.
    set.set != SetId::FIRST && !set.partitions.is_empty() && 2 * working <= voters.count()
}

fn majority_advice(report: &SetsReport, set: &SetReport) -> String {
    let nodes = report.sets.iter().flat_map(|set| &set.nodes);
    let is_member = |id| set.nodes.iter().any(|node| node.id == id);
    printable(&format!(
        "set {} has no majority: {}",
        set.set,
        SetOutage::steps_for(nodes, is_member)
    ))
}

fn state(set: &SetReport) -> &'static str {
    if set.nodes.iter().all(|node| node.leaving) {
        "leaving"
    } else if set.nodes.iter().all(|node| !node.votes) {
        "forming"
    } else if lacks_majority(set) {
        "unavailable"
    } else if set.draining {
        "draining"
    } else {
        "active"
    }
}

fn show(report: &SetsReport, output: Output) -> anyhow::Result<()> {
    let sets = report.sets.iter().map(|set| SetView {
        set: set.set,
        state: state(set),
        nodes: set.nodes.iter().map(|node| node.address.as_str()).collect(),
        partitions: &set.partitions,
        bytes: set.bytes,
        free: set.free,
    });
    let view = SetsView { sets: sets.collect(), moves: &report.moves, settings: report.settings };
    Ok(output.show(&view, |_| render(report))?)
}

/// The tables of the sets and the moves.
pub fn render(report: &SetsReport) -> String {
    let mut sets = Table::new(&["SET", "STATE", ">NODES", ">METADATA", ">FREE", "PARTITIONS"]);
    for set in &report.sets {
        sets.row([
            set.set.to_string(),
            state(set).to_owned(),
            set.nodes.len().to_string(),
            if lacks_majority(set) { "unknown".to_owned() } else { words::format_bytes(set.bytes) },
            set.free.map_or_else(|| "unknown".to_owned(), words::format_bytes),
            Vec::from_iter(set.partitions.iter().map(ToString::to_string)).join(" "),
        ]);
    }
    let mut sections = vec![sets.render()];
    for set in report.sets.iter().filter(|set| lacks_majority(set)) {
        sections.push(format!("Replica {}.\n", majority_advice(report, set)));
    }
    if !report.moves.is_empty() {
        let mut moves = Table::new(&["PARTITION", "FROM", "TO", ">SIZE", "PROGRESS"]);
        for moving in &report.moves {
            moves.row([
                moving.partition.to_string(),
                moving.from.to_string(),
                moving.to.to_string(),
                words::format_bytes(moving.bytes),
                progress(moving),
            ]);
        }
        sections.push(moves.render());
    }
    let rate = words::format_bytes(report.settings.bytes_per_second);
    let balance = if report.settings.paused { "paused" } else { "automatic" };
    sections.push(format!("The balance is {balance}. A node sends copies at up to {rate}/s.\n"));
    sections.join("\n")
}
