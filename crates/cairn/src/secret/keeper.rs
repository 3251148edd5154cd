//! The task that keeps the shares of a running server as [`plan`] wants them.
//!
//! A *pass* reads the shares of all working volumes, and writes what differs. The first pass precedes every reply. Others
//! follow when the server has started, when its volumes change, and at intervals.

use super::{
    FILE, STEP_FILE, are_related,
    disks::{self, directory_beside, in_time},
    place::{NEW_MARKER, Origin, Place, ServerSecret, is_beside, resolve},
    plan::{PresentVolume, Situation, plan},
    sharing::{Share, Sharing, Threshold},
};
use crate::{
    config::{MinioStore, ServerSettings},
    failure::chain,
};
use anyhow::{Context, Result};
use chunk::{ChunkServer, identity::KnownVolumes};
use client::Client;
use diagnosis::ShareStatus;
use disk::{Disk, OsDisk};
use futures::future::join_all;
use meta::{
    Node,
    copies::{FoundCopy, VolumeDir, find_copies, has_quorum},
};
use model::{Administrative, ClusterId, ClusterMap};
use operator::ClientExt;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, sleep, timeout},
};
use transport::Secret;

/// How often the served volumes are compared with those of the last pass. That touches no disk.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The time between passes doubles after a change, up to this. Disks that may sleep get a pass only while work is left.
const MAX_INTERVAL: Duration = Duration::from_secs(30);
const MAX_INTERVAL_WITH_SLEEP: Duration = Duration::from_secs(24 * 3600);

const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// A pass adds a sharing, and then removes the older ones.
const MAX_STEPS: usize = 3;

pub struct ShareKeeper {
    secret: Secret,
    place: Place,
    data: PathBuf,
    minio_store: Option<MinioStore>,
    disk_timeout: Duration,
    may_disks_sleep: bool,
    server: ChunkServer,
    node: Option<Node>,
    /// See [`Situation::is_confirmed`].
    is_confirmed: bool,
    /// `None` until the server has started.
    map: Option<Arc<ClusterMap>>,
    /// Held by the job on a volume, by its identity. A job that has timed out must not write after a later one.
    jobs: BTreeMap<String, Arc<Mutex<()>>>,
    visited: Arc<Mutex<BTreeSet<String>>>,
    started: mpsc::Receiver<oneshot::Sender<()>>,
    trouble: Option<String>,
}

#[derive(Clone)]
pub struct KeeperHandle {
    visited: Arc<Mutex<BTreeSet<String>>>,
    started: mpsc::Sender<oneshot::Sender<()>>,
}

impl KeeperHandle {
    /// Whether a pass has seen the volume with this identity. A copy of the metadata must not precede the share.
    pub fn has_visited(&self, identity: &str) -> bool {
        self.visited.lock().contains(identity)
    }

    /// Notifies the keeper that the metadata can be read, and waits for its pass.
    pub async fn report_start(&self) {
        let (done, is_done) = oneshot::channel();
        if self.started.send(done).await.is_ok() {
            let _ = is_done.await;
        }
    }
}

/// The volumes and shares that a pass has read.
struct Survey {
    volumes: Vec<PresentVolume>,
    /// The directory of each of `volumes`.
    paths: Vec<PathBuf>,
    /// The volumes on the disk of the data directory have this number.
    own_disk: Option<usize>,
    errors: Vec<String>,
}

/// The result of a pass.
struct Outcome {
    /// Whether the disks hold the secret with which the server runs.
    is_held: bool,
    /// Whether a later pass may have more to do, although no volume changes.
    has_work_left: bool,
}

