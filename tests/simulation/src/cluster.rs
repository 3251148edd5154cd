//! A simulated cluster: one turmoil host per machine.

use crate::{
    disasters::{self, DisasterPlan},
    machine::{ClusterContext, EPOCH_SECONDS, Machine},
    network::{Flakiness, RequestDropper, SimConnect, address},
    observer::Observer,
    random::Rng,
    run::Options,
    sets::SetsPlan,
    sites::{Site, link::SiteLink},
    small::{delayed_puts::DelayedPuts, settings::Settings},
};
use model::SetId;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use turmoil::Sim;

/// The simulated time of one step. No message arrives faster.
const TICK: Duration = Duration::from_millis(5);

/// The tick of the small-object scenario and the long-running scenarios.
pub const LONG_TICK: Duration = Duration::from_millis(10);

/// The tick of the health scenario, which mostly waits.
const HEALTH_TICK: Duration = Duration::from_millis(20);

/// The tick of the scenarios of re-encoding, replication, the network, replica sets, disasters and scripts, which must
/// be cheap.
const COARSE_TICK: Duration = Duration::from_millis(25);

/// The minimum latency of a message.
const MIN_LATENCY: Duration = Duration::from_millis(1);

/// The maximum latency of a message.
const MAX_LATENCY: Duration = Duration::from_millis(30);

/// Longer than any simulation: the scenario decides when to stop.
const FOREVER: Duration = Duration::from_secs(100_000);

/// A running cluster.
pub struct Cluster<'a> {
    /// The simulation.
    pub sim: Sim<'a>,
    /// The state that the machines share.
    pub context: ClusterContext,
    /// The same for the second site, in the replication scenario.
    pub second_site: Option<ClusterContext>,
    /// The machines of each site, metadata nodes first.
    pub machines: Vec<Machine>,
    /// The names of the client hosts.
    pub clients: Vec<String>,
    /// Metadata nodes that were corrupted or removed. The cluster may reject them, and then they stay off.
    pub damaged: BTreeSet<String>,
    /// The corrupted nodes that were rejected.
    pub rejected: BTreeSet<String>,
    /// Metadata nodes that are permanently off.
    retired: BTreeSet<String>,
}

/// The size of a cluster.
#[derive(Debug, Clone)]
pub struct ClusterSize {
    /// The number of metadata nodes.
    pub metas: usize,
    /// The number of volumes of each chunk server.
    pub volumes: Vec<u64>,
    /// The number of gateways.
    pub gateways: usize,
}

