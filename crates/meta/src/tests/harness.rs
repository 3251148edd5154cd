//! A cluster of nodes in this process, and helpers that tolerate elections and slow disks.

use super::disk::{FreeSpaceControl, NodeDisk, WriteGate};
use crate::{
    Config, FjallStores, Node, OpenStores, Seams, Services,
    consensus::partition::{Partition, RequestError, Timers},
    node::NodeState,
};
use futures::FutureExt;
use model::{AccountName, ErrorKind, PartitionId, Properties};
use parking_lot::Mutex;
use state::{Command, read};
use std::{
    path::Path,
    sync::{
        Arc, Weak,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, timeout};
use transport::{App, Keys, Secret, TcpConnector};

/// Timeout for every wait: generous enough for an overloaded machine.
pub(super) const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// The open nodes of all tests. Nodes belong to the same cluster if their data directories have the same parent.
static RUNNING: Mutex<Vec<Weak<NodeState>>> = Mutex::new(Vec::new());

pub(super) fn keys() -> Keys {
    Secret::new([7; 32]).keys()
}

pub(super) fn clock() -> u64 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_micros() as u64
}

pub(super) fn test_seams() -> Seams {
    Seams {
        disk: Arc::new(disk::OsDisk),
        connector: Arc::new(TcpConnector),
        clock: Arc::new(clock),
        random: Arc::new(|buf| rand::fill(buf)),
        stores: Arc::new(FjallStores { cache_bytes: 1 << 20 }),
    }
}

pub(super) struct NodeCluster {
    pub(super) dir: tempfile::TempDir,
    pub(super) addresses: Vec<String>,
    /// How far the clock of each node is ahead, in microseconds.
    pub(super) clock_offsets: Vec<Arc<AtomicI64>>,
    /// The free space on the disk of all nodes.
    pub(super) free: FreeSpaceControl,
    /// Gates that make the disk of each node hang.
    pub(super) gates: Vec<WriteGate>,
    /// Whether even the smallest partition takes incremental snapshots.
    pub(super) is_incremental: bool,
    pub(super) stores: Arc<dyn OpenStores>,
}

/// A running node with its gRPC server.
pub(super) struct RunningNode {
    pub(super) node: Node,
    pub(super) stop: tokio::sync::oneshot::Sender<()>,
    pub(super) serving: tokio::task::JoinHandle<()>,
    pub(super) admission_task: tokio::task::JoinHandle<()>,
}

impl RunningNode {
    pub(super) async fn close(self) {
        // A node that is waiting for admission must not keep running beside the next one in its directory.
        self.admission_task.abort();
        let _ = self.admission_task.await;
        RUNNING.lock().retain(|node| node.as_ptr() != Arc::as_ptr(&self.node.inner));
        self.node.close().await;
        self.stop.send(()).unwrap();
        self.serving.await.unwrap();
    }
}

impl std::ops::Deref for RunningNode {
    type Target = Node;
    fn deref(&self) -> &Node {
        &self.node
    }
}

impl NodeCluster {
    pub(super) fn new(nodes: usize) -> Self {
        // Bind all ports together, so that they differ, and release them before the nodes bind them. The cluster has
        // its own loopback address, so no other test takes them meanwhile.
        let [a, b, c] = std::array::from_fn(|_| rand::random_range(1..255));
        let loopback = std::net::Ipv4Addr::new(127, a, b, c);
        let listeners: Vec<_> =
            (0..nodes).map(|_| std::net::TcpListener::bind((loopback, 0)).unwrap()).collect();
        let addresses = listeners.iter().map(|l| l.local_addr().unwrap().to_string()).collect();
        let ahead = (0..nodes).map(|_| Arc::default()).collect();
        let gates = (0..nodes).map(|_| WriteGate::default()).collect();
        let (dir, free) = (tempfile::tempdir().unwrap(), FreeSpaceControl::default());
        let stores = test_seams().stores;
        Self { dir, addresses, clock_offsets: ahead, free, gates, is_incremental: false, stores }
    }

    pub(super) fn path(&self, n: usize) -> std::path::PathBuf {
        self.dir.path().join(n.to_string())
    }

    /// Returns the directory of a closed node, once it is no longer in use. A state store keeps writing files until the
    /// node's last task drops it.
    pub(super) async fn dir_once_closed(&self, n: usize) -> std::path::PathBuf {
        let lock = std::fs::File::open(self.path(n).join("state/lock")).unwrap();
        wait_for("its state store is closed", || lock.try_lock().is_ok()).await;
        self.path(n)
    }

    /// Waits until no earlier start holds a node's log. A rejected start releases it on another thread.
    pub(super) async fn wait_for_log(&self, n: usize) {
        if let Ok(lock) = std::fs::File::open(self.path(n).join("log/LOCK")) {
            wait_for("its log is closed", || lock.try_lock().is_ok()).await;
            lock.unlock().unwrap();
        }
    }

    pub(super) async fn open(&self, n: usize) -> RunningNode {
        self.open_as(n, &self.addresses[n]).await
    }