impl ShareKeeper {
    /// Makes the first pass.
    ///
    /// # Errors
    /// The secret is new, and cannot be stored.
    pub async fn start(
        config: &ServerSettings,
        data: &Path,
        secret: ServerSecret,
        server: &ChunkServer,
        node: Option<&Node>,
    ) -> Result<(Self, KeeperHandle)> {
        let (sender, started) = mpsc::channel(1);
        let place = match Place::of(config) {
            // The path only stands for shares, which may be this server's own.
            Place::Elsewhere(path) if !path.exists() => Place::DataDisks,
            place => place,
        };
        let mut keeper = Self {
            secret: secret.secret,
            place,
            data: data.to_owned(),
            minio_store: config.minio_store,
            disk_timeout: config.disk_patience(),
            may_disks_sleep: config.chunk.disk_sleep_after.is_some(),
            server: server.clone(),
            node: node.cloned(),
            is_confirmed: secret.origin != Origin::Stored,
            map: None,
            jobs: BTreeMap::new(),
            visited: Arc::default(),
            started,
            trouble: None,
        };
        let is_held = keeper.pass(None).await.is_held;
        let reason = keeper.trouble.as_deref().unwrap_or("too few of them work");
        anyhow::ensure!(
            is_held || secret.origin != Origin::New,
            "cannot store the new secret on the disks: {reason}"
        );
        if super::was_never_used(data) {
            std::fs::remove_file(data.join(NEW_MARKER))
                .and_then(|()| OsDisk.sync_dir(data))
                .with_context(|| format!("cannot write to {}", data.display()))?;
        }
        if is_held && secret.origin == Origin::NextStep {
            // A step that stays no longer opens under the shared secret.
            let _ = std::fs::write(data.join(STEP_FILE), "");
        }
        let handle = KeeperHandle { visited: keeper.visited.clone(), started: sender };
        Ok((keeper, handle))
    }

    /// Never returns.
    pub async fn run<T>(mut self, client: &Client) -> T {
        let mut seen = self.state_of_volumes();
        let mut has_started = false;
        let mut interval = POLL_INTERVAL;
        let mut due = None;
        loop {
            let done = tokio::select! {
                Some(done) = self.started.recv() => Some(done),
                () = sleep(POLL_INTERVAL) => None,
            };
            has_started |= done.is_some();
            let state = self.state_of_volumes();
            let is_new = |identity: &String| !self.visited.lock().contains(identity);
            if done.is_some() || state != seen || state.0.keys().any(is_new) {
                interval = POLL_INTERVAL;
            } else if due.is_none_or(|due| Instant::now() < due) {
                continue;
            }
            seen = state;
            let outcome = self.pass(has_started.then_some(client)).await;
            let limit = if self.may_disks_sleep { MAX_INTERVAL_WITH_SLEEP } else { MAX_INTERVAL };
            interval = limit.min(2 * interval);
            let checks_for_damage = outcome.is_held && !self.may_disks_sleep;
            due = (outcome.has_work_left || checks_for_damage).then(|| Instant::now() + interval);
            if let Some(done) = done {
                let _ = done.send(());
            }
        }
    }

    /// Whether each served volume works, which volumes are given up, and whether there are peers.
    fn state_of_volumes(&self) -> (BTreeMap<String, bool>, BTreeSet<String>, bool) {
        let volumes = self.server.volumes().all().into_iter();
        let served = volumes.map(|it| (it.identity().identity, it.health().problem().is_none()));
        let map = self.node.as_ref().and_then(Node::cluster_map);
        (served.collect(), map.as_deref().map(given_up).unwrap_or_default(), self.has_peers())
    }

    fn has_peers(&self) -> bool {
        !self.node.as_ref().is_some_and(Node::is_single)
    }

    async fn pass(&mut self, client: Option<&Client>) -> Outcome {
        let served = self.server.volumes().all();
        if let Some(client) = client {
            self.update_map(client).await;
        }
        let mut survey = self.read_volumes().await;
        let has_shares = survey.volumes.iter().any(|volume| !volume.shares.is_empty());
        let is_involved = has_shares
            || survey.paths.iter().any(|path| directory_beside(path).is_some())
            || (!self.place.is_named() && survey.volumes.iter().any(|it| it.disk.is_some()));
        let mut outcome = Outcome { is_held: false, has_work_left: !survey.errors.is_empty() };
        if is_involved {
            let situation = self.situation(&survey, client).await;
            outcome = self.update(&mut survey, &situation).await;
        }
        self.report(survey);
        self.visited.lock().extend(served.iter().map(|volume| volume.identity().identity));
        outcome
    }

    async fn update_map(&mut self, client: &Client) {
        let member = self.node.as_ref().filter(|node| !node.is_removed());
        if let Some(map) = member.and_then(Node::cluster_map) {
            self.map = Some(map);
        } else if let Ok(Ok(map)) = timeout(CALL_TIMEOUT, client.cluster().map()).await {
            self.map = Some(map);
        }
    }

