//! The life of one server, and what must hold after each of its crashes.

use super::machine::{DataDisk, META, open_node, run_process};
use crate::{
    Error, Node,
    copies::{CopySettings, FoundCopy, Lag, Start, find_copies, plan_start},
    worker::{compaction::reclaim_space, maintenance::snapshot_and_purge},
};
use disk::{
    Disk,
    testing::{DiskCopy, DiskDevice, Rng},
};
use model::{AccountName, Administrative, ErrorKind, Liveness, Properties};
use parking_lot::Mutex;
use state::{Command, CommandResponse, RegisterVolume, read};
use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

const BOOTS: u64 = 6;
const MAX_DISKS: usize = 12;

/// Returns the number of takeovers, or the violation.
pub fn run(seed: u64) -> Result<u32, String> {
    let mut life = Life::new(Rng(seed));
    for _ in 0..BOOTS {
        run_process(life.serve())?;
        life.system.lose_power();
        life.disks.lock().iter_mut().for_each(DataDisk::unplug);
        life.disks.lock().iter_mut().for_each(DataDisk::remount);
        run_process(life.check_heads())?;
        if !run_process(life.lose_disks_and_start())? {
            break;
        }
    }
    Ok(life.takeovers)
}

struct Life {
    rng: Rng,
    system: DiskDevice,
    /// An earlier state of the system disk.
    image: Option<DiskCopy>,
    disks: Arc<Mutex<Vec<DataDisk>>>,
    /// The identities of the disks that are dead, and not marked out yet.
    dead: Vec<String>,
    /// How many disks have died in all.
    replaced: usize,
    lag: Duration,
    is_incremental: bool,
    day: u64,
    /// The accounts that were created, in the order of the log.
    changes: Vec<AccountName>,
    /// How many of those the next start must have.
    required: usize,
    /// How many of those any later takeover must have.
    promised: usize,
    /// When this process acknowledged how many changes.
    acknowledged: Vec<(Instant, usize)>,
    /// With how many data disks the system disk may be lost, by the last status before the crash.
    spare_disks: Option<u32>,
    has_peers: bool,
    /// Whether the system disk has died under the running node.
    is_system_dead: bool,
    may_have_forked: bool,
    takeovers: u32,
}

impl Life {
    fn new(mut rng: Rng) -> Self {
        let count = if rng.one_in(4) { 9 + rng.below(3) } else { 1 + rng.below(8) };
        let disks = (0..count).map(|_| DataDisk::new(&mut rng)).collect();
        Self {
            system: DiskDevice::new(Rng(rng.next())),
            image: None,
            disks: Arc::new(Mutex::new(disks)),
            dead: Vec::new(),
            replaced: 0,
            lag: Duration::from_secs(rng.below(3) / 2),
            is_incremental: rng.one_in(2),
            day: 20_000,
            changes: Vec::new(),
            required: 0,
            promised: 0,
            acknowledged: Vec::new(),
            spare_disks: None,
            has_peers: false,
            is_system_dead: false,
            may_have_forked: false,
            takeovers: 0,
            rng,
        }
    }

    /// Runs the node until its crash.
    async fn serve(&mut self) -> Result<(), String> {
        // Some starts find the monthly verification due.
        self.day += 1 + self.rng.below(25);
        let opened = open_node(&self.system, self.day, self.is_incremental, &mut self.rng).await;
        let (node, mut fatal) =
            opened.map_err(|error| format!("the node does not start: {error:?}"))?;
        let disks = self.disks.clone();
        let targets = Arc::new(move || disks.lock().iter().filter_map(DataDisk::target).collect());
        let settings = CopySettings {
            lag: Lag::AtMost(self.lag),
            targets,
            server_files: &[],
            is_on_data_disk: false,
        };
        let _copies = node.start_copies(settings).unwrap();
        node.bootstrap().await.unwrap();
        while !node.partitions.values().all(|partition| partition.is_leader()) {
            sleep(Duration::from_millis(10)).await;
        }
        self.check_state(&node).await?;
        self.acknowledged = vec![(Instant::now() - self.lag, self.changes.len())];
        self.disks.lock().iter_mut().for_each(|disk| disk.was_hung = false);
        self.register_disks(&node).await;
        node.await_first_copies().await;
        for _ in 0..10 + self.rng.below(50) {
            let step = timeout(Duration::from_secs(120), self.step(&node)).await;
            step.map_err(|_| "the node is stalled")?;
        }
        if self.rng.one_in(4) {
            self.heal_disks(&node).await?;
        }
        if self.rng.one_in(12) {
            self.disks.lock().iter_mut().for_each(|disk| disk.must_have_head = false);
            let pause = node.copies.pause().await;
            self.has_peers = pause.is_ok();
            std::mem::forget(pause);
        }
        let status = node.copies.status().filter(|it| it.trouble.is_none() && it.needed > 0);
        self.spare_disks = status.and_then(|status| status.current.checked_sub(status.needed));
        if let Ok(error) = fatal.try_recv() {
            return self.move_forked_copies_away(&error);
        }
        if !self.has_peers && self.rng.one_in(4) {
            self.lose_system_disk_under_load(&node).await;
        }
        Ok(())
    }

