//! Scripts of faults and waits, in which the product's timers run in simulated time.

use client::{
    AccountName, Client, ContainerLock, ContainerName, Error, Health, InContainer, Lock, LockMode,
    ObjectName, Problem, ProblemKind, Retention, Verdict, Versioning, Worker, WorkerChange,
};
use futures::future::{join, join_all};
use model::{BlobId, ChunkName, Liveness, Method, PartitionId, Policy, VolumeId};
use simulation::{
    invariant::redundancy,
    observer::Observer,
    script::{ScriptedCluster, Setup},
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

const SECOND: Duration = Duration::from_secs(1);

const HOUR: Duration = Duration::from_secs(3600);

/// The container of the numbered objects. The checker of redundancy looks only into those of the workload.
const CONTAINER: &str = "coded";

type Chunks = BTreeSet<(VolumeId, ChunkName)>;

/// The leading machine of each partition.
type Leaders = BTreeMap<PartitionId, String>;

fn names(container: &str) -> (AccountName, ContainerName) {
    (ACCOUNT.parse().unwrap(), container.parse().unwrap())
}

fn container(client: &Client, name: &str) -> InContainer {
    let (account, container) = names(name);
    client.container(&account, &container)
}

fn name(object: impl ToString) -> ObjectName {
    object.to_string().parse().unwrap()
}

fn data_of(number: u64) -> String {
    format!("object {number} ").repeat(100)
}

/// Stores objects of one metachunk with the default policy, each named by its number.
async fn put(client: &Client, numbers: Range<u64>) {
    let objects = &container(client, CONTAINER);
    let put = |number: u64| async move {
        objects.put_object(&name(number), data_of(number)).await.unwrap();
    };
    join_all(numbers.map(put)).await;
}

async fn check_objects(client: &Client, numbers: Range<u64>) {
    let objects = &container(client, CONTAINER);
    let check = |number: u64| async move {
        let download = objects.get_object(&name(number)).await.unwrap();
        assert_eq!(download.bytes().await.unwrap(), data_of(number));
    };
    join_all(numbers.map(check)).await;
}

/// Repeats `look` until its result is the awaited one, and returns that.
async fn wait_for<T: Debug>(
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

async fn wait_for_verdict(cluster: &ScriptedCluster, verdict: Verdict) -> Health {
    let has_verdict = |health: &Health| health.exact && health.verdict == verdict;
    wait_for(&format!("{verdict:?}"), async || cluster.health().await, has_verdict).await
}

/// Waits until exactly this number of volumes is down.
async fn wait_until_down(cluster: &ScriptedCluster, count: usize) {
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
async fn problems(cluster: &ScriptedCluster) -> Vec<Problem> {
    cluster.client.cluster().survey().await.unwrap().problems
}

async fn wait_until_healthy(cluster: &ScriptedCluster) {
    wait_for("a healthy cluster", async || problems(cluster).await, Vec::is_empty).await;
}

/// Waits until all objects are whole, and the volumes that are up hold exactly the chunks that the metadata references
/// and the census counts.
async fn wait_until_repaired(cluster: &ScriptedCluster) {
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

fn chunks_on(volume: VolumeId, chunks: &[(VolumeId, ChunkName)]) -> Chunks {
    chunks.iter().copied().filter(|chunk| chunk.0 == volume).collect()
}

async fn repairs_queued(cluster: &ScriptedCluster) -> u64 {
    let survey = cluster.client.cluster().survey().await.unwrap();
    let replicas = survey.nodes.iter().flat_map(|node| &node.replicas);
    replicas.filter(|replica| replica.state == "leader").map(|replica| replica.repairs_queued).sum()
}

async fn leaders(cluster: &ScriptedCluster) -> Leaders {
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
async fn data_leader(cluster: &ScriptedCluster) -> String {
    leaders(cluster).await.remove(&PartitionId(1)).expect("the partition has a leader")
}

async fn set_worker(cluster: &ScriptedCluster, worker: Worker, change: WorkerChange) {
    cluster.client.cluster().set_worker(worker, change).await.unwrap();
}

fn pause_for(time: Duration) -> WorkerChange {
    WorkerChange { pause_seconds: Some(time.as_secs()), ..WorkerChange::default() }
}

fn limit_to(rate: Option<u64>) -> WorkerChange {
    WorkerChange { rate: Some(rate), ..WorkerChange::default() }
}

fn repair_one_at_a_time(config: &mut meta::Config) {
    config.repairs_at_once = 1;
    config.adapts_repairs = false;
}

fn keep_one_copy(config: &mut meta::Config) {
    config.default_policy = "SINGLE".parse().unwrap();
}

#[test]
fn metachunks_with_the_lowest_tolerance_are_repaired_first() {
    const OBJECTS: u64 = 10;
    fn configure(config: &mut meta::Config) {
        repair_one_at_a_time(config);
        let policy = Policy::new("COPIES4", Method::Copies { copies: 4 }).unwrap();
        config.default_policy = policy.name.clone();
        config.policies.push(policy);
        config.volume_grace = Duration::ZERO;
    }
    // The first host gets two or three of the four copies.
    Setup { metas: 1, volumes: &[6, 4], configure }.play(|cluster| async move {
        put(&cluster.client, 0..OBJECTS).await;
        set_worker(&cluster, Worker::Repair, pause_for(HOUR)).await;
        cluster.stop("chunk-0").await;
        wait_until_down(&cluster, 6).await;
        let health = wait_for_verdict(&cluster, Verdict::Reduced { survives: 0 }).await;
        assert!(health.policies[0].now.metachunks < OBJECTS, "{health:?}");

        let before = Chunks::from_iter(cluster.observer.referenced_chunks());
        set_worker(&cluster, Worker::Repair, pause_for(Duration::ZERO)).await;
        check_objects(&cluster.client, 0..OBJECTS).await;
        put(&cluster.client, OBJECTS..OBJECTS + 2).await;
        wait_until_repaired(&cluster).await;
        check_objects(&cluster.client, 0..OBJECTS + 2).await;

        // The write id of a rebuilt chunk contains the time at which its repair began.
        let mut times: BTreeMap<BlobId, Vec<u64>> =
            before.iter().map(|(_, chunk)| (chunk.blob, Vec::new())).collect();
        let after = Chunks::from_iter(cluster.observer.referenced_chunks());
        for (_, chunk) in after.difference(&before) {
            if let Some(times) = times.get_mut(&chunk.blob) {
                times.push(chunk.write.millis());
            }
        }
        // The time of each repair, and the metachunk's tolerance just before it.
        let mut repairs: Vec<(u64, usize)> = Vec::new();
        for mut times in times.into_values() {
            times.sort_unstable();
            let tolerances = 3 - times.len()..3;
            repairs.extend(times.into_iter().zip(tolerances));
        }
        repairs.sort_unstable();
        let mut tolerances: Vec<usize> = repairs.iter().map(|repair| repair.1).collect();
        tolerances.dedup();
        assert_eq!(tolerances, [0, 1, 2], "{repairs:?}");
    });
}

#[test]
fn rate_limit_does_not_delay_metachunks_with_zero_tolerance() {
    const OBJECTS: u64 = 6;
    let setup = Setup { metas: 1, volumes: &[1, 1, 2, 2], configure: repair_one_at_a_time };
    setup.play(|cluster| async move {
        // Without the two spare volumes, each object has a chunk on every host.
        let spares = ["chunk-2", "chunk-3"].map(|node| cluster.volumes_of(node)[0]);
        let admin = cluster.client.cluster();
        for volume in spares {
            admin.lock_volume(volume).await.unwrap();
        }
        put(&cluster.client, 0..OBJECTS).await;
        for volume in spares {
            admin.unlock_volume(volume).await.unwrap();
        }
        set_worker(&cluster, Worker::Repair, limit_to(Some(1))).await;

        cluster.stop("chunk-0").await;
        // Each spare volume takes one chunk before it has to wait.
        let is_limited = |queued: &u64| *queued == OBJECTS - 2;
        wait_for("waiting repairs", async || repairs_queued(&cluster).await, is_limited).await;
        cluster.stop("chunk-1").await;
        wait_until_down(&cluster, 2).await;
        wait_for_verdict(&cluster, Verdict::Reduced { survives: 1 }).await;
    });
}

#[test]
fn new_leader_restarts_the_census_and_a_paused_host_is_not_repaired() {
    const OBJECTS: u64 = 4;
    fn configure(config: &mut meta::Config) {
        config.default_policy = "THREECOPIES".parse().unwrap();
    }
    // No host gets all copies, so each object has one on the first.
    Setup { metas: 3, volumes: &[1, 3], configure }.play(|cluster| async move {
        put(&cluster.client, 0..OBJECTS).await;
        let (admin, volume) = (cluster.client.cluster(), cluster.volumes_of("chunk-0")[0]);
        let too_long = admin.pause_volume(volume, 48 * HOUR).await;
        assert!(matches!(too_long, Err(Error::Invalid(_))), "{too_long:?}");
        admin.pause_volume(volume, HOUR).await.unwrap();
        cluster.stop("chunk-0").await;
        wait_until_down(&cluster, 1).await;

        // At this rate, the census takes a second for each chunk.
        set_worker(&cluster, Worker::Census, WorkerChange { run: true, ..limit_to(Some(1)) }).await;
        cluster.advance(2 * SECOND).await;
        let leader = data_leader(&cluster).await;
        cluster.stop(&leader).await;
        set_worker(&cluster, Worker::Census, limit_to(None)).await;
        check_objects(&cluster.client, 0..OBJECTS).await;
        // Another node leads now. Each survey would wait for one that is off.
        cluster.start(&leader).await;
        // The new leader counts the volume's grace period from its election.
        cluster.advance(3 * SECOND).await;

        let health = wait_for_verdict(&cluster, Verdict::Reduced { survives: 1 }).await;
        assert_eq!(health.policies[0].metachunks, OBJECTS);
        assert!(health.findings.iter().any(|it| it.kind() == "host_paused"), "{health:?}");
        assert_eq!(repairs_queued(&cluster).await, 0);
        let pass = WorkerChange { run: true, ..WorkerChange::default() };
        set_worker(&cluster, Worker::Comparison, pass).await;
        let skipped = async || admin.survey().await.unwrap().worker(Worker::Comparison).volumes;
        wait_for("a skipped volume", skipped, |ids: &Vec<VolumeId>| *ids == [volume]).await;

        admin.pause_volume(volume, Duration::ZERO).await.unwrap();
        wait_until_repaired(&cluster).await;
    });
}

/// A condition that holds once another chunk of a volume has been replaced.
fn next_repair_of(volume: VolumeId, observer: Observer) -> impl Fn() -> bool {
    let left = move || chunks_on(volume, &observer.referenced_chunks()).len();
    let before = left();
    assert!(before > 0, "volume {volume} has nothing to rebuild");
    move || left() < before
}

#[test]
fn rebuild_continues_after_crashes_of_any_daemon() {
    const OBJECTS: u64 = 8;
    fn configure(config: &mut meta::Config) {
        repair_one_at_a_time(config);
        // Only the operator starts the rebuild.
        config.volume_grace = HOUR;
    }
    Setup { metas: 3, volumes: &[2, 2, 1], configure }.play(|cluster| async move {
        put(&cluster.client, 0..OBJECTS).await;
        let volume = cluster.volumes_of("chunk-2")[0];
        cluster.lose(volume).await;
        wait_until_down(&cluster, 1).await;
        let leader = data_leader(&cluster).await;
        cluster.client.cluster().rebuild_volume(volume, false).await.unwrap();

        cluster.stop_when(&leader, next_repair_of(volume, cluster.observer.clone())).await;
        cluster.stop("chunk-1").await;
        cluster.start(&leader).await;
        cluster.start("chunk-1").await;

        let daemons = ["meta-0", "meta-1", "meta-2", "chunk-0", "chunk-1"];
        let crashes = daemons
            .map(|node| cluster.stop_when(node, next_repair_of(volume, cluster.observer.clone())));
        join_all(crashes).await;
        join_all(daemons.map(|node| cluster.start(node))).await;

        wait_until_healthy(&cluster).await;
        wait_until_repaired(&cluster).await;
        check_objects(&cluster.new_client(), 0..OBJECTS).await;
    });
}

#[test]
fn repair_pauses_while_many_volumes_are_down() {
    const OBJECTS: u64 = 2;
    const GRACE: Duration = Duration::from_secs(3);
    fn configure(config: &mut meta::Config) {
        // Long enough for both failures to be noticed. A single failed machine would be treated as lost.
        config.volume_grace = GRACE;
    }
    // The first host has a spare volume for each object.
    Setup { metas: 1, volumes: &[3, 1, 1], configure }.play(|cluster| async move {
        put(&cluster.client, 0..OBJECTS).await;
        let before = Chunks::from_iter(cluster.observer.files());
        let failing = ["chunk-1", "chunk-2"];
        join_all(failing.map(|node| cluster.stop(node))).await;
        let is_pause = |problem: &Problem| {
            problem.kind == ProblemKind::RepairsPaused && problem.text.contains("2 of 5 volumes")
        };
        let has_pause = |problems: &Vec<Problem>| problems.iter().any(is_pause);
        wait_for("the pause", async || problems(&cluster).await, has_pause).await;
        cluster.advance(2 * GRACE).await;
        assert_eq!(Chunks::from_iter(cluster.observer.files()), before);

        // The machine that returns first would end the pause, and the chunks of the other would be rebuilt.
        set_worker(&cluster, Worker::Repair, pause_for(HOUR)).await;
        join_all(failing.map(|node| cluster.start(node))).await;
        wait_until_down(&cluster, 0).await;
        set_worker(&cluster, Worker::Repair, pause_for(Duration::ZERO)).await;
        wait_until_healthy(&cluster).await;
        wait_until_repaired(&cluster).await;
        assert_eq!(Chunks::from_iter(cluster.observer.files()), before);
        check_objects(&cluster.new_client(), 0..OBJECTS).await;
    });
}

#[test]
fn all_daemons_crash_before_a_moved_chunk_is_committed() {
    Setup { metas: 1, volumes: &[1, 1], configure: keep_one_copy }.play(|cluster| async move {
        let [source, target] = ["chunk-0", "chunk-1"].map(|node| cluster.volumes_of(node)[0]);
        let admin = cluster.client.cluster();
        admin.lock_volume(target).await.unwrap();
        put(&cluster.client, 0..1).await;
        admin.unlock_volume(target).await.unwrap();
        admin.drain_volumes(&[source]).await.unwrap();

        let daemons = ["meta-0", "chunk-0", "chunk-1"];
        let crashes = daemons.map(|node| {
            let observer = cluster.observer.clone();
            cluster.stop_when(node, move || !chunks_on(target, &observer.files()).is_empty())
        });
        join_all(crashes).await;
        let referenced = cluster.observer.referenced_chunks();
        assert_eq!(chunks_on(source, &referenced).len(), 1, "the move is committed already");
        join_all(daemons.map(|node| cluster.start(node))).await;

        let volumes_with_files =
            async || Vec::from_iter(cluster.observer.files().into_iter().map(|file| file.0));
        let is_moved = |volumes: &Vec<VolumeId>| *volumes == [target];
        wait_for("a single file, on the target", volumes_with_files, is_moved).await;
        wait_until_repaired(&cluster).await;
        check_objects(&cluster.new_client(), 0..1).await;
    });
}

/// The name of each version in a container, and whether it is a delete marker.
async fn versions(container: &InContainer) -> Vec<(String, bool)> {
    let page = container.list_objects().versions(true).await.unwrap();
    let entries = page.items.into_iter().filter_map(|item| item.entry());
    entries.map(|entry| (entry.name.to_string(), entry.marker)).collect()
}

async fn put_expiring(container: &InContainer, object: &str, delete_at: Option<u64>) {
    let put = container.put_object(&name(object), "bytes");
    delete_at.into_iter().fold(put, |put, at| put.delete_at(at)).await.unwrap();
}

async fn expiry_and_type(container: &InContainer, object: &str) -> (Option<u64>, String) {
    let entry = container.show_object(&name(object)).await.unwrap().entry;
    (entry.delete_at, entry.mime_type)
}

#[test]
fn objects_expire_on_time_across_a_leader_change() {
    Setup { metas: 3, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let client = &cluster.client;
        let [plain, versioned, frozen] =
            ["plain", "versioned", "frozen"].map(|it| container(client, it));
        let ((account, plain_name), (_, frozen_name)) = (names("plain"), names("frozen"));
        versioned.create_container().versioning(Versioning::Unlimited).await.unwrap();
        let (soon, late) = (cluster.now() + 8, cluster.now() + 100_000);
        join_all([
            put_expiring(&plain, "put off", Some(soon)),
            put_expiring(&plain, "soon", Some(soon)),
            put_expiring(&plain, "late", Some(late)),
            put_expiring(&plain, "never", None),
            put_expiring(&plain, "brought forward", Some(late)),
            put_expiring(&versioned, "o", None),
            put_expiring(&frozen, "o", Some(soon)),
        ])
        .await;
        put_expiring(&versioned, "o", Some(soon)).await;
        client.freeze_container(&account, &frozen_name).await.unwrap();
        let update = plain.update_object(&name("put off"));
        update.delete_at(None).mime_type("text/plain").set("k", "v").await.unwrap();
        assert_eq!(expiry_and_type(&plain, "soon").await.0, Some(soon));
        assert_eq!(expiry_and_type(&plain, "put off").await, (None, "text/plain".to_owned()));
        // A link has its own expiry, independent of its source.
        for (link, delete_at) in [("link", None), ("short link", Some(soon))] {
            let link = plain.link_object(&name("soon")).to(&account, &plain_name, &name(link));
            link.delete_at(delete_at).mime_type("text/html").await.unwrap();
        }
        assert_eq!(expiry_and_type(&plain, "link").await, (None, "text/html".to_owned()));

        cluster.stop(&data_leader(&cluster).await).await;
        assert!(cluster.now() < soon, "the first leader was to expire nothing");
        let update = plain.update_object(&name("brought forward"));
        update.delete_at(Some(cluster.now())).await.unwrap();
        let unexpired = ["late", "link", "never", "put off"].map(|it| (it.to_owned(), false));
        let has_only_unexpired = |left: &Vec<(String, bool)>| *left == unexpired;
        wait_for("the expiry", async || versions(&plain).await, has_only_unexpired).await;
        assert!(cluster.now() >= soon, "objects have expired early");
        // With versioning, expiry does not expose older versions.
        let hidden = [("o".to_owned(), true), ("o".to_owned(), false)];
        let is_hidden = |left: &Vec<(String, bool)>| {
            assert_eq!(left.len(), 2, "the older version is gone, or exposed: {left:?}");
            *left == hidden
        };
        wait_for("a delete marker", async || versions(&versioned).await, is_hidden).await;
        for (container, object) in [(&plain, "soon"), (&versioned, "o")] {
            let result = container.get_object(&name(object)).await;
            assert!(matches!(result, Err(Error::NoSuchObject(_))), "{result:?}");
        }
        let counted = plain.show_container().await.unwrap();
        assert_eq!((counted.objects, counted.bytes), (4, 20));

        // Objects in a frozen container do not expire until it is thawed.
        assert_eq!(versions(&frozen).await, [("o".to_owned(), false)]);
        client.thaw_container(&account, &frozen_name).await.unwrap();
        wait_for("the expiry after the thaw", async || versions(&frozen).await, Vec::is_empty)
            .await;
    });
}

#[test]
fn three_new_nodes_share_the_leadership_of_the_partitions() {
    fn configure(config: &mut meta::Config) {
        keep_one_copy(config);
        config.partitions = 5;
    }
    Setup { metas: 3, volumes: &[1], configure }.play(|cluster| async move {
        let mut written = 0;
        let write_and_look = async || {
            put(&cluster.client, written..written + 1).await;
            written += 1;
            leaders(&cluster).await
        };
        let is_balanced = |leaders: &Leaders| {
            let led_by = |node: &String| leaders.values().filter(|other| *other == node).count();
            leaders.len() == 6 && leaders.values().all(|node| led_by(node) <= 3)
        };
        wait_for("at most 3 of 6 groups on each node", write_and_look, is_balanced).await;
        put(&cluster.client, written..written + 1).await;
        check_objects(&cluster.client, 0..written + 1).await;
    });
}

const METADATA_NODES: [&str; 3] = ["meta-0", "meta-1", "meta-2"];

/// Random seeds rarely lose the leader and an unsynced majority at the same moment.
#[test]
fn an_acknowledged_write_is_on_the_disks_of_a_majority() {
    Setup { metas: 3, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        put(&cluster.client, 0..1).await;
        let leader = data_leader(&cluster).await;
        let followers = Vec::from_iter(METADATA_NODES.into_iter().filter(|node| *node != leader));
        let delay_followers = |max_latency| {
            for machine in cluster.machines.iter().filter(|it| followers.contains(&it.name())) {
                machine.device().faults_mut().max_latency = max_latency;
            }
        };
        delay_followers(SECOND);
        put(&cluster.client, 1..2).await;
        // The work that still waits for a disk is lost.
        join_all(METADATA_NODES.map(|node| cluster.stop(node))).await;

        delay_followers(Duration::ZERO);
        join_all(followers.iter().map(|node| cluster.start(node))).await;
        check_objects(&cluster.new_client(), 0..2).await;
    });
}

/// The lowest term of the data partition's replicas.
async fn data_term(cluster: &ScriptedCluster) -> u64 {
    let survey = cluster.client.cluster().survey().await.unwrap();
    let replicas = survey.nodes.iter().flat_map(|node| &node.replicas);
    replicas.filter(|it| it.partition == PartitionId(1)).map(|it| it.term).min().unwrap()
}

/// A node that forgets its vote can elect a second leader in the same term.
#[test]
fn no_term_is_used_again_after_a_restart_of_all_nodes() {
    Setup { metas: 3, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        for number in 0..3 {
            let leader = data_leader(&cluster).await;
            cluster.stop(&leader).await;
            put(&cluster.new_client(), number..number + 1).await;
            cluster.start(&leader).await;
            wait_until_healthy(&cluster).await;
        }
        let before = data_term(&cluster).await;
        join_all(METADATA_NODES.map(|node| cluster.stop(node))).await;
        join_all(METADATA_NODES.map(|node| cluster.start(node))).await;
        check_objects(&cluster.new_client(), 0..3).await;
        wait_until_healthy(&cluster).await;
        assert!(data_term(&cluster).await >= before, "the term has fallen from {before}");
    });
}

/// Makes four calls, each with a new client that does not know yet which node hangs.
async fn run_commands(cluster: &ScriptedCluster, number: u64) {
    put(&cluster.new_client(), number..number + 1).await;
    container(&cluster.new_client(), CONTAINER).show_object(&name(number)).await.unwrap();
    container(&cluster.new_client(), &format!("new-{number}")).create_container().await.unwrap();
    cluster.new_client().cluster().volumes().await.unwrap();
}

/// Uses the objects from `first` to `first + 2`.
async fn work_while_hung(cluster: &ScriptedCluster, node: &str, first: u64) {
    cluster.hang(node).await;
    let commands = join(run_commands(cluster, first), run_commands(cluster, first + 1));
    // This client has connections, and knows the leaders.
    let writer = put(&cluster.client, first + 2..first + 3);
    join(commands, writer).await;
    cluster.resume(node).await;
    wait_until_healthy(cluster).await;
}

#[test]
fn commands_work_while_a_metadata_node_hangs() {
    fn configure(config: &mut meta::Config) {
        keep_one_copy(config);
        // The product's default, because heartbeats wait for the hung node too.
        config.volume_silence = 5 * SECOND;
    }
    Setup { metas: 3, volumes: &[1], configure }.play(|cluster| async move {
        put(&cluster.client, 0..1).await;
        let leading = Vec::from_iter(leaders(&cluster).await.into_values());
        let follows = |node: &&str| leading.iter().all(|leader| leader != node);
        let follower = METADATA_NODES.into_iter().find(follows).unwrap();
        work_while_hung(&cluster, follower, 1).await;
        work_while_hung(&cluster, &data_leader(&cluster).await, 4).await;
        check_objects(&cluster.client, 0..7).await;
    });
}

#[test]
fn a_clock_that_is_an_hour_ahead_ends_no_retention() {
    Setup { metas: 1, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let (vault, deed) = (container(&cluster.client, "vault"), name("deed"));
        vault.create_container().lock(ContainerLock::default()).await.unwrap();
        let retention = Retention { mode: LockMode::Compliance, until: cluster.now() + 30 * 60 };
        let lock = Lock { retention: Some(retention), hold: false };
        let version = vault.put_object(&deed, "signed").lock(lock).await.unwrap().version;

        cluster.stop("meta-0").await;
        cluster.advance_clocks(HOUR);
        cluster.start("meta-0").await;
        let vault = container(&cluster.new_client(), "vault");
        let error = vault.remove_object(&deed).version(version).await.unwrap_err();
        assert!(error.is_locked(), "{error}");
        assert!(error.to_string().contains("the clock may be wrong"), "{error}");

        cluster.client.cluster().confirm_clock().await.unwrap();
        vault.remove_object(&deed).version(version).await.unwrap();
    });
}
