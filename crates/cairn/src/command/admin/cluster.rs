//! `cairn cluster`.

use super::{clock, compression, health, min_parity};
use crate::{
    arguments::{ClusterAction, ClusterCommand},
    command::common::{jobs::JobTotals, readiness, session, waiting},
    failure::Exit,
    output::{Output, Render, Table, printable, time, words},
};
use client::{Client, admin::NodeId};
use diagnosis::{
    Finding, Kind, Leaders, State, WaitingStatus, daemon_findings, leaders,
    outage::{BELOW_FLOOR_ADVICE, SetOutage},
    problem_lines, problem_text,
};
use model::{Administrative, ClusterMap, ErrorKind, Liveness, PartitionId, Subject};
use operator::{
    ClientExt, Cluster, Levels, NodeReport, ReplicaStatus,
    health::{Census, Collected, collect},
};
use serde::Serialize;
use std::time::{Duration, Instant};

/// The polling interval while waiting for a cluster.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The timeout for fetching the jobs: the status matters most when the cluster is unhealthy.
const JOBS_TIMEOUT: Duration = Duration::from_secs(3);

/// How long an upgrade waits for the daemons, unless `--timeout` is given.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(600);

/// The output of `cairn cluster status`.
#[derive(Debug, Serialize)]
struct StatusOutput {
    cluster: String,
    /// Whether there are no problems.
    healthy: bool,
    /// The problems, a sentence each, for people.
    problems: Vec<String>,
    /// The problems in the text output, which has one line for a host that is down.
    #[serde(skip)]
    problem_lines: Vec<String>,
    /// The kind of each problem, for programs.
    problem_kinds: Vec<&'static str>,
    /// The hosts with a slow link or a slow metadata disk, a sentence each.
    slow_hosts: Vec<String>,
    /// The processes that still run, although their metadata nodes are no longer members, a sentence each.
    former_members: Vec<String>,
    epoch: u64,
    /// The feature levels; null while a metadata node does not respond or is older than the others.
    levels: Option<Levels>,
    default_policy: String,
    nodes: Vec<NodeView>,
    partitions: Vec<PartitionView>,
    volumes: VolumeCounts,
    /// The total size in bytes of all volumes that are not out.
    capacity: u64,
    free: u64,
    deletions_queued: u64,
    repairs_queued: u64,
    repairs: RepairTotals,
    /// The small objects that are not packed yet, in partitions that have a leader.
    waiting: WaitingStatus,
    /// Lifecycle and notification totals; null if the leader of the cluster partition does not report them.
    jobs: Option<JobTotals>,
}

/// The feature levels before and after an upgrade.
#[derive(Debug, Serialize)]
struct UpgradeResult {
    from: u32,
    to: u32,
}

/// Repair statistics of the partitions' leaders since their election.
#[derive(Debug, Default, Serialize)]
struct RepairTotals {
    repaired: u64,
    failed: u64,
    bytes: u64,
    bytes_per_second: u64,
    /// Metachunks under repair.
    active: u64,
    /// Metachunks that wait for a retry or for a volume.
    postponed: u64,
    /// Metachunks without a target: every available volume already holds one of their chunks.
    without_target: u64,
    /// Metachunks of which too few chunks are left.
    unreadable: u64,
    /// Partitions that still search for chunks on lost volumes.
    searching: usize,
}

#[derive(Debug, Serialize)]
struct NodeView {
    /// A string, because the id may exceed the integer range of JSON parsers.
    id: String,
    address: String,
    /// Null if the node does not respond.
    version: Option<String>,
    /// The number of partitions that the node leads.
    leads: usize,
    error: Option<String>,
}

#[derive(Debug, Serialize)]
struct PartitionView {
    /// 0 is the cluster partition.
    id: PartitionId,
    leader: Option<String>,
    replicas: usize,
    term: u64,
    applied: u64,
}

#[derive(Debug, Default, Serialize)]
struct VolumeCounts {
    up: usize,
    down: usize,
    locked: usize,
    draining: usize,
    out: usize,
}

pub async fn run(command: ClusterCommand, output: Output) -> anyhow::Result<Exit> {
    let access = command.access.clone();
    match Box::pin(run_action(command, output)).await {
        Err(error) => Err(readiness::explain_outage(error, &access).await),
        exit => exit,
    }
}

/// `--policies-bind all`, which asks for the only behaviour.
async fn confirm_policies_bind(
    client: &client::Client,
    is_plan: bool,
    output: Output,
) -> anyhow::Result<()> {
    if !is_plan {
        client.cluster().set_policies_bind(model::PoliciesBind::All).await?;
    }
    let json = serde_json::json!({"policies_bind": "all", "changed": false, "buckets": []});
    Ok(output
        .show(&json, |_| "bucket policies and public access blocks bind every API".to_owned())?)
}