    /// The system disk fails every read, while the node goes on taking changes.
    async fn lose_system_disk_under_load(&mut self, node: &Node) {
        // Data disks with a fault that has not shown yet may fail too, and with them the promise of a takeover.
        let has_fault = |disk: &DataDisk| {
            let faults = disk.device.faults();
            faults.full || faults.changes_left.is_some() || faults.failing_writes > 0
        };
        if self.disks.lock().iter().any(has_fault) {
            self.spare_disks = None;
        }
        self.is_system_dead = true;
        self.system.faults_mut().failing_reads = u32::MAX;
        for _ in 0..4 {
            self.change(node).await;
            sleep(Duration::from_millis(self.rng.below(800))).await;
        }
        self.system.faults_mut().failing_reads = 0;
    }

    /// All mounted disks work again. While a quorum works too, they must come to have all the copies.
    async fn heal_disks(&mut self, node: &Node) -> Result<(), String> {
        let mut working = 0;
        for disk in self.disks.lock().iter_mut() {
            // A job that began on a hung disk may take an hour.
            if disk.was_hung {
                disk.unplug();
            }
            disk.device.set_faults(Default::default());
            working += u32::from(disk.mount.is_some());
        }
        self.report_liveness(node).await;
        for _ in 0..40 {
            sleep(Duration::from_secs(3)).await;
            let Some(status) = node.copies.status() else { return Ok(()) };
            let members = working.min(8);
            let is_healed = status.current == members && status.needed == members / 2 + 1;
            if is_healed || status.trouble.is_some() {
                return Ok(());
            }
        }
        Err(format!("{working} disks work, but the copies stay at {:?}", node.copies.status()))
    }

    /// Marks the volumes up or down, as their heartbeats would.
    async fn report_liveness(&self, node: &Node) {
        let map = node.registry.logged_map().unwrap();
        for volume in &map.volumes {
            let is_up = |disk: &DataDisk| {
                disk.identity == volume.identity && disk.mount.is_some() && !disk.is_hung
            };
            let is_up = self.disks.lock().iter().any(is_up);
            let liveness = if is_up { Liveness::Up } else { Liveness::Down };
            if liveness != volume.liveness {
                let command = Command::SetLiveness { volume: volume.id, liveness };
                node.directory().propose(node.now(), None, command).await.unwrap();
            }
        }
    }

    /// A disk that was away at a takeover may have changes that were never promised. The operator gives them up.
    fn move_forked_copies_away(&mut self, error: &Error) -> Result<(), String> {
        let Error::Forked { other_side: copies, .. } = error else {
            return Err(format!("the node has stopped: {error}"));
        };
        if !self.may_have_forked {
            return Err(format!("the server refuses without a reason: {error}"));
        }
        for disk in self.disks.lock().iter_mut() {
            for copy in
                copies.iter().filter(|copy| copy.starts_with(disk.path())).collect::<Vec<_>>()
            {
                disk.device.lose(copy);
                disk.must_have_head = false;
            }
        }
        self.spare_disks = None;
        Ok(())
    }

    /// The state must be a prefix of the changes, across the partitions.
    async fn check_state(&mut self, node: &Node) -> Result<(), String> {
        let mut found = BTreeSet::new();
        for partition in node.data_partitions() {
            let view = partition.linearizable_view().await.unwrap();
            found.extend(read::list_accounts(&*view, "", 10_000).unwrap().0);
        }
        if found.len() < self.required {
            return Err(format!(
                "only {} of {} promised changes are back",
                found.len(),
                self.required
            ));
        }
        self.changes.truncate(found.len());
        if found != self.changes.iter().cloned().collect() {
            return Err("the state is no prefix of the changes".to_owned());
        }
        Ok(())
    }

