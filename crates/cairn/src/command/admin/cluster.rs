//! `cairn cluster`.

use super::{health, jobs::Jobs, session};
use crate::{
    arguments::{ClusterAction, ClusterCommand},
    failure::Exit,
    output::{Output, Table, size, time},
};
use client::{Client, Cluster, Levels, LostObject, NodeId, NodeReport, ReplicaStatus};
use diagnosis::{Kind, Leaders, WaitingStatus, leaders};
use model::{Administrative, ClusterMap, ErrorKind, Liveness, PartitionId, Subject};
use serde::Serialize;
use std::time::{Duration, Instant};

/// How often a cluster that is waited for is asked.
const ASK_EVERY: Duration = Duration::from_millis(250);

/// How long the status waits for the jobs: it matters most when the cluster is in trouble.
const JOBS_PATIENCE: Duration = Duration::from_secs(3);

/// A cluster as a whole.
#[derive(Debug, Serialize)]
struct Status {
    cluster: String,
    /// Whether there are no problems.
    healthy: bool,
    /// The problems, a sentence each, for people.
    problems: Vec<String>,
    /// The kind of each problem, for machines.
    problem_kinds: Vec<Kind>,
    epoch: u64,
    /// The feature levels; null while a metadata node is silent or older than the others.
    levels: Option<Levels>,
    default_policy: String,
    nodes: Vec<NodeView>,
    partitions: Vec<PartitionView>,
    volumes: Volumes,
    /// Bytes of all volumes that are not out.
    capacity: u64,
    free: u64,
    deletions_queued: u64,
    repairs_queued: u64,
    repairs: Repairs,
    /// The small contents that wait for a pack, in partitions that have a leader.
    waiting: WaitingStatus,
    /// Null while the directory's leader does not tell them.
    jobs: Option<Jobs>,
}

/// The levels before and after an upgrade.
#[derive(Debug, Serialize)]
struct Upgraded {
    from: u32,
    to: u32,
}

/// Repairs by the partitions' leaders since they lead.
#[derive(Debug, Default, Serialize)]
struct Repairs {
    repaired: u64,
    failed: u64,
    bytes: u64,
    bytes_per_second: u64,
    /// Metachunks at work.
    active: u64,
    /// Metachunks that wait for another try, or for a volume.
    postponed: u64,
    /// Metachunks that wait for another volume: those there are have a chunk of theirs.
    without_target: u64,
    /// Metachunks of which too few chunks are left.
    unreadable: u64,
    /// Partitions that still search for chunks on lost volumes.
    searching: usize,
}

#[derive(Debug, Serialize)]
struct NodeView {
    /// As text: it may be more than what JSON's readers take for a number.
    id: String,
    address: String,
    /// Null if it does not answer.
    version: Option<String>,
    /// Partitions it leads.
    leads: usize,
    error: Option<String>,
}

#[derive(Debug, Serialize)]
struct PartitionView {
    /// 0 is the directory.
    id: PartitionId,
    leader: Option<String>,
    replicas: usize,
    term: u64,
    applied: u64,
}

#[derive(Debug, Default, Serialize)]
struct Volumes {
    up: usize,
    down: usize,
    locked: usize,
    draining: usize,
    out: usize,
}

pub async fn run(command: ClusterCommand, output: Output) -> anyhow::Result<Exit> {
    let (check, wait) = match command.action {
        ClusterAction::Status { check, wait } => (check, wait),
        ClusterAction::Health(args) => return health::run(&command.access, &args, output).await,
        ClusterAction::Lost => {
            let client = session::open(&command.access, output).await?;
            output.list(&client.cluster().lost_objects().await?, lost)?;
            return Ok(Exit::Ok);
        }
        ClusterAction::Upgrade { without } => {
            let client = session::open(&command.access, output).await?;
            let without: Vec<_> = without.into_iter().map(NodeId).collect();
            upgrade(&client.cluster(), &without, output).await?;
            return Ok(Exit::Ok);
        }
    };
    let client = match wait {
        Some(_) => session::open_unreached(&command.access)?,
        None => session::open(&command.access, output).await?,
    };
    let patience = wait.map(|w| w.0).unwrap_or_default();
    let started = Instant::now();
    let mut status = loop {
        let status = ask(&client).await;
        let healthy = status.as_ref().is_ok_and(|s| s.healthy);
        let denied = status.as_ref().is_err_and(|e| !matches!(e, client::Error::Unavailable(_)));
        if healthy || denied || started.elapsed() >= patience {
            break status?;
        }
        tokio::time::sleep(ASK_EVERY).await;
    };
    if status.partitions.first().is_some_and(|directory| directory.leader.is_some()) {
        status.jobs = Jobs::of_cluster(&client.until(Instant::now() + JOBS_PATIENCE)).await.ok();
    }
    output.show(&status, Status::text)?;
    let must_be_healthy = check || wait.is_some();
    Ok(if must_be_healthy && !status.healthy { Exit::Failure } else { Exit::Ok })
}