impl Cluster<'_> {
    /// Creates a cluster whose machines boot for the first time.
    pub fn new(
        size: &ClusterSize,
        options: &Options,
        first_level: u32,
        sets: Option<SetsPlan>,
        disaster: Option<&DisasterPlan>,
        rng: &Rng,
        observer: &Observer,
    ) -> Self {
        let (small_scenario, fast_maintenance) =
            (options.small_scenario, options.fast_maintenance());
        let tick = match options {
            Options { health: true, .. } => HEALTH_TICK,
            _ if options.reencode || options.replication || options.network => COARSE_TICK,
            _ if sets.is_some() || disaster.is_some() || options.scripted.is_some() => COARSE_TICK,
            _ if small_scenario || fast_maintenance => LONG_TICK,
            _ => TICK,
        };
        let mut sim = turmoil::Builder::new()
            .rng_seed(rng.fork("network").next())
            .epoch(std::time::UNIX_EPOCH + Duration::from_secs(EPOCH_SECONDS))
            .simulation_duration(FOREVER)
            .tick_duration(tick)
            .min_message_latency(MIN_LATENCY)
            .max_message_latency(MAX_LATENCY)
            .tcp_capacity(1024)
            .enable_random_order()
            .build();
        let mut small = Settings::new(rng.fork("small"), small_scenario);
        if options.health {
            small.small_bytes = 0;
        }
        if options.reencode {
            small.small_bytes = 1000;
            small.packer.segment_bytes += rng.fork("segments").below(3) / 2 * (64 << 10);
        }
        if options.replication || options.network {
            small = Settings::for_site(rng.fork("small"));
        }
        if let Some(plan) = &sets {
            small.small_bytes = plan.small_bytes();
            small.packer.check_interval *= 4;
            if small.small_bytes == 0 {
                // Nothing is ever packed.
                small.packer.check_interval *= 8;
                small.packer.review_every *= 8;
            }
        }
        if disaster.is_some() {
            small.small_bytes = disasters::SMALL_BYTES;
            small.packer.check_interval *= 4;
            small.packer.review_every *= 2;
        }
        let script_settings = options.scripted.as_ref().map(|scripted| scripted.configure);
        if options.scripted.is_some() {
            // Nothing is ever packed.
            small.small_bytes = 0;
            small.packer.check_interval *= 32;
            small.packer.review_every *= 8;
        }
        let mut context = ClusterContext {
            observer: observer.clone(),
            secret: [7; 32],
            link: options.replication.then(|| SiteLink::new(observer, rng.fork("link"))),
            connector: Arc::new(SimConnect::default()),
            flakiness: Flakiness::default(),
            request_dropper: RequestDropper::default(),
            small_scenario,
            reencode: options.reencode,
            network: options.network,
            sets,
            set: SetId::FIRST,
            partitions: options.partitions,
            first_level,
            short_capabilities: options.reencode
                && !options.has_faults()
                && rng.fork("capabilities").one_in(3),
            fast_maintenance,
            small,
            configure: script_settings.or(disaster.map(DisasterPlan::configure)),
            delayed_puts: DelayedPuts::default(),
            metas: Vec::new(),
            join: Vec::new(),
            gateways: Vec::new(),
            departed_nodes: Arc::default(),
            exited_machines: Arc::default(),
            clients: Arc::default(),
        };
        let mut machines = boot_site(&mut sim, Site::A, size, &mut context, rng);
        let second_site = options.replication.then(|| {
            let mut context = ClusterContext {
                observer: observer.for_second_site(),
                secret: [8; 32],
                small: Settings::for_site(rng.fork("small at the second site")),
                ..context.clone()
            };
            let size = ClusterSize { metas: 1, gateways: 1, ..size.clone() };
            machines.extend(boot_site(&mut sim, Site::B, &size, &mut context, rng));
            context
        });
        Self {
            sim,
            context,
            second_site,
            machines,
            clients: Vec::new(),
            damaged: BTreeSet::new(),
            rejected: BTreeSet::new(),
            retired: BTreeSet::new(),
        }
    }

    /// Starts a new metadata node, and returns its name. The node joins the others, or is restored from `backup`.
    pub fn add_meta(&mut self, rng: &Rng, backup: Option<&[u8]>) -> String {
        self.add_meta_to(SetId::FIRST, rng, backup)
    }

    /// Like [`Self::add_meta`], for any replica set.
    pub fn add_meta_to(&mut self, set: SetId, rng: &Rng, backup: Option<&[u8]>) -> String {
        let name = format!("meta-{}", self.metas().len() + self.retired.len());
        let machine = Machine::meta(&name, rng, &self.context.observer);
        backup.into_iter().for_each(|bytes| machine.receive_backup(bytes));
        let context = ClusterContext {
            metas: vec![address(&name)],
            join: self.context.metas.clone(),
            set,
            ..self.context.clone()
        };
        self.context.metas.push(address(&name));
        self.machines.push(machine.clone());
        host(&mut self.sim, machine, context);
        name
    }

    /// Starts a new chunk server with one volume.
    pub fn add_chunk_server(&mut self, rng: &Rng) {
        let name = format!("chunk-{}", self.chunk_servers().len());
        let machine = Machine::chunk(&name, 1, rng, &self.context.observer);
        self.machines.push(machine.clone());
        host(&mut self.sim, machine, self.context.clone());
    }

    /// Switches a metadata node off permanently.
    pub fn retire(&mut self, name: &str) {
        self.crash(name, true);
        self.context.metas.retain(|meta| *meta != address(name));
        self.retired.insert(name.to_owned());
    }

    /// Whether a machine is permanently off.
    pub fn is_retired(&self, name: &str) -> bool {
        self.retired.contains(name)
    }

    /// The total number of volumes.
    pub fn volumes(&self) -> usize {
        self.machines.iter().map(|m| m.volumes().len()).sum()
    }

    /// The simulated time since the start.
    pub fn elapsed(&self) -> Duration {
        self.sim.elapsed()
    }

    /// Advances the simulation by one tick.
    ///
    /// # Errors
    /// A client failed.
    pub fn step(&mut self) -> turmoil::Result<()> {
        for ClusterContext { observer, .. } in
            std::iter::once(&self.context).chain(&self.second_site)
        {
            observer.set_now(self.sim.elapsed().as_micros() as u64);
            observer.verify_packs();
        }
        let stepped = self.sim.step();
        self.context.observer.verify_groups();
        stepped.map(drop)
    }

    /// Looks up a machine by name.
    ///
    /// # Panics
    /// No machine has this name.
    pub fn machine(&self, name: &str) -> &Machine {
        let machine = self.machines.iter().find(|m| m.name() == name);
        machine.unwrap_or_else(|| panic!("there is no machine {name}"))
    }

    /// The metadata nodes.
    pub fn metas(&self) -> Vec<Machine> {
        let metas = self.machines.iter().filter(|machine| machine.stores().is_some());
        metas.filter(|machine| !self.retired.contains(machine.name())).cloned().collect()
    }

    /// The chunk servers.
    pub fn chunk_servers(&self) -> Vec<Machine> {
        self.machines.iter().filter(|machine| !machine.volumes().is_empty()).cloned().collect()
    }

    /// Advances all wall clocks. Timers are not affected.
    pub fn advance_clocks(&self, duration: Duration) {
        self.machines.iter().for_each(|machine| machine.clock().advance(duration));
    }

    /// All machines except the rejected and the retired ones.
    pub fn active_machines(&self) -> Vec<Machine> {
        let machines = self.machines.iter().filter(|m| !self.rejected.contains(m.name()));
        machines.filter(|m| !self.retired.contains(m.name())).cloned().collect()
    }

    /// Handles a process that exited by itself. Returns true if its machine is a corrupted node, which then stays off.
    pub fn stays_off(&mut self, name: &str) -> bool {
        let damaged = self.damaged.contains(name);
        if damaged {
            self.rejected.insert(name.to_owned());
        }
        damaged
    }

    /// The names of all hosts except this one, including clients.
    pub fn other_hosts(&self, name: &str) -> Vec<String> {
        let machines = self.machines.iter().map(|m| m.name());
        let hosts = machines.chain(self.clients.iter().map(String::as_str));
        hosts.filter(|other| *other != name).map(str::to_owned).collect()
    }

    /// Delays every message from and to a machine by `latency`, or as usual with `None`.
    pub fn set_latency(&self, name: &str, latency: Option<Duration>) {
        for other in self.other_hosts(name) {
            self.sim.set_link_latency(name, other.as_str(), latency.unwrap_or(MIN_LATENCY));
            self.sim.set_link_max_message_latency(
                name,
                other.as_str(),
                latency.unwrap_or(MAX_LATENCY),
            );
        }
    }

    /// Crashes a machine's process, or cuts its power. Returns false if it was already down.
    pub fn crash(&mut self, name: &str, loses_power: bool) -> bool {
        if !self.sim.is_host_running(name) {
            return false;
        }
        self.context.observer.note(format_args!("crash {name}, power lost: {loses_power}"));
        self.context.observer.count(if loses_power { "power cuts" } else { "process crashes" });
        // Crash the disk first, so that destructors of the dying process cannot write to it.
        self.machine(name).crash(loses_power);
        if !loses_power && self.machine(name).stores().is_some() {
            self.sim.crash(name);
            return true;
        }
        // A machine without power does not close its connections: its peers must time out. The process crash of a
        // chunk server or gateway is treated the same, because it would close its connections in hash table order,
        // which is not deterministic.
        let others = self.other_hosts(name);
        others.iter().for_each(|other| self.sim.partition(name, other.as_str()));
        self.sim.crash(name);
        others.iter().for_each(|other| self.sim.repair(name, other.as_str()));
        true
    }

    /// Starts a machine's process, or restarts it if it is running.
    pub fn start(&mut self, name: &str) {
        if !self.retired.contains(name) {
            self.crash(name, false);
            self.sim.bounce(name);
        }
    }
}