    async fn register(node: &Node, identity: &str) -> model::VolumeId {
        let command = Command::RegisterVolume(RegisterVolume {
            identity: identity.to_owned(),
            address: "node:1".to_owned(),
            location: format!("host.d{identity}").parse().unwrap(),
            capacity: 1 << 40,
            free: 1 << 39,
            take_over: true,
        });
        match node.directory().propose(node.now(), None, command).await.unwrap() {
            CommandResponse::Volume { id } => id,
            other => panic!("{other:?}"),
        }
    }

    async fn register_disks(&mut self, node: &Node) {
        let cluster = node.identity.lock().cluster;
        // A takeover may have lost the last registrations.
        let map = node.registry.logged_map().unwrap();
        let new = |disk: &DataDisk| {
            let is_known = map.volumes.iter().any(|volume| volume.identity == disk.identity);
            (!is_known).then(|| disk.identity.clone())
        };
        let identities = Vec::from_iter(self.disks.lock().iter().filter_map(new));
        for identity in identities {
            Self::register(node, &identity).await;
        }
        self.disks.lock().iter_mut().for_each(|disk| disk.cluster = cluster);
    }

    async fn step(&mut self, node: &Node) {
        match self.rng.below(42) {
            0..20 => self.change(node).await,
            20..25 => sleep(Duration::from_millis(self.rng.below(1500))).await,
            25..29 => {
                for partition in node.partitions.values() {
                    snapshot_and_purge(node, partition).await;
                }
            }
            29 => {
                let partition = node.data_partitions().nth(self.rng.below(2) as usize).unwrap();
                reclaim_space(node, partition).await.unwrap();
            }
            30..32 => {
                if node.copies.wait_before_deletion().await.is_ok() && has_members(node) {
                    self.promised = self.changes.len();
                }
            }
            32 => {
                for identity in std::mem::take(&mut self.dead) {
                    let volume = Self::register(node, &identity).await;
                    let command =
                        Command::SetAdministrative { volume, administrative: Administrative::Out };
                    node.directory().propose(node.now(), None, command).await.unwrap();
                }
            }
            33 if self.disks.lock().len() < MAX_DISKS => {
                self.disks.lock().push(DataDisk::new(&mut self.rng));
                self.register_disks(node).await;
            }
            34..36 => self.report_liveness(node).await,
            _ => self.disturb_disks(),
        }
    }

    async fn change(&mut self, node: &Node) {
        let account: AccountName = format!("a{:016x}", self.rng.next()).parse().unwrap();
        let filler = String::from_iter((0..30).map(|_| format!("{:016x}", self.rng.next())));
        let properties = Properties::from([("filler".into(), filler)]);
        let partition = node.partition_for_account(&account).unwrap();
        self.changes.push(account.clone());
        let proposing =
            partition.propose(node.now(), None, Command::CreateAccount { account, properties });
        let patience = Duration::from_millis(if self.rng.one_in(8) { 50 } else { 100_000 });
        let Ok(reply) = timeout(patience, proposing).await else { return };
        match reply.map_err(model::Error::from) {
            Ok(_) => {}
            Err(error) if error.kind == ErrorKind::Indeterminate => return,
            Err(error) => {
                assert_eq!(error.kind, ErrorKind::Unavailable, "{error}");
                self.changes.pop();
                return;
            }
        }
        let now = Instant::now();
        self.acknowledged.push((now, self.changes.len()));
        if has_members(node) {
            let old = self.acknowledged.iter().filter(|(at, _)| *at + self.lag <= now);
            self.promised = old.map(|(_, count)| *count).fold(self.promised, usize::max);
        }
    }

    /// The same fault for one disk, or for several.
    fn disturb_disks(&mut self) {
        let fault = self.rng.below(10);
        let share = 1 + self.rng.below(5);
        for disk in self.disks.lock().iter_mut() {
            if !self.rng.one_in(share) {
                continue;
            }
            match fault {
                0 => disk.unplug(),
                1 | 2 => disk.device.faults_mut().max_latency = Duration::from_secs(4),
                3 => {
                    disk.device.faults_mut().max_latency = Duration::from_secs(3600);
                    disk.is_hung = true;
                    disk.was_hung = true;
                }
                4 => {
                    disk.device.faults_mut().full = true;
                    disk.must_have_head = false;
                }
                5 => disk.device.faults_mut().changes_left = Some(self.rng.below(12)),
                6 => disk.device.faults_mut().failing_writes = 1,
                _ => {
                    disk.device.set_faults(Default::default());
                    disk.is_hung = false;
                    disk.remount();
                }
            }
        }
    }

