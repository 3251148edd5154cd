//! The steps that scripts share.

use client::{
    AccountName, Client, ContainerName, InContainer, ObjectName,
    admin::{Worker, WorkerChange},
};
use diagnosis::{Report, State};
use futures::future::join_all;
use model::{ChunkName, Liveness, PartitionId, VolumeId};
use operator::{
    ClientExt, Finding, Health, Verdict,
    health::{Census, Local, Watcher, collect, complete},
};
use simulation::{
    invariant::{one_report, redundancy},
    script::ScriptedCluster,
    workload::ACCOUNT,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    ops::Range,
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// Longer than the delay before an abandoned chunk is deleted, plus one retry.
const TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) const SECOND: Duration = Duration::from_secs(1);

pub(super) const HOUR: Duration = Duration::from_secs(3600);

/// The container of the numbered objects. The checker of redundancy looks only into those of the workload.
pub(super) const CONTAINER: &str = "coded";

pub(super) type Chunks = BTreeSet<(VolumeId, ChunkName)>;

/// The leading machine of each partition.
pub(super) type Leaders = BTreeMap<PartitionId, String>;

pub(super) const METADATA_NODES: [&str; 3] = ["meta-0", "meta-1", "meta-2"];

pub(super) fn names(container: &str) -> (AccountName, ContainerName) {
    (ACCOUNT.parse().unwrap(), container.parse().unwrap())
}

pub(super) fn container(client: &Client, name: &str) -> InContainer {
    let (account, container) = names(name);
    client.container(&account, &container)
}

pub(super) fn name(object: impl ToString) -> ObjectName {
    object.to_string().parse().unwrap()
}

pub(super) fn data_of(number: u64) -> String {
    format!("object {number} ").repeat(100)
}

/// Stores objects of one metachunk with the default policy, each named by its number.
pub(super) async fn put(client: &Client, numbers: Range<u64>) {
    let objects = &container(client, CONTAINER);
    let put = |number: u64| async move {
        objects.put_object(&name(number), data_of(number)).await.unwrap();
    };
    join_all(numbers.map(put)).await;
}

pub(super) async fn check_objects(client: &Client, numbers: Range<u64>) {
    let objects = &container(client, CONTAINER);
    let check = |number: u64| async move {
        let download = objects.get_object(&name(number)).await.unwrap();
        assert_eq!(download.bytes().await.unwrap(), data_of(number));
    };
    join_all(numbers.map(check)).await;
}

/// Repeats `look` until its result is the awaited one, and returns that.
pub(super) async fn wait_for<T: Debug>(
    goal: &str,
    mut look: impl AsyncFnMut() -> T,
    is_reached: impl Fn(&T) -> bool,
) -> T {
    let end = Instant::now() + TIMEOUT;
    loop {
        let seen = look().await;
        if is_reached(&seen) {
            return seen;
        }
        assert!(Instant::now() < end, "waited in vain for {goal}: {seen:?}");
        sleep(POLL_INTERVAL).await;
    }
}

pub(super) async fn wait_for_verdict(cluster: &ScriptedCluster, verdict: Verdict) -> Health {
    let has_verdict = |health: &Health| health.exact && health.verdict == verdict;
    wait_for(&format!("{verdict:?}"), async || cluster.health().await, has_verdict).await
}

/// Waits until exactly this number of volumes is down.
pub(super) async fn wait_until_down(cluster: &ScriptedCluster, count: usize) {
    let count_down = async || {
        let volumes = cluster.client.cluster().volumes().await.unwrap();
        volumes.iter().filter(|volume| volume.liveness == Liveness::Down).count()
    };
    wait_for(&format!("{count} volumes that are down"), count_down, |down: &usize| *down == count)
        .await;
    // The map shows a silence before the log has it, and repair goes by the log.
    cluster.advance(SECOND).await;
}

/// The problems that `cairn cluster status` lists.
pub(super) async fn problems(cluster: &ScriptedCluster) -> Vec<Finding> {
    cluster.client.cluster().survey().await.unwrap().problems
}

pub(super) async fn wait_until_healthy(cluster: &ScriptedCluster) {
    wait_for("a healthy cluster", async || problems(cluster).await, Vec::is_empty).await;
}