/// Starts the machines of a site, and enters their addresses in its context.
fn boot_site(
    sim: &mut Sim<'_>,
    site: Site,
    size: &ClusterSize,
    context: &mut ClusterContext,
    rng: &Rng,
) -> Vec<Machine> {
    let observer = &context.observer;
    let names = |role, count| (0..count).map(move |n| site.machine(role, n));
    let (metas, gateways) = (names("meta", size.metas), names("gateway", size.gateways));
    context.metas = metas.clone().map(|name| address(&name)).collect();
    context.gateways = gateways.clone().map(|name| address(&name)).collect();
    let mut machines: Vec<_> = metas.map(|name| Machine::meta(&name, rng, observer)).collect();
    for (name, volumes) in names("chunk", size.volumes.len()).zip(&size.volumes) {
        machines.push(Machine::chunk(&name, *volumes, rng, observer));
    }
    machines.extend(gateways.map(|name| Machine::gateway(&name, rng, observer)));
    machines.iter().for_each(|machine| host(sim, machine.clone(), context.clone()));
    machines
}

fn host(sim: &mut Sim<'_>, machine: Machine, context: ClusterContext) {
    sim.host(machine.name().to_owned(), move || {
        let (machine, context) = (machine.clone(), context.clone());
        async move {
            machine.run(context).await;
            Ok(())
        }
    });
}