    async fn copies(&self) -> Vec<FoundCopy> {
        let mounted = self.disks.lock().iter().filter_map(DataDisk::dir).collect();
        find_copies(mounted, Duration::from_secs(10)).await
    }

    /// After a power cut, every head names intact files, and a directory that starts.
    async fn check_heads(&mut self) -> Result<(), String> {
        let copies = self.copies().await;
        let started = self.rng.below(copies.len() as u64) as usize;
        for (index, copy) in copies.iter().enumerate() {
            let scratch = DiskDevice::new(Rng(0));
            if !copy.extract(&scratch.boot(), Path::new(META)).unwrap() {
                return Err("a copy is damaged".to_owned());
            }
            if index == started {
                let opened =
                    open_node(&scratch, self.day + 1, self.is_incremental, &mut self.rng).await;
                opened.map_err(|error| format!("a copy does not start: {error:?}"))?;
            }
        }
        let has_too_many_disks = self.disks.lock().len() + self.replaced > 8;
        for disk in self.disks.lock().iter_mut() {
            let has_head = copies.iter().any(|copy| copy.volume() == disk.path());
            if disk.must_have_head && !has_head && !has_too_many_disks {
                return Err("a power cut has left no head".to_owned());
            }
            // Beyond eight disks, the copies may move.
            disk.must_have_head = has_head && copies.len() + self.dead.len() < 8;
        }
        Ok(())
    }

    /// Returns whether the server can start again.
    async fn lose_disks_and_start(&mut self) -> Result<bool, String> {
        self.required = self.changes.len();
        let is_system_dead = std::mem::take(&mut self.is_system_dead);
        let fate = if self.has_peers || is_system_dead { 0 } else { self.rng.below(5) };
        let mut missing = 0;
        match (fate, self.spare_disks) {
            (0..2, _) => {
                self.system.lose(Path::new("/data"));
                missing = self.lose_data_disks();
            }
            (2 | 3, Some(_)) => match self.image.take() {
                Some(image) => self.system.restore(&image),
                None => self.image = Some(self.system.copy()),
            },
            _ => {}
        }
        let is_lost = fate < 2;
        if is_lost || (self.image.is_none() && fate < 4 && self.spare_disks.is_some()) {
            self.required = self.promised;
        }
        let is_promised = self.spare_disks.is_some_and(|spare| missing <= spare);
        loop {
            let start = plan_start(&self.system.boot(), Path::new(META), self.copies().await);
            let takeover = match start {
                Ok(Start::Takeover(takeover)) if takeover.has_quorum() => takeover,
                Ok(Start::Ordinary) if self.has_identity() => return Ok(true),
                Err(error) => {
                    self.move_forked_copies_away(&error)?;
                    continue;
                }
                _ if is_promised && !self.has_peers => {
                    return Err("a promised takeover is refused".to_owned());
                }
                _ => return Ok(false),
            };
            if self.has_peers {
                return Err("a node with peers is taken over".to_owned());
            }
            self.may_have_forked |= missing > 0;
            self.system.faults_mut().changes_left = self.rng.one_in(2).then(|| self.rng.below(70));
            let aside = format!("replaced-{}", self.rng.next());
            let outcome = takeover.run(&self.system.boot(), Path::new(META), &aside, &[]).map(drop);
            if !self.system.is_power_cut() {
                outcome.map_err(|error| format!("the takeover fails: {error:?}"))?;
            }
            self.system.lose_power();
            self.takeovers += u32::from(self.has_identity());
        }
    }

    fn has_identity(&self) -> bool {
        self.system.inspect().exists(&Path::new(META).join("node.json")).unwrap()
    }

    /// Some disks die and are replaced, and some are only mounted late. Returns their number.
    fn lose_data_disks(&mut self) -> u32 {
        let mut disks = self.disks.lock();
        let most = self.spare_disks.unwrap_or(0) + if self.rng.one_in(5) { 4 } else { 0 };
        let count = self.rng.below(u64::from(most) + 1);
        for _ in 0..count {
            let index = self.rng.below(disks.len() as u64) as usize;
            disks[index].unplug();
            if self.rng.one_in(2) {
                self.dead.push(disks[index].identity.clone());
                self.replaced += 1;
                disks[index] = DataDisk::new(&mut self.rng);
            }
        }
        count as u32
    }
}

fn has_members(node: &Node) -> bool {
    node.copies.status().is_some_and(|status| status.needed > 0)
}