async fn run_action(command: ClusterCommand, output: Output) -> anyhow::Result<Exit> {
    let (check, wait) = match command.action {
        ClusterAction::Status { check, wait } => (check, wait),
        ClusterAction::Health(args) => return health::run(&command.access, &args, output).await,
        ClusterAction::Set(args) => {
            let client = session::open(&command.access, output).await?;
            if args.policies_bind.is_some() {
                confirm_policies_bind(&client, args.plan, output).await?;
            }
            if let Some(parity) = args.min_parity {
                min_parity::run(&client, parity, args.plan, output).await?;
            }
            if let Some(on) = args.compression {
                compression::run(&client, on, args.plan, output).await?;
            }
            if args.confirm_clock {
                clock::confirm(&client, args.plan, output).await?;
            }
            return Ok(Exit::Ok);
        }
        ClusterAction::Lost => {
            let client = session::open(&command.access, output).await?;
            health::lost(&client, output).await?;
            return Ok(Exit::Ok);
        }
        ClusterAction::ForgetGateway { gateway } => {
            let client = session::open(&command.access, output).await?;
            client.cluster().forget_gateway(&gateway).await?;
            let json = serde_json::json!({"gateway": gateway});
            output.show(&json, |_| {
                format!("gateway {} is forgotten, until it reports again", printable(&gateway))
            })?;
            return Ok(Exit::Ok);
        }
        ClusterAction::Upgrade { without: skipped_nodes } => {
            let client = session::open(&command.access, output).await?;
            let skipped_nodes: Vec<_> = skipped_nodes.into_iter().map(NodeId).collect();
            let timeout = command.access.timeout.map_or(UPGRADE_TIMEOUT, |timeout| timeout.0);
            upgrade(&client.cluster(), &skipped_nodes, timeout, output).await?;
            return Ok(Exit::Ok);
        }
    };
    let client = match wait {
        Some(_) => {
            session::wait_for_credentials(&command.access).await;
            session::open_without_waiting(&command.access)?
        }
        None => session::open(&command.access, output).await?,
    };
    let timeout = wait.map(|w| w.0).unwrap_or_default();
    let (started, must_be_healthy) = (Instant::now(), check || wait.is_some());
    // Computing the health verdict probes the volumes, which may mark some down. If the status is fetched only once,
    // compute the verdict first, so that verdict and status show the same volumes as down.
    let options = &session::options(&command.access);
    let mut verdict = None;
    if !output.json && !must_be_healthy {
        verdict = Some(health::quick_verdict(&client, options).await);
    }
    let mut status = loop {
        let mut status = fetch_status(&client, options).await;
        // A machine that has just crashed is still marked up, so probe the volumes before trusting a healthy status.
        if must_be_healthy && status.as_ref().is_ok_and(|s| s.healthy) {
            status = async {
                client.cluster().probe_volumes().await?;
                fetch_status(&client, options).await
            }
            .await;
        }
        let healthy = status.as_ref().is_ok_and(|s| s.healthy);
        let is_permanent_error =
            status.as_ref().is_err_and(|e| !matches!(e, client::Error::Unavailable(_)));
        if healthy || is_permanent_error || started.elapsed() >= timeout {
            break status?;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    if status.partitions.first().is_some_and(|directory| directory.leader.is_some()) {
        status.jobs =
            JobTotals::fetch_for_cluster(&client.until(Instant::now() + JOBS_TIMEOUT)).await.ok();
    }
    if !output.json && verdict.is_none() {
        verdict = Some(health::quick_verdict(&client, options).await);
    }
    let (verdict, state) = verdict.unwrap_or_default();
    output.show(&status, |it| format!("{verdict}\n\n{}", it.text(state)))?;
    Ok(if must_be_healthy && !status.healthy { Exit::Failure } else { Exit::Ok })
}

/// Raises the level, and returns it. A conflict names a daemon that holds the upgrade back. `first_levels` gets the
/// levels before the first attempt, because an attempt can succeed without a response.
async fn try_upgrade(
    cluster: &Cluster,
    skipped_nodes: &[NodeId],
    first_levels: &mut Option<Levels>,
) -> Result<u32, client::Error> {
    let levels = cluster.levels(skipped_nodes).await?;
    first_levels.get_or_insert(levels);
    if is_too_old(levels) {
        let reason = format!(
            "the cluster's feature level is too low for a rolling upgrade to this release: \
             {BELOW_FLOOR_ADVICE}"
        );
        return Err(model::Error::new(ErrorKind::Conflict, Subject::Node, reason).into());
    }
    if levels.known < model::level::HIGHEST {
        let reason =
            "all metadata nodes run an older release: install this one there and restart them";
        return Err(model::Error::new(ErrorKind::Conflict, Subject::Node, reason).into());
    }
    if levels.current < levels.known {
        cluster.raise(levels.known).await?;
    }
    Ok(levels.known)
}

/// Whether only an older release can raise this cluster. Waiting does not help then.
fn is_too_old(levels: Levels) -> bool {
    levels.current < model::level::FLOOR && levels.known < model::level::HIGHEST
}

async fn upgrade(
    cluster: &Cluster,
    skipped_nodes: &[NodeId],
    timeout: Duration,
    output: Output,
) -> anyhow::Result<()> {
    let mut first_levels = None;
    let attempt = async || match try_upgrade(cluster, skipped_nodes, &mut first_levels).await {
        Err(error) if first_levels.is_some_and(is_too_old) => Err(error),
        Err(obstacle @ client::Error::Conflict(_)) => Ok(Err(obstacle)),
        outcome => outcome.map(Ok),
    };
    let obstacle =
        |outcome: &Result<u32, client::Error>| outcome.as_ref().err().map(ToString::to_string);
    let to = waiting::poll(timeout, output, attempt, obstacle).await??;
    let from = first_levels.map_or(to, |levels| levels.current);
    if from < model::level::TLS_ONLY {
        output.note(
            "note: callers without TLS are refused from now on. If others could read the cluster's \
             traffic before, change the passwords and secret keys, and rotate the cluster secret",
        );
    }
    output.show(&UpgradeResult { from, to }, |upgraded| match upgraded {
        UpgradeResult { from, to } if from == to => {
            format!("the cluster is at level {to} already\n")
        }
        UpgradeResult { to, .. } => format!("the cluster is at level {to}\n"),
    })?;
    Ok(())
}

/// `options` complete the commands in the text output.
async fn fetch_status(client: &Client, options: &str) -> Result<StatusOutput, client::Error> {
    Ok(StatusOutput::new(&collect(client, Census::Skip).await?, options))
}

impl StatusOutput {
    fn new(Collected { facts, nodes: reports, .. }: &Collected, options: &str) -> Self {
        let (map, problems) = (&*facts.survey.map, facts.problems());
        let outages = SetOutage::all(&problems);
        let of_daemons = daemon_findings(map, &facts.survey.nodes);
        let texts_of = |kinds: &[Kind]| {
            let findings = of_daemons.iter().filter(|finding| kinds.contains(&finding.kind()));
            findings.map(problem_text).collect()
        };
        let mut leaders = leaders(&facts.survey.nodes);
        // A Raft leader keeps its role when it loses its majority.
        leaders.retain(|id, _| outages.iter().all(|outage| !outage.partitions.contains(id)));
        let mut volumes = VolumeCounts::default();
        let model::Capacity { total: capacity, free } = model::Capacity::of(&map.volumes);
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
            match volume.liveness {
                Liveness::Up => volumes.up += 1,
                Liveness::Down => volumes.down += 1,
            }
        }
        let queued =
            |count: fn(&ReplicaStatus) -> u64| leaders.values().map(|(_, r)| count(r)).sum();
        Self {
            cluster: map.cluster.to_string(),
            healthy: problems.is_empty(),
            problem_kinds: problems.iter().map(Finding::name).collect(),
            problem_lines: problem_lines(map, &problems, options),
            problems: problems.iter().map(problem_text).collect(),
            slow_hosts: texts_of(&[Kind::HostSlow, Kind::SyncsSlow]),
            former_members: texts_of(&[Kind::FormerMember]),
            epoch: map.epoch,
            levels: Levels::of(reports, &[]).ok(),
            default_policy: map.default_policy.to_string(),
            nodes: reports.iter().map(|report| node_view(report, &leaders)).collect(),
            volumes,
            capacity,
            free,
            deletions_queued: queued(|r| r.deletions_queued),
            repairs_queued: queued(|r| r.repairs_queued),
            repairs: RepairTotals::of(&leaders),
            waiting: WaitingStatus::sum(leaders.values().map(|(_, replica)| *replica)),
            jobs: None,
            partitions: partition_views(map, &leaders),
        }
    }

    /// `state` is that of the whole report, if it could be made.
    fn text(&self, state: Option<State>) -> String {
        let health = match (self.healthy, state) {
            (false, Some(State::Critical)) => "CRITICAL: see the problems below".to_owned(),
            (false, _) => "DEGRADED: see the problems below".to_owned(),
            (true, _) if !self.slow_hosts.is_empty() => {
                "working, but slow: see the slow hosts below".to_owned()
            }
            (true, None) => "unknown: see `cairn cluster health`".to_owned(),
            (true, Some(State::Healthy)) => "healthy".to_owned(),
            (true, Some(state)) => format!("{}: see `cairn cluster health`", state.text()),
        };
        let VolumeCounts { up, down, locked, draining, out } = self.volumes;
        let mut text = format!(
            "cluster     {}\nhealth      {health}\npolicy      {} (the default)\nvolumes     {up} up, {down} down\
             {}{}{}\nspace       {} free of {} ({})\nqueues      {}, {}\nrepaired    {}\n",
            self.cluster,
            self.default_policy,
            optional_count(locked, "locked"),
            optional_count(draining, "draining"),
            optional_count(out, "out"),
            words::format_bytes(self.free),
            words::format_bytes(self.capacity),
            words::format_percent(self.free, self.capacity),
            words::format_count(self.deletions_queued, "deletion"),
            words::format_count(self.repairs_queued, "repair"),
            self.repairs.text(),
        );
        text.push_str(&format!("packing     {}\n", packing_text(&self.waiting)));
        let with_leader = self.partitions.iter().filter(|p| p.leader.is_some()).count();
        text.push_str(&format!(
            "partitions  {with_leader} of {} have a leader\n",
            self.partitions.len()
        ));
        text.extend(self.jobs.as_ref().map(JobTotals::text));
        if let Some(Levels { current, known: supported }) = self.levels
            && current < supported
        {
            let current = crate::output::level_number(current);
            text.push_str(&format!(
                "upgrade     all metadata nodes support level {supported}, and the cluster is at \
                 {current}: run `cairn cluster upgrade`\n"
            ));
        }
        for problem in &self.problem_lines {
            text.push_str(&format!("problem     {problem}\n"));
        }
        for host in &self.slow_hosts {
            text.push_str(&format!("slow        {host}\n"));
        }
        for member in &self.former_members {
            text.push_str(&format!("note        {member}\n"));
        }
        text.push('\n');
        let mut table = Table::new(&["METADATA NODE", "ADDRESS", "VERSION", ">PARTITIONS LED"]);
        for node in &self.nodes {
            let version = node.version.clone().unwrap_or_else(|| "no response".to_owned());
            let leads = node.leads.to_string();
            table.row([node.id.clone(), node.address.clone(), version, leads]);
        }
        text.push_str(&table.render());
        text
    }
}

impl RepairTotals {
    fn of(leaders: &Leaders<'_>) -> Self {
        let mut totals = Self::default();
        for (_, replica) in leaders.values() {
            let searching = replica.searches.iter().any(|search| !search.done);
            totals.searching += usize::from(searching);
            let Some(repairs) = &replica.repairs else { continue };
            totals.repaired += repairs.repaired;
            totals.failed += repairs.failed;
            totals.bytes += repairs.bytes;
            totals.bytes_per_second += repairs.bytes_per_second;
            totals.active += repairs.active;
            totals.postponed += repairs.postponed;
            totals.without_target += repairs.without_target;
            totals.unreadable += repairs.unreadable;
        }
        totals
    }

    fn text(&self) -> String {
        format!(
            "{} ({}, {}/s), {}; {} running, {} postponed",
            words::format_count(self.repaired, "chunk"),
            words::format_bytes(self.bytes),
            words::format_bytes(self.bytes_per_second),
            words::format_count(self.failed, "failed attempt"),
            self.active,
            self.postponed,
        )
    }
}

fn packing_text(waiting: &WaitingStatus) -> String {
    if waiting.contents == 0 {
        return "no small objects are waiting".to_owned();
    }
    let error = waiting.trouble.as_ref().map(|reason| format!("; the last pack failed: {reason}"));
    format!(
        "{} waiting ({}), the oldest for {}{}",
        words::format_count(waiting.contents, "small object"),
        words::format_bytes(waiting.bytes),
        time::format_duration(waiting.oldest_seconds),
        error.unwrap_or_default(),
    )
}

fn optional_count(count: usize, state: &str) -> String {
    if count == 0 { String::new() } else { format!(", {count} {state}") }
}

/// Every partition with its leader.
fn partition_views(map: &ClusterMap, leaders: &Leaders<'_>) -> Vec<PartitionView> {
    let directory = (PartitionId::DIRECTORY, map.nodes.len());
    let data_partitions = map.partitions.iter().map(|p| (p.id, p.members.len()));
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
    [directory].into_iter().chain(data_partitions).map(view).collect()
}

fn node_view(report: &NodeReport, leaders: &Leaders<'_>) -> NodeView {
    NodeView {
        id: report.node.id.to_string(),
        address: report.node.address.clone(),
        version: report.status.as_ref().ok().map(|s| s.version.clone()),
        leads: leaders.values().filter(|(node, _)| *node == report.node.id).count(),
        error: report.status.as_ref().err().map(ToString::to_string),
    }
}
