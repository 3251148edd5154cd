//! What the worker `reencode` reads and proposes in one partition.
//!
//! The worker rewrites stored data with another code or volume class. It does so for a *transition*, which requests a
//! policy for one version, and for a *goal*, by which one policy replaces others for all of their data.
//!
//! A goal also names the failures of hosts and disks that its data must survive. A goal from a restored backup is
//! *dormant*: it rewrites nothing until it is set again. The *census* is the leader's periodic scan of the chunk maps.

use super::{BlobPlacer, BlobPurpose, handle::to_error, locks::Effect};
use crate::node::packer::{
    PartitionHandle,
    reencoding::{AWAITS_RECOVERY, ReencodeData, ReencodeItem},
};
use model::{
    AccountName, Administrative, BlobId, ClusterMap, ContainerId, Error, ErrorKind, Extent,
    Failures, Goal, Method, Policy, PolicyName, ReencodeStatus, SmallPlace, Subject, Volume,
    Worker,
};
use placement::{FailureDomains, GoalRules};
use state::{
    Conversion, FinishTransition, VersionKey,
    read::{self, ChunkMapCursor, ExtentSource, Transition, VersionContent},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Records and metachunks in one page of a goal's walk.
pub(super) const PAGE_RECORDS: usize = 2048;

/// Data may grow only while the free space of its volume class is at least the capacity divided by this.
const MIN_FREE_DIVISOR: u128 = 10;

/// The policy to which data is re-encoded, as it is defined now.
pub struct ReencodeTarget {
    /// The final policy: if a goal replaces the requested one, this is the goal's.
    pub policy: Policy,
    map: Arc<ClusterMap>,
    compresses: bool,
}

impl ReencodeTarget {
    /// Whether the policy writes to a provider, which gets no packs.
    pub fn is_remote(&self) -> bool {
        self.volumes().any(Volume::is_remote)
    }

    /// Whether an extent has the policy's code and volume class already.
    pub fn is_met_by(&self, extent: &Extent) -> bool {
        extent.method == self.policy.method && self.has_class(extent)
    }

    /// Whether the policy has less redundancy than an extent.
    pub fn weakens(&self, extent: &Extent) -> bool {
        self.map.weakens(self.map.encoding_of(extent), self.map.encoding_for(&self.policy))
    }

    /// Rejects re-encoding that would make a nearly full volume class fuller.
    pub fn check_space(&self, old: &Extent) -> Result<(), Error> {
        // A link shares its old chunks, and an old pack is kept for days.
        let old_chunks_stay = old.blob != old.origin || old.blob.is_pack();
        let uses_more_space = old_chunks_stay
            || !self.has_class(old)
            || (old.is_compressed() && !self.compresses)
            || has_more_overhead(self.policy.method, old.method);
        if uses_more_space { self.check_growth() } else { Ok(()) }
    }

    /// Fails if the volume class is nearly full.
    pub fn check_growth(&self) -> Result<(), Error> {
        if self.is_nearly_full() {
            let why = format!(
                "the volumes of policy {} are over 90 % full: add volumes, delete data, or wait until \
                 replaced data is deleted",
                self.policy.name
            );
            return Err(Error::new(ErrorKind::Exhausted, Subject::Volume, why));
        }
        Ok(())
    }

    fn is_nearly_full(&self) -> bool {
        let mut free = 0;
        let mut capacity = 0;
        for volume in self.volumes().filter(|volume| volume.takes_chunks() || volume.is_full()) {
            free += u128::from(volume.free);
            capacity += u128::from(volume.capacity);
        }
        free * MIN_FREE_DIVISOR < capacity
    }

    /// Whether an extent is on the policy's volume class.
    pub fn has_class(&self, extent: &Extent) -> bool {
        let class = self.map.classes.get(&self.policy.name);
        extent.metachunks.iter().all(|metachunk| self.map.class_of_row(&metachunk.volumes) == class)
    }

    fn volumes(&self) -> impl Iterator<Item = &Volume> {
        let class = self.map.classes.get(&self.policy.name);
        self.map.volumes.iter().filter(move |volume| volume.exists() && volume.class() == class)
    }
}

/// Whether `new` stores more bytes for each byte of data than `old` does. Compares `width / data` without dividing.
fn has_more_overhead(new: Method, old: Method) -> bool {
    new.width() * old.data() > old.width() * new.data()
}

/// Whether an extent would not survive the loss of a host, only because some volumes accept no chunks now. An upload
/// has to accept such a placement, but re-encoding can wait.
fn is_crowded(map: &ClusterMap, extent: &Extent) -> bool {
    let pool = map.pool_of(&extent.policy);
    let domains = FailureDomains::new(&pool);
    let survives_host_loss = extent
        .metachunks
        .iter()
        .all(|metachunk| domains.survives_host_loss(extent.method, &metachunk.volumes));
    if survives_host_loss {
        return false;
    }
    // The placement is avoidable if the volumes in service, writable now or not, could survive the loss of a host.
    let in_service =
        Vec::from_iter(pool.iter().filter(|volume| volume.administrative == Administrative::In));
    let one_host = Failures { hosts: 1, disks: 0 };
    placement::assess_code(&in_service, one_host, extent.method).is_some()
}

impl PartitionHandle {
    /// Runs the worker while this node leads the partition, except during a pause. Never returns.
    pub async fn run_reencoder<W: work::BackgroundTask + 'static>(
        &self,
        new: impl FnMut() -> W + Send,
    ) {
        let is_active = || self.partition.is_leader() && self.partition.is_converted();
        self.node.clone().run_worker(Worker::Reencode, is_active, new).await;
    }

    /// Why no step may start now.
    pub fn reason_to_wait(&self) -> Option<&'static str> {
        if self.partition.recovery().is_some() {
            return Some(AWAITS_RECOVERY);
        }
        for partition in self.node.partitions.values().filter(|partition| partition.is_leader()) {
            let (counts, rate) = self.node.repairs.progress(partition.id()).current();
            // Repairs come first, but only while they move bytes. Stuck repairs must not block re-encoding, because
            // they may succeed only once the data has a narrower code.
            if counts.active > 0 && rate > 0 {
                return Some("re-encoding waits for repairs");
            }
        }
        None
    }

    /// The node's limit in bytes of object data per second; 0 means none.
    pub fn reencode_rate(&self) -> u64 {
        self.node.registry.settings().rate(Worker::Reencode)
    }

    /// The epoch of the cluster map, and the goals that were set since the last restore.
    pub fn active_goals(&self) -> Result<(u64, Vec<Goal>), Error> {
        let (map, goals) = self.node.registry.map_and_goals()?;
        let active = goals.goals.iter().filter(|goal| !goals.is_dormant(goal));
        Ok((map.epoch, active.cloned().collect()))
    }

    /// The policy with this name, or the one that replaces it.
    pub fn target(&self, name: &PolicyName) -> Result<ReencodeTarget, Error> {
        let (map, goals) = self.node.registry.map_and_goals()?;
        Ok(ReencodeTarget {
            policy: Policy { small: None, ..map.policy(goals.resolve(name))?.clone() },
            compresses: self.node.compresses(&goals),
            map,
        })
    }

    /// When the last census began, and the margins at which it found data to rewrite, in ascending order. An extent's
    /// *margin* is the number of further volumes that it can lose after the host failures that its goal names, so the
    /// first margin is the most urgent.
    pub fn outdated_margins(&self) -> Option<(u64, Vec<i32>)> {
        let last = self.node.workers.census.last(self.id())?;
        Some((last.census.began, last.outdated.keys().copied().collect()))
    }

    /// Tells the census that the work of a goal has changed chunk maps.
    pub fn note_conversion(&self) {
        self.node.workers.census.note_change(self.id());
    }

    /// A page of the extents and packs that a goal has to rewrite, each with the goal's policy. Omits those with more
    /// than this `margin`. Also returns the next cursor.
    pub async fn outdated_data(
        &self,
        after: ChunkMapCursor,
        margin: i32,
    ) -> Result<(Vec<(ReencodeData, PolicyName)>, Option<ChunkMapCursor>), Error> {
        let (map, goals) = self.node.registry.map_and_goals()?;
        let partition = self.partition.clone();
        let now = self.node.lock_clock();
        let scan = move || {
            let rules = GoalRules::new(map, goals.clone());
            let view = partition.local_view();
            let page = read::chunk_maps(&*view, &after, PAGE_RECORDS)?;
            // The blobs that a lock protects from losing redundancy. A pack never counts as locked here, because the
            // job that rewrites it checks the lock of each object.
            let locks =
                page.locks.iter().filter(|(blob, lock, _)| !blob.is_pack() && now.binds(*lock));
            let locked = BTreeSet::from_iter(locks.map(|(blob, ..)| *blob));
            let mut found = Vec::new();
            for (extent, usage) in page.extents.iter().zip(&page.uses) {
                let Some(goal) = goals.covering(&extent.policy) else { continue };
                let is_outdated = !goals.is_dormant(goal)
                    && usage.kind.follows_goals()
                    && rules.needs_rewrite(extent);
                if !is_outdated || rules.margin(extent) > margin {
                    continue;
                }
                let is_forbidden_by_lock = locked.contains(&extent.blob) && rules.weakens(extent);
                if is_forbidden_by_lock {
                    continue;
                }
                let data = match read::find_pack(&*view, &extent.blob)? {
                    Some(_) => ReencodeData::Pack(extent.blob),
                    None => ReencodeData::Extent(extent.blob),
                };
                found.push((data, goal.policy.clone()));
            }
            Ok((found, page.next))
        };
        let _permit = self.node.long_reads.acquire().await;
        disk::offload(&*self.node.seams.disk, scan).await.map_err(to_error)
    }

    /// The first queued transition after that of a version.
    pub fn next_transition(&self, after: Option<&VersionKey>) -> Result<Option<Transition>, Error> {
        Ok(self.read(|view| read::transitions(view, after, 1))?.pop())
    }

    /// The policy that is requested for a version.
    pub fn request(&self, at: &VersionKey) -> Result<Option<PolicyName>, Error> {
        Ok(self.read(|view| read::transition(view, at))?.map(|transition| transition.policy))
    }

    /// The account of a container, if the container exists.
    pub fn account_of(&self, id: &ContainerId) -> Result<Option<AccountName>, Error> {
        Ok(self.read(|view| read::find_container(view, id))?.map(|container| container.account))
    }

    /// Where the data of a version is, as [`read::version_content`].
    pub fn version_content(&self, at: &VersionKey) -> Result<VersionContent, Error> {
        self.read(|view| read::version_content(view, at))
    }

    /// The extent of a blob and the version that it belongs to, as [`read::extent_source`].
    pub fn extent_source(&self, blob: &BlobId) -> Result<Option<ExtentSource>, Error> {
        self.read(|view| read::extent_source(view, blob))
    }

    /// The name and the size of data for a report, if it exists.
    pub fn describe(&self, data: &ReencodeData) -> Option<(String, u64)> {
        let view = &*self.partition.local_view();
        let (at, bytes) = match data {
            ReencodeData::Pack(id) => {
                let pack = self.pack(id).ok().flatten()?;
                return Some((format!("pack {id}"), pack.usage.bytes));
            }
            ReencodeData::Extent(blob) => {
                let source = self.extent_source(blob).ok().flatten()?;
                (source.at, source.extent.length())
            }
            ReencodeData::Version(at) => {
                let object = read::show_object(view, &at.container, &at.object, Some(at.version));
                (at.clone(), object.ok()?.entry.size)
            }
        };
        let container = read::find_container(view, &at.container).ok()??;
        let name = format!(
            "version {} of {}/{}/{}",
            at.version, container.account, container.name, at.object
        );
        Some((name, bytes))
    }

    /// As [`Self::begin_blob`], but fails unless the blob can be placed as [`Self::check_placement`] demands.
    pub async fn begin_full_blob(
        &self,
        policy: Policy,
        purpose: BlobPurpose,
    ) -> Result<BlobPlacer, Error> {
        let placer = self.begin_blob(policy, purpose).await?;
        self.check_placement(&placer.sample()?)?;
        Ok(placer)
    }

    /// Rejects an extent that lacks a chunk, would not survive the failures that its goal names, or depends on one host
    /// although that is avoidable.
    pub fn check_placement(&self, extent: &Extent) -> Result<(), Error> {
        let (map, goals) = self.node.registry.map_and_goals()?;
        let width = extent.method.width();
        let needs = if extent.metachunks.iter().any(|metachunk| metachunk.durable() < width) {
            format!("{width} writable volumes")
        } else if is_crowded(&map, extent) || !GoalRules::new(map, goals).survives(extent) {
            "writable volumes on more hosts".to_owned()
        } else {
            return Ok(());
        };
        Err(Error::unavailable(format!(
            "re-encoding to policy {} needs {needs}: add volumes, or bring them back",
            extent.policy
        )))
    }

    /// Replaces all but the first `keep` metachunks of an extent with a durable blob.
    ///
    /// # Errors
    /// After any error the blob may still be recorded, now or later.
    pub async fn replace_extent(
        &self,
        source: &ExtentSource,
        keep: u32,
        new: Extent,
    ) -> Result<(), Error> {
        let effect = self.effect_on_extent(&source.extent, &new)?;
        self.check_lock(&source.at, &effect)?;
        let command = source.replace(keep, new, self.node.config.delete_grace.as_micros() as u64);
        self.propose_conversion(Conversion::ReplaceExtent(Box::new(command)), &effect)
            .await
            .map(drop)
    }

    /// Ends the transition of a version to `policy`, if all of its data has that policy now. `request` is the name that
    /// was requested. The extents in `rename` have the right code and class already, and only get the policy's name.
    pub async fn finish_transition(
        &self,
        at: &VersionKey,
        request: &PolicyName,
        policy: &PolicyName,
        mut rename: Vec<BlobId>,
    ) -> Result<(), Error> {
        let effect = self.effect_of_renaming(at, policy)?;
        self.check_lock(at, &effect)?;
        loop {
            // A command renames at most `MAX_EXTENTS` extents. The transition ends only when all are renamed.
            let batch = rename.split_off(rename.len().saturating_sub(state::MAX_EXTENTS));
            let finish = FinishTransition {
                at: at.clone(),
                request: request.clone(),
                policy: policy.clone(),
                rename: batch,
            };
            self.propose_conversion(Conversion::FinishTransition(finish), &effect).await?;
            if rename.is_empty() {
                return Ok(());
            }
        }
    }

    /// The effect of giving a version another policy without rewriting it. Only inline data is affected: it is packed
    /// later, in the code of the policy that it has then.
    fn effect_of_renaming(&self, at: &VersionKey, policy: &PolicyName) -> Result<Effect, Error> {
        if let VersionContent::Small(object) = self.version_content(at)?
            && matches!(object.at.location, SmallPlace::Waiting { .. })
            && object.policy != *policy
        {
            let ReencodeTarget { policy, map, .. } = self.target(policy)?;
            let new = map.encoding_for(&policy);
            return self.effect_on_small([object.at.location], &object.policy, new);
        }
        Ok(Effect::default())
    }

    /// Publishes the worker's state for operators, and the reason of each stuck item for users.
    pub fn set_reencode_status(
        &self,
        status: ReencodeStatus,
        stuck: BTreeMap<ReencodeItem, String>,
    ) {
        self.node.workers.set_reencode_status(self.id(), status);
        self.node.packs.stuck.lock().insert(self.id(), stuck);
    }
}
