//! Tests that script a quiet cluster: it has no workload, and only the faults that the test orders.
//!
//! A script runs on a client's host, so it can await the client library. Machines are named `meta-0`, `chunk-0` and so
//! on.

use crate::{
    cluster::{Cluster, ClusterSize},
    faults::FaultSet,
    machine::{ClusterContext, EPOCH_SECONDS, Machine},
    observer::Observer,
    random::Rng,
    run::{Options, run},
    workload::{ClientRole, connect},
};
use client::Client;
use futures::{FutureExt, future::LocalBoxFuture};
use model::VolumeId;
use operator::{ClientExt, Health, Survey};
use std::{cell::RefCell, rc::Rc, sync::Arc, time::Duration};
use tokio::{sync::oneshot, time::sleep};

/// The seed of all scripts. It decides the latencies and the placement.
const SEED: u64 = 1;

/// How long `cairn cluster health` waits for a new census.
const CENSUS_TIMEOUT: Duration = Duration::from_secs(10);

/// Changes the settings of each metadata node.
pub type Configure = fn(&mut meta::Config);

/// The body of a test.
pub type ScriptBody = Arc<dyn Fn(ScriptedCluster) -> LocalBoxFuture<'static, ()> + Send + Sync>;

/// A script, and the settings that it needs.
#[derive(Clone)]
pub struct Scripted {
    /// Applied after the simulation's own settings.
    pub configure: Configure,
    /// Runs once the cluster is up, at the highest feature level.
    pub body: ScriptBody,
}

/// The cluster of a script. Every daemon and partition costs CPU time in each simulated second.
pub struct Setup {
    /// The number of metadata nodes.
    pub metas: usize,
    /// The number of volumes of each chunk server.
    pub volumes: &'static [u64],
    /// Without changes, there is one data partition, all objects have chunks, and the timers are short.
    pub configure: Configure,
}