    fn cluster(&self) -> Option<ClusterId> {
        let of_node = || meta::cluster_of(&OsDisk, &self.data.join("meta"));
        self.map.as_ref().map(|map| map.cluster).or_else(of_node)
    }

    /// Runs blocking work on a volume, unless its disk was unmounted or still has an earlier job.
    fn job<T, F>(
        &mut self,
        identity: &str,
        path: &Path,
        work: F,
    ) -> impl Future<Output = Result<T, String>> + use<T, F>
    where
        T: Send + 'static,
        F: FnOnce(&Path) -> Result<T> + Send + 'static,
    {
        let lock = self.jobs.entry(identity.to_owned()).or_default().clone();
        let identity = identity.to_owned();
        let volume = path.to_owned();
        let running = in_time(self.disk_timeout, move || {
            let _job = lock.try_lock().context("the disk does not respond")?;
            anyhow::ensure!(
                disks::identity_of(&volume)?.identity == identity,
                "the volume is gone"
            );
            work(&volume)
        });
        let name = path.display().to_string();
        async move { running.await.map_err(|error| format!("{name}: {}", chain(&error))) }
    }

    async fn read_volumes(&mut self) -> Survey {
        let cluster = self.cluster();
        let mut volumes = self.server.volumes().all();
        volumes.retain(|volume| {
            let is_own = volume.identity().cluster.is_none_or(|it| Some(it) == cluster);
            is_own && volume.local_disk().is_some() && volume.health().problem().is_none()
        });
        let mut reads = Vec::new();
        for volume in &volumes {
            let data = self.data.clone();
            let read = move |path: &Path| Ok((disks::read_shares(path)?, disks_below(path, &data)));
            reads.push(self.job(&volume.identity().identity, volume.path(), read));
        }
        let mut survey =
            Survey { volumes: Vec::new(), paths: Vec::new(), own_disk: None, errors: Vec::new() };
        let mut names = vec![OsDisk.hardware(&self.data).disks];
        names[0].insert(OWN_DISK.to_owned());
        for (volume, read) in volumes.iter().zip(join_all(reads).await) {
            match read {
                Ok((shares, below)) => {
                    let identity = volume.identity().identity;
                    survey.volumes.push(PresentVolume { identity, disk: None, shares });
                    survey.paths.push(volume.path().to_owned());
                    names.push(below);
                }
                Err(error) => survey.errors.push(error),
            }
        }
        let numbers = number_disks(names);
        // Beside the secret's file, a share would add nothing.
        survey.own_disk = (self.place == Place::DataDisks).then_some(numbers[0]);
        let given_up = self.map.as_deref().map(given_up).unwrap_or_default();
        for (volume, disk) in survey.volumes.iter_mut().zip(&numbers[1..]) {
            let is_useful = *disk != numbers[0] || survey.own_disk.is_some();
            volume.disk = (is_useful && !given_up.contains(&volume.identity)).then_some(*disk);
        }
        survey
    }

    async fn situation(&mut self, survey: &Survey, client: Option<&Client>) -> Situation {
        let dir = |path: &PathBuf| VolumeDir { disk: Arc::new(OsDisk), path: path.clone() };
        let mut copies =
            find_copies(survey.paths.iter().map(dir).collect(), self.disk_timeout).await;
        let cluster = self.cluster();
        copies.retain(|copy| Some(copy.cluster()) == cluster);
        if let Some(client) = client.filter(|_| !self.is_confirmed) {
            self.is_confirmed = self.is_secret_of_store(client, copies.first()).await;
        }
        let disks = BTreeSet::from_iter(survey.volumes.iter().filter_map(|volume| volume.disk));
        Situation {
            secret: self.secret.clone(),
            is_confirmed: self.is_confirmed,
            is_declined: self.place.is_named(),
            is_only_in_shares: self.place == Place::DataDisks,
            has_peers: self.has_peers(),
            other_disks: disks.iter().filter(|disk| Some(**disk) != survey.own_disk).count(),
            is_any_away: self.is_any_away(survey),
            has_lone_copy: copies.iter().any(|copy| has_quorum(std::slice::from_ref(copy))),
        }
    }