/// The report of `cairn cluster health`, once that of a node and the problems of `cairn cluster status` agree with it.
pub(super) async fn report(cluster: &ScriptedCluster) -> Report {
    let client = &cluster.client;
    let look = async || {
        let report = Report::new(&complete(client, cluster.survey().await).await, "");
        assert_eq!(one_report::check(&report), None);
        let status = collect(client, Census::Skip).await.unwrap().facts;
        let map = status.survey.map.clone();
        let local = Local { map, is_in_first_set: true, lacks_majority: false, change: 0 };
        let facts = Watcher::default().poll(client, local).await.unwrap().unwrap();
        let of_node = Report::new(&facts, "");
        (one_report::check_collectors(&report, &of_node, &status.problems()), report)
    };
    wait_for("reports that agree", look, |(difference, _)| difference.is_none()).await.1
}

/// Waits for a finding whose step has these words, does the step by hand, and waits until the cluster is healthy.
pub(super) async fn follow(
    cluster: &ScriptedCluster,
    kind: &str,
    words: &str,
    by_hand: impl AsyncFnOnce(),
) {
    let steps = async || report(cluster).await.steps();
    wait_for(&format!("{kind} with the step {words:?}"), steps, |steps| {
        let of_kind = steps.iter().filter(|step| step.kind.name() == kind);
        of_kind.flat_map(|step| &step.step).any(|step| step.contains(words))
    })
    .await;
    by_hand().await;
    let state = async || {
        let report = report(cluster).await;
        (report.state, report.steps())
    };
    wait_for("a healthy cluster", state, |(state, _)| *state == State::Healthy).await;
}

/// Waits until all objects are whole, and the volumes that are up hold exactly the chunks that the metadata references
/// and the census counts.
pub(super) async fn wait_until_repaired(cluster: &ScriptedCluster) {
    wait_for("the end of all repairs", async || unfinished_repair(cluster).await, Option::is_none)
        .await;
}

async fn unfinished_repair(cluster: &ScriptedCluster) -> Option<String> {
    let survey = cluster.survey().await;
    let health = survey.health();
    if !health.exact || !matches!(health.verdict, Verdict::Whole { .. }) {
        return Some(format!("health is {:?}: {:?}", health.verdict, health.findings));
    }
    let (files, referenced) = (cluster.observer.files(), cluster.observer.referenced_chunks());
    for volume in survey.map.volumes.iter().filter(|volume| volume.liveness == Liveness::Up) {
        let (id, counted) = (volume.id, survey.load(volume.id).chunks);
        let (files, referenced) = (chunks_on(id, &files), chunks_on(id, &referenced));
        if files != referenced || files.len() as u64 != counted {
            return Some(format!("{files:?} exist, {referenced:?} are used, {counted} counted"));
        }
    }
    redundancy::check(&cluster.machines, &cluster.observer)
}

pub(super) fn chunks_on(volume: VolumeId, chunks: &[(VolumeId, ChunkName)]) -> Chunks {
    chunks.iter().copied().filter(|chunk| chunk.0 == volume).collect()
}

pub(super) async fn repairs_queued(cluster: &ScriptedCluster) -> u64 {
    let survey = cluster.client.cluster().survey().await.unwrap();
    let replicas = survey.nodes.iter().flat_map(|node| &node.replicas);
    replicas.filter(|replica| replica.state == "leader").map(|replica| replica.repairs_queued).sum()
}

pub(super) async fn leaders(cluster: &ScriptedCluster) -> Leaders {
    let mut leaders = Leaders::new();
    for report in cluster.client.cluster().status().await.unwrap() {
        let (machine, _) = report.node.address.split_once(':').unwrap();
        for replica in report.status.iter().flat_map(|status| &status.replicas) {
            if replica.state == "leader" {
                leaders.insert(replica.partition, machine.to_owned());
            }
        }
    }
    leaders
}

/// The leader of the only data partition.
pub(super) async fn data_leader(cluster: &ScriptedCluster) -> String {
    leaders(cluster).await.remove(&PartitionId(1)).expect("the partition has a leader")
}

pub(super) async fn set_worker(cluster: &ScriptedCluster, worker: Worker, change: WorkerChange) {
    cluster.client.cluster().set_worker(worker, change).await.unwrap();
}

pub(super) fn pause_for(time: Duration) -> WorkerChange {
    WorkerChange { pause_seconds: Some(time.as_secs()), ..WorkerChange::default() }
}

pub(super) fn limit_to(rate: Option<u64>) -> WorkerChange {
    WorkerChange { rate: Some(rate), ..WorkerChange::default() }
}

pub(super) fn repair_one_at_a_time(config: &mut meta::Config) {
    config.repairs_at_once = 1;
    config.adapts_repairs = false;
}

pub(super) fn keep_one_copy(config: &mut meta::Config) {
    config.default_policy = "SINGLE".parse().unwrap();
}