impl Setup {
    /// Starts the cluster, and runs a script.
    ///
    /// # Panics
    /// The script panics or does not end, or an invariant is violated.
    pub fn play<F>(self, script: impl Fn(ScriptedCluster) -> F + Send + Sync + 'static)
    where
        F: Future<Output = ()> + 'static,
    {
        let body: ScriptBody =
            Arc::new(move |cluster: ScriptedCluster| script(cluster).boxed_local());
        let size = ClusterSize { metas: self.metas, volumes: self.volumes.to_vec(), gateways: 0 };
        let options = Options {
            scripted: Some(Scripted { configure: self.configure, body }),
            size: Some(size),
            enabled_faults: FaultSet::NONE,
            ..Options::default()
        };
        assert_eq!(run(SEED, &options).violations, []);
    }
}

type Action = Box<dyn FnOnce(&mut Cluster<'_>)>;

struct Order {
    is_due: Box<dyn Fn() -> bool>,
    action: Action,
    done: oneshot::Sender<()>,
}

/// The faults that a script waits for. Machines and links can change only between ticks, when no host runs.
#[derive(Clone, Default)]
pub(crate) struct Orders(Rc<RefCell<Vec<Order>>>);

impl Orders {
    pub(crate) fn execute_due(&self, cluster: &mut Cluster<'_>) {
        let due: Vec<_> = self.0.borrow_mut().extract_if(.., |order| (order.is_due)()).collect();
        for Order { action, done, .. } in due {
            action(cluster);
            // The script may have stopped waiting.
            let _ = done.send(());
        }
    }
}

/// A script's access to its cluster.
pub struct ScriptedCluster {
    /// An operator's client.
    pub client: Client,
    /// Knows the chunks in the metadata and on the disks, without a request.
    pub observer: Observer,
    /// All machines, whether they run or not.
    pub machines: Vec<Machine>,
    context: ClusterContext,
    rng: RefCell<Rng>,
    orders: Orders,
}

impl ScriptedCluster {
    pub(crate) fn new(cluster: &Cluster<'_>, mut rng: Rng, orders: Orders) -> Self {
        Self {
            client: new_client(&cluster.context, &mut rng),
            observer: cluster.context.observer.clone(),
            machines: cluster.machines.clone(),
            context: cluster.context.clone(),
            rng: RefCell::new(rng),
            orders,
        }
    }

    /// Another client, which like a new command has no connections and knows no leader.
    pub fn new_client(&self) -> Client {
        new_client(&self.context, &mut self.rng.borrow_mut())
    }

    /// The true time, in Unix seconds.
    pub fn now(&self) -> u64 {
        EPOCH_SECONDS + self.observer.now() / 1_000_000
    }

    /// Lets time pass. The daemons work meanwhile.
    pub async fn advance(&self, time: Duration) {
        sleep(time).await;
    }

    /// Makes all wall clocks jump ahead. Timers are not affected.
    pub fn advance_clocks(&self, time: Duration) {
        self.machines.iter().for_each(|machine| machine.clock().advance(time));
    }

    /// Runs a new census.
    ///
    /// # Panics
    /// The directory has no leader.
    pub async fn survey(&self) -> Survey {
        let survey = self.client.cluster().count(CENSUS_TIMEOUT).await;
        let survey = survey.expect("the cluster responds");
        self.observer.check_renderings(&survey);
        survey
    }

    /// The health after a new [census](Self::survey).
    pub async fn health(&self) -> Health {
        self.survey().await.health()
    }

    /// The volumes of a chunk server.
    pub fn volumes_of(&self, node: &str) -> Vec<VolumeId> {
        let machines = self.machines.iter().filter(|machine| machine.name() == node);
        let roots = machines.flat_map(Machine::volumes);
        roots.filter_map(|root| self.observer.volume_at(node, &root)).collect()
    }

    /// Kills a machine's process.
    pub async fn stop(&self, node: &str) {
        self.stop_when(node, || true).await;
    }

    /// Kills a machine's process after the first tick at whose end a condition holds. The messages of that tick have
    /// not arrived yet.
    pub async fn stop_when(&self, node: &str, is_due: impl Fn() -> bool + 'static) {
        let node = node.to_owned();
        self.order(is_due, move |cluster| _ = cluster.crash(&node, false)).await;
    }

    /// Starts a machine's process, and does not wait until it serves.
    pub async fn start(&self, node: &str) {
        let node = node.to_owned();
        self.order(|| true, move |cluster| cluster.start(&node)).await;
    }

    /// Holds back all messages from and to a machine. To the others it is a frozen process, but its own timers run.
    pub async fn hang(&self, node: &str) {
        self.hang_when(node, || true).await;
    }

    /// Begins a [hang](Self::hang) after the first tick at whose end a condition holds. The messages of that tick are
    /// held back too.
    pub async fn hang_when(&self, node: &str, is_due: impl Fn() -> bool + 'static) {
        let node = node.to_owned();
        let hold = move |cluster: &mut Cluster<'_>| {
            for other in cluster.other_hosts(&node) {
                cluster.sim.hold(node.as_str(), other.as_str());
            }
        };
        self.order(is_due, hold).await;
    }

    /// Ends a [hang](Self::hang), and delivers its messages.
    pub async fn resume(&self, node: &str) {
        let node = node.to_owned();
        let release = move |cluster: &mut Cluster<'_>| {
            for other in cluster.other_hosts(&node) {
                cluster.sim.release(node.as_str(), other.as_str());
            }
        };
        self.order(|| true, release).await;
    }

    /// Switches a volume's machine off, and replaces the volume with an empty one.
    pub async fn lose(&self, volume: VolumeId) {
        let lose = move |cluster: &mut Cluster<'_>| {
            let observer = cluster.context.observer.clone();
            for machine in cluster.chunk_servers() {
                for root in machine.volumes() {
                    if observer.volume_at(machine.name(), &root) == Some(volume) {
                        cluster.crash(machine.name(), true);
                        observer.lose_volume(machine.name(), &root);
                        machine.replace_volume(&root, &observer);
                    }
                }
            }
        };
        self.order(|| true, lose).await;
    }

    async fn order(
        &self,
        is_due: impl Fn() -> bool + 'static,
        action: impl FnOnce(&mut Cluster<'_>) + 'static,
    ) {
        let (done, executed) = oneshot::channel();
        let order = Order { is_due: Box::new(is_due), action: Box::new(action), done };
        self.orders.0.borrow_mut().push(order);
        executed.await.expect("the scenario outlives its script");
    }
}

/// Each client needs its own random numbers, or two would send the same request ids.
fn new_client(context: &ClusterContext, rng: &mut Rng) -> Client {
    connect(context, &Rng::new(rng.next()), ClientRole::Script).expect("the settings are valid")
}