async fn upgrade(cluster: &Cluster, without: &[NodeId], output: Output) -> anyhow::Result<()> {
    let Levels { current, known } = cluster.levels(without).await?;
    // The first release tells no level.
    if known == 0 {
        let why =
            "all metadata nodes run an older release: install this one there and restart them";
        return Err(model::Error::new(ErrorKind::Conflict, Subject::Node, why).into());
    }
    if current < known {
        output.note(&format!(
            "raising the cluster from level {current} to {known}: metadata nodes of older releases \
             cannot serve it any more"
        ));
        cluster.raise(known).await?;
    }
    output.show(
        &Upgraded { from: current, to: known.max(current) },
        |upgraded| match upgraded {
            Upgraded { from, to } if from == to => {
                format!("the cluster is at level {to} already\n")
            }
            Upgraded { to, .. } => format!("the cluster is at level {to}\n"),
        },
    )?;
    Ok(())
}

pub fn lost(objects: &[LostObject]) -> String {
    let mut table = Table::new(&["ACCOUNT", "CONTAINER", "OBJECT", "VERSION"]);
    for LostObject { account, container, object, version } in objects {
        let names = [account.to_string(), container.to_string(), object.to_string()];
        table.row(names.into_iter().chain([version.to_string()]));
    }
    table.render()
}

async fn ask(client: &Client) -> Result<Status, client::Error> {
    let map = client.cluster().map().await?;
    Ok(Status::new(&map, &client.cluster().status().await?))
}

impl Status {
    fn new(map: &ClusterMap, reports: &[NodeReport]) -> Self {
        let found = client::problems(map, reports);
        let leaders = leaders(reports.iter().filter_map(|r| r.status.as_ref().ok()));
        let mut volumes = Volumes::default();
        let (mut capacity, mut free) = (0u64, 0u64);
        for volume in map.volumes.iter().filter(|volume| volume.exists()) {
            match volume.administrative {
                Administrative::Out => {
                    volumes.out += 1;
                    continue;
                }
                Administrative::Locked => volumes.locked += 1,
                Administrative::Draining => volumes.draining += 1,
                Administrative::In => {}
            }
            capacity = capacity.saturating_add(volume.capacity);
            free = free.saturating_add(volume.free);
            match volume.liveness {
                Liveness::Up => volumes.up += 1,
                Liveness::Down => volumes.down += 1,
            }
        }
        let queued =
            |count: fn(&ReplicaStatus) -> u64| leaders.values().map(|(_, r)| count(r)).sum();
        Self {
            cluster: map.cluster.to_string(),
            healthy: found.is_empty(),
            problem_kinds: found.iter().map(|problem| problem.kind).collect(),
            problems: found.into_iter().map(|problem| problem.text).collect(),
            epoch: map.epoch,
            levels: Levels::of(reports, &[]).ok(),
            default_policy: map.default_policy.to_string(),
            nodes: reports.iter().map(|report| node(report, &leaders)).collect(),
            volumes,
            capacity,
            free,
            deletions_queued: queued(|r| r.deletions_queued),
            repairs_queued: queued(|r| r.repairs_queued),
            repairs: Repairs::of(&leaders),
            waiting: WaitingStatus::sum(leaders.values().map(|(_, replica)| *replica)),
            jobs: None,
            partitions: partitions(map, &leaders),
        }
    }