    /// Opens a node that announces another address than the one it listens at.
    pub(super) async fn open_as(&self, n: usize, announced: &str) -> RunningNode {
        let listener = tokio::net::TcpListener::bind(&self.addresses[n]).await.unwrap();
        let mut config = Config::new(self.path(n), announced.into(), "EC42".parse().unwrap());
        config.peers = self.addresses.clone();
        config.partitions = 1;
        config.scan_threads = 3;
        // No chunk server sends heartbeats.
        config.volume_silence = Duration::from_secs(3600);
        config.snapshot_log_bytes = 16 * 1024;
        if self.is_incremental {
            config.large_partition_bytes = 0;
        }
        // Below the maximum, so that a valid request can exceed it.
        config.small_bytes = 16 * 1024;
        let ahead = self.clock_offsets[n].clone();
        let clock = move || clock().saturating_add_signed(ahead.load(Ordering::Relaxed));
        let disk = NodeDisk { free: self.free.clone(), gate: self.gates[n].clone() };
        let disk = Arc::new(disk);
        let stores = self.stores.clone();
        let seams = Seams { disk, clock: Arc::new(clock), stores, ..test_seams() };
        self.wait_for_log(n).await;
        let (node, _) = Node::open(config, seams, keys()).await.unwrap();
        RUNNING.lock().push(Arc::downgrade(&node.inner));
        let routes = Services::routes(node.clone());
        let app = App::new(node.gate(), routes, None, Arc::new(|| Ok(())), None);
        let (stop, stopped) = tokio::sync::oneshot::channel();
        let shutdown = async { stopped.await.unwrap_or(()) };
        let serving = tokio::spawn(transport::serve(listener, app, shutdown, Duration::ZERO));
        // Its peers may be opened later. A test that calls `bootstrap` sees any rejection.
        let requester = node.clone();
        let admission_task = tokio::spawn(async move { drop(requester.request_admission().await) });
        RunningNode { node, stop, serving, admission_task }
    }

    pub(super) async fn start(&self) -> Vec<RunningNode> {
        let mut nodes = Vec::new();
        for n in 0..self.addresses.len() {
            nodes.push(self.open(n).await);
        }
        let bootstraps = nodes.iter().map(|n| n.node.bootstrap());
        let results = within("the nodes bootstrap", futures::future::join_all(bootstraps)).await;
        for result in results {
            result.unwrap();
        }
        nodes
    }
}

pub(super) fn data_partition(node: &Node) -> Partition {
    node.partition(PartitionId(1)).unwrap().clone()
}