    /// Whether the secret opens the master key, and a takeover would accept it.
    async fn is_secret_of_store(&self, client: &Client, newest: Option<&FoundCopy>) -> bool {
        let keys = client.access_keys();
        let sealing_key = self.secret.sealing_key();
        let is_accepted = newest.is_none_or(|copy| are_related(&self.secret, copy.fingerprints()));
        let opens = async { timeout(CALL_TIMEOUT, keys.master_key(&sealing_key)).await };
        is_accepted && matches!(opens.await, Ok(Ok(_)))
    }

    fn is_any_away(&self, survey: &Survey) -> bool {
        let known = KnownVolumes::read(&OsDisk, &self.data).unwrap_or_default().volumes;
        let shares = survey.volumes.iter().flat_map(|volume| &volume.shares);
        let holders = shares.flat_map(|share| share.label.holders.keys());
        let served = self.server.volumes().all();
        let remote = served.iter().filter(|volume| volume.local_disk().is_none());
        let mut present = BTreeSet::from_iter(remote.map(|volume| volume.identity().identity));
        present.extend(survey.volumes.iter().map(|volume| volume.identity.clone()));
        let may_return = |identity: &String| {
            let Some(map) = &self.map else { return true };
            let mut volumes = map.volumes.iter().filter(|volume| volume.identity == *identity);
            volumes.any(|volume| volume.administrative != Administrative::Out)
        };
        known.values().chain(holders).any(|it| !present.contains(it) && may_return(it))
    }

    async fn update(&mut self, survey: &mut Survey, situation: &Situation) -> Outcome {
        let is_written = match self.write_shares(survey, situation).await {
            Ok(is_written) => is_written,
            Err(error) => {
                survey.errors.push(chain(&error));
                false
            }
        };
        let sharings = Sharing::open_all(survey.held_shares());
        let is_held = sharings.first().is_some_and(|it| it.secrets.contains(&self.secret));
        let is_safe = self.place.is_named() || (is_held && is_written);
        self.tidy_directories(survey, is_safe && self.is_confirmed).await;
        let awaits_copies = match situation.other_disks {
            0 | 1 => situation.is_any_away,
            _ => survey.is_whole_on_a_disk(),
        };
        let has_work_left = awaits_copies || !self.is_confirmed || !survey.errors.is_empty();
        Outcome { is_held, has_work_left }
    }

    /// Saves the shares of any secret that no rotation connects with the running one. `cairn secret reset` may have
    /// given that secret up only because its disks were not mounted.
    async fn set_former_shares_aside(&mut self, survey: &mut Survey) {
        let fingerprints = self.secret.fingerprints();
        let mut former = Sharing::open_all(survey.volumes.iter().flat_map(|it| &it.shares));
        former.retain(|sharing| !are_related(&sharing.secrets[0], &fingerprints));
        let mut jobs = Vec::new();
        for (volume, path) in survey.volumes.iter().zip(&survey.paths) {
            for share in &volume.shares {
                if former.iter().any(|sharing| sharing.label.id == share.label.id) {
                    jobs.push((volume.identity.clone(), path.clone(), share.clone()));
                }
            }
        }
        for (identity, path, share) in jobs {
            let save = move |volume: &Path| disks::set_aside(volume, &share);
            survey.errors.extend(self.job(&identity, &path, save).await.err());
        }
    }

    /// Returns whether all writes have succeeded.
    async fn write_shares(&mut self, survey: &mut Survey, situation: &Situation) -> Result<bool> {
        let earlier_errors = survey.errors.len();
        if situation.is_confirmed {
            self.set_former_shares_aside(survey).await;
            if survey.errors.len() > earlier_errors {
                return Ok(false);
            }
        }
        for _ in 0..MAX_STEPS {
            let mut writes = Vec::new();
            for (index, shares) in plan(&survey.volumes, situation)?.into_iter().enumerate() {
                let volume = &survey.volumes[index];
                if shares != volume.shares {
                    let write = move |path: &Path| {
                        disks::write_shares(path, &shares).map(|()| (index, shares))
                    };
                    writes.push(self.job(&volume.identity, &survey.paths[index], write));
                }
            }
            let is_last = writes.is_empty();
            for written in join_all(writes).await {
                match written {
                    Ok((index, shares)) => survey.volumes[index].shares = shares,
                    Err(error) => survey.errors.push(error),
                }
            }
            if is_last || survey.errors.len() > earlier_errors {
                break;
            }
        }
        Ok(survey.errors.len() == earlier_errors)
    }