    fn text(&self) -> String {
        let Volumes { up, down, locked, draining, out } = self.volumes;
        let mut text = format!(
            "cluster     {}\nhealth      {}\npolicy      {}\nvolumes     {up} up, {down} down\
             {}{}{}\nspace       {} free of {} ({})\nqueues      {} deletions, {} repairs\nrepaired    {}\n",
            self.cluster,
            if self.healthy { "healthy" } else { "DEGRADED" },
            self.default_policy,
            also(locked, "locked"),
            also(draining, "draining"),
            also(out, "out"),
            size::human(self.free),
            size::human(self.capacity),
            size::percent(self.free, self.capacity),
            self.deletions_queued,
            self.repairs_queued,
            self.repairs.text(),
        );
        text.push_str(&format!("packing     {}\n", packing(&self.waiting)));
        let with_leader = self.partitions.iter().filter(|p| p.leader.is_some()).count();
        text.push_str(&format!(
            "partitions  {with_leader} of {} have a leader\n",
            self.partitions.len()
        ));
        text.extend(self.jobs.as_ref().map(Jobs::text));
        if let Some(Levels { current, known }) = self.levels
            && current < known
        {
            text.push_str(&format!(
                "upgrade     all metadata nodes know level {known}, and the cluster is at \
                 {current}: run `cairn cluster upgrade`\n"
            ));
        }
        for problem in &self.problems {
            text.push_str(&format!("problem     {problem}\n"));
        }
        text.push('\n');
        let mut table = Table::new(&["NODE", "ADDRESS", "VERSION", ">LEADS"]);
        for node in &self.nodes {
            let version = node.version.clone().unwrap_or_else(|| "no answer".to_owned());
            let leads = node.leads.to_string();
            table.row([node.id.clone(), node.address.clone(), version, leads]);
        }
        text.push_str(&table.render());
        text
    }
}

impl Repairs {
    fn of(leaders: &Leaders<'_>) -> Self {
        let mut all = Self::default();
        for (_, replica) in leaders.values() {
            let searching = replica.searches.iter().any(|search| !search.done);
            all.searching += usize::from(searching);
            let Some(repairs) = &replica.repairs else { continue };
            all.repaired += repairs.repaired;
            all.failed += repairs.failed;
            all.bytes += repairs.bytes;
            all.bytes_per_second += repairs.bytes_per_second;
            all.active += repairs.active;
            all.postponed += repairs.postponed;
            all.without_target += repairs.without_target;
            all.unreadable += repairs.unreadable;
        }
        all
    }

    fn text(&self) -> String {
        format!(
            "{} chunks ({}, {}/s), {} failures; {} at work, {} postponed",
            self.repaired,
            size::human(self.bytes),
            size::human(self.bytes_per_second),
            self.failed,
            self.active,
            self.postponed,
        )
    }
}

fn packing(waiting: &WaitingStatus) -> String {
    if waiting.contents == 0 {
        return "no small content waits".to_owned();
    }
    let trouble = waiting.trouble.as_ref().map(|why| format!("; the last pack failed: {why}"));
    format!(
        "{} waiting ({}), the oldest for {}{}",
        size::count(waiting.contents, "small content"),
        size::human(waiting.bytes),
        time::span(waiting.oldest_seconds),
        trouble.unwrap_or_default(),
    )
}

fn also(count: usize, what: &str) -> String {
    if count == 0 { String::new() } else { format!(", {count} {what}") }
}

/// Every partition and who leads it.
fn partitions(map: &ClusterMap, leaders: &Leaders<'_>) -> Vec<PartitionView> {
    let directory = (PartitionId::DIRECTORY, map.nodes.len());
    let all = map.partitions.iter().map(|p| (p.id, p.members.len()));
    let view = |(id, replicas)| {
        let leader = leaders.get(&id);
        PartitionView {
            id,
            leader: leader.map(|(node, _)| node.to_string()),
            replicas,
            term: leader.map_or(0, |(_, replica)| replica.term),
            applied: leader.map_or(0, |(_, replica)| replica.applied),
        }
    };
    [directory].into_iter().chain(all).map(view).collect()
}

fn node(report: &NodeReport, leaders: &Leaders<'_>) -> NodeView {
    NodeView {
        id: report.node.id.to_string(),
        address: report.node.address.clone(),
        version: report.status.as_ref().ok().map(|s| s.version.clone()),
        leads: leaders.values().filter(|(node, _)| *node == report.node.id).count(),
        error: report.status.as_ref().err().map(ToString::to_string),
    }
}