pub(super) async fn leader<'a>(nodes: impl IntoIterator<Item = &'a RunningNode> + Clone) -> Node {
    let search = async {
        loop {
            if let Some(running) = nodes.clone().into_iter().find(|n| data_partition(n).is_leader())
            {
                return running.node.clone();
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    within("a node leads", search).await
}

/// Keeps each partition's leadership where it is, and returns the data partition's leader. On a busy machine,
/// followers would otherwise miss heartbeats and elect another node. Lasts until [`allow_elections`].
pub(super) async fn pinned_leader(nodes: &[RunningNode]) -> Node {
    for id in nodes[0].partitions.values().map(Partition::id) {
        let replicas: Vec<_> = nodes.iter().map(|node| node.partition(id).unwrap()).collect();
        let pinning = async {
            while !try_pin(&replicas).await {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        within("the replicas agree on a leader", pinning).await;
    }
    leader(nodes).await
}

/// Allows elections only on the leader, if all replicas follow it. Otherwise allows them everywhere.
async fn try_pin(replicas: &[&Partition]) -> bool {
    let Some(leading) = replicas.iter().position(|replica| replica.is_leader()) else {
        return false;
    };
    for (index, replica) in replicas.iter().enumerate() {
        replica.set_timers(Timers { elections: index == leading, heartbeats: true });
    }
    // Unlike the metrics, the votes include an election that has just started.
    let mut votes = Vec::new();
    for replica in replicas {
        votes.push(replica.raft().with_raft_state(|state| *state.vote_ref()).await.unwrap());
    }
    let is_pinned = replicas[leading].is_on_node(votes[leading].leader_id.node_id)
        && votes.iter().all(|vote| vote.committed && *vote == votes[leading]);
    if !is_pinned {
        replicas
            .iter()
            .for_each(|replica| replica.set_timers(Timers { elections: true, heartbeats: true }));
    }
    is_pinned
}

/// Reverts [`pinned_leader`].
pub(super) fn allow_elections(nodes: &[RunningNode]) {
    nodes.iter().for_each(|node| node.update_leadership());
}

/// Repeats a request while it fails because of an election or a slow disk.
pub(super) async fn retry<T, F>(mut request: impl FnMut() -> F) -> T
where
    F: Future<Output = Result<T, RequestError>>,
{
    let started = Instant::now();
    loop {
        let error = match request().await {
            Ok(result) => return result,
            Err(error) => error,
        };
        // `NotLeader` converts to `Indeterminate`.
        let kind = model::Error::from(error.clone()).kind;
        let is_transient = matches!(kind, ErrorKind::Unavailable | ErrorKind::Indeterminate);
        assert!(is_transient, "{error:?}");
        assert!(started.elapsed() < TEST_TIMEOUT, "not within {TEST_TIMEOUT:?}: {error:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// A linearizable view of the data partition on this node, which must lead it.
pub(super) async fn read_view(node: &Node) -> Box<dyn kvstore::Read> {
    let partition = data_partition(node);
    retry(|| partition.linearizable_view()).await
}

/// The node of `node`'s cluster that leads the data partition now; `node` itself if none does.
fn current_leader(node: &Node) -> Node {
    let running = RUNNING.lock();
    let nodes = running.iter().filter_map(Weak::upgrade).map(|inner| Node { inner });
    nodes
        .filter(|other| other.config.data_dir.parent() == node.config.data_dir.parent())
        .filter(|other| data_partition(other).is_leader())
        .max_by_key(|other| data_partition(other).metrics().current_term)
        .unwrap_or_else(|| node.clone())
}

/// Creates accounts on whichever node leads, and returns once `node` has applied them. Creating an account is
/// idempotent, so a command with an unknown outcome is simply repeated.
pub(super) async fn create_accounts(node: &Node, accounts: std::ops::Range<u32>) {
    let propose = async |n: u32| -> Result<u64, RequestError> {
        let account: AccountName = format!("account-{n:05}").parse().unwrap();
        let properties = Properties::from([("filler".into(), "x".repeat(500))]);
        let command = Command::CreateAccount { account, properties };
        let leading = current_leader(node);
        let partition = data_partition(&leading);
        partition.propose(leading.now(), None, command).await?;
        let applied = *partition.watch_applied().borrow();
        Ok(applied)
    };
    let propose = &propose;
    let indexes = futures::future::join_all(accounts.map(|n| retry(move || propose(n)))).await;
    let (last, partition) = (indexes.into_iter().max(), data_partition(node));
    let applied = || partition.metrics().last_applied.map(|id| id.index);
    wait_for("the node applies the accounts", || applied() >= last).await;
}

pub(super) fn account_count(node: &Node) -> usize {
    let view = data_partition(node).local_view();
    read::list_accounts(&*view, "", 10_000).unwrap().0.len()
}

/// Waits for `work`, at most for [`TEST_TIMEOUT`].
pub(super) fn within<T>(event: &str, work: impl Future<Output = T>) -> impl Future<Output = T> {
    timeout(TEST_TIMEOUT, work).map(move |result| {
        result.unwrap_or_else(|_| panic!("not within {TEST_TIMEOUT:?}: {event}"))
    })
}

pub(super) async fn wait_for(description: &str, mut holds: impl FnMut() -> bool) {
    let waiting = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    within(description, waiting).await;
}

/// Takes a snapshot of the data partition and waits for it.
pub(super) async fn take_snapshot(node: &Node) {
    let partition = data_partition(node);
    // The metrics may not show the last acknowledged entry yet.
    let upto = Some(*partition.watch_applied().borrow());
    partition.raft().trigger().snapshot().await.unwrap();
    wait_for("a snapshot", || partition.metrics().snapshot.map(|id| id.index) >= upto).await;
}

/// Purges the log up to the older snapshot, as the maintenance worker does.
pub(super) async fn purge_log(node: &Node) {
    let partition = data_partition(node);
    let upto = partition.snapshots().purge_limit().unwrap().expect("two snapshots");
    partition.raft().trigger().purge_log(upto).await.unwrap();
    let purged = || node.wal.purged(partition.id().0).map(|(index, _)| index);
    wait_for("the log is purged", || purged() == Some(upto)).await;
}

pub(super) async fn close_all(nodes: impl IntoIterator<Item = RunningNode>) {
    for node in nodes {
        node.close().await;
    }
}

/// Copies a directory as `rsync` does, skipping files that its node removes meanwhile.
pub(super) fn copy_dir(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_dir(&entry.path(), &to);
        } else if let Err(error) = std::fs::copy(entry.path(), to) {
            assert_eq!(error.kind(), std::io::ErrorKind::NotFound, "{error}");
        }
    }
}

/// A cluster of three in which one follower is stopped while the leader continues and purges its log. Returns the
/// cluster, the running nodes, and the index of the stopped one.
pub(super) async fn with_lagging_follower() -> (NodeCluster, Vec<RunningNode>, usize) {
    let_follower_lag(NodeCluster::new(3)).await
}

/// As [`with_lagging_follower`], for a given cluster.
pub(super) async fn let_follower_lag(
    cluster: NodeCluster,
) -> (NodeCluster, Vec<RunningNode>, usize) {
    let mut nodes = cluster.start().await;
    let first = leader(&nodes).await;
    create_accounts(&first, 0..20).await;
    let lagging = nodes.iter().position(|n| n.id() != first.id()).unwrap();
    drop(first);
    nodes.remove(lagging).close().await;
    // Only this node will have snapshots, so it must stay the leader.
    let leading = pinned_leader(&nodes).await;
    for round in 1..4 {
        create_accounts(&leading, round * 100..(round + 1) * 100).await;
        take_snapshot(&leading).await;
    }
    purge_log(&leading).await;
    (cluster, nodes, lagging)
}