    /// Marks the disks of `minio server DIR{1...4}`, and erases the whole secrets on them.
    async fn tidy_directories(&mut self, survey: &mut Survey, may_erase: bool) {
        let named = match &self.place {
            Place::Elsewhere(path) => Some(path.clone()),
            Place::DataDirectory { is_named: true } => Some(self.data.join(FILE)),
            _ => None,
        };
        let mut jobs = Vec::new();
        for (volume, path) in survey.volumes.iter().zip(&survey.paths) {
            let Some(directory) = directory_beside(path) else { continue };
            let kind = self.minio_store;
            let data = self.data.clone();
            let named = named.clone();
            let running = self.secret.clone();
            let tidy = move |volume: &Path| {
                if let Some(kind) = kind {
                    kind.mark_disk(&directory)?;
                }
                // Another secret in the data directory is one with which the operator wants the next start.
                let is_kept = |file: &Path, secret: &Secret| match &named {
                    Some(named) => may_be_same_file(file, named),
                    None => resolve(file) == data.join(FILE) && *secret != running,
                };
                if may_erase {
                    disks::erase_whole(&directory, is_kept)?;
                }
                if may_erase && is_beside(volume, &data) {
                    disks::erase_whole(&data, is_kept)?;
                }
                Ok(())
            };
            jobs.push(self.job(&volume.identity, path, tidy));
        }
        survey.errors.extend(join_all(jobs).await.into_iter().filter_map(Result::err));
    }

    fn report(&mut self, survey: Survey) {
        let trouble = (!survey.errors.is_empty()).then(|| survey.errors.join("; "));
        if let Some(trouble) = trouble.as_ref().filter(|_| trouble != self.trouble) {
            tracing::warn!("cannot update the shares of the secret on {trouble}");
        }
        let holders = survey.volumes.iter().filter(|volume| !volume.shares.is_empty());
        let disks = BTreeSet::from_iter(holders.filter_map(|volume| volume.disk)).len() as u32;
        let is_expected =
            !self.place.is_named() && survey.volumes.iter().any(|it| it.disk.is_some());
        let status = (is_expected || disks > 0).then(|| ShareStatus {
            disks,
            needed: if survey.is_whole_on_a_disk() { 1 } else { 2 },
            trouble: trouble.clone(),
        });
        if let Some(node) = &self.node {
            node.set_share_status(status.filter(|_| node.is_single()));
        }
        self.trouble = trouble;
    }
}

impl Survey {
    /// The shares on the volumes that are to hold one.
    fn held_shares(&self) -> impl Iterator<Item = &Share> {
        self.volumes.iter().filter(|volume| volume.disk.is_some()).flat_map(|it| &it.shares)
    }

    fn is_whole_on_a_disk(&self) -> bool {
        self.held_shares().any(|share| share.label.threshold == Threshold::One)
    }
}

/// Compares inodes, because a bind mount gives a file a second path that no link explains.
fn may_be_same_file(one: &Path, other: &Path) -> bool {
    match (one.metadata(), other.metadata()) {
        (Ok(one), Ok(other)) => (one.dev(), one.ino()) == (other.dev(), other.ino()),
        _ => true,
    }
}

fn given_up(map: &ClusterMap) -> BTreeSet<String> {
    let out = map.volumes.iter().filter(|volume| volume.administrative == Administrative::Out);
    out.map(|volume| volume.identity.clone()).collect()
}

/// Stands for the disk of the data directory, whose name may be unknown.
const OWN_DISK: &str = "data directory";

/// The names of the disks below a volume. The directories of `minio server DIR{1...4}` are declared to be separate.
fn disks_below(volume: &Path, data: &Path) -> BTreeSet<String> {
    if is_beside(volume, data) {
        BTreeSet::from([OWN_DISK.to_owned()])
    } else if directory_beside(volume).is_some() {
        BTreeSet::new()
    } else {
        OsDisk.hardware(volume).disks
    }
}

/// Gives two sets of names the same number if they overlap, also through other sets.
fn number_disks(names: Vec<BTreeSet<String>>) -> Vec<usize> {
    let mut numbers = vec![0; names.len()];
    for (number, group) in disk::group_overlapping(names).into_iter().enumerate() {
        group.into_iter().for_each(|index| numbers[index] = number);
    }
    numbers
}
