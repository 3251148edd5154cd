//! A naive model of a partition: plain maps, each rule in one place, and nothing cached that can be computed.

mod commits;
mod removals;
mod snapshots;

use super::harness::{DAY, chunks_of, container_id};
use crate::{Command, CommandResponse, PropertyChanges, UpdateObject, machine};
use model::{
    BlobId, ChunkName, ContainerId, ContentId, ErrorKind, Extent, Frozen, Hash, JobId, Metachunk,
    ObjectName, Precondition, Properties, RequestId, Version, Versioning, VolumeId,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

pub(super) type Outcome = Result<CommandResponse, ErrorKind>;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum RevisionKind {
    Marker,
    Data,
    Drained,
}

#[derive(Debug, Clone)]
pub(super) struct NaiveRevision {
    pub(super) version: Version,
    pub(super) kind: RevisionKind,
    pub(super) blob: BlobId,
    pub(super) content: ContentId,
    pub(super) size: u64,
    pub(super) hash: Option<Hash>,
    pub(super) created: u64,
    pub(super) mime_type: String,
    pub(super) delete_at: Option<u64>,
    pub(super) properties: Properties,
    pub(super) extents: Vec<Extent>,
}

impl NaiveRevision {
    pub(super) fn is_marker(&self) -> bool {
        self.kind == RevisionKind::Marker
    }

    fn blobs(&self) -> BTreeSet<BlobId> {
        let all = self.extents.iter().map(|e| e.blob).chain([self.blob]);
        all.filter(|blob| *blob != BlobId::NONE).collect()
    }
}

#[derive(Debug, Clone)]
pub(super) struct Container {
    pub(super) name: String,
    pub(super) incarnation: u64,
    versioning: Versioning,
    quota: Option<u64>,
    pub(super) frozen: Frozen,
    /// For a snapshot: the source container, the source's incarnation, and the job.
    snapshot: Option<(ContainerId, u64, JobId)>,
    pub(super) hidden: bool,
    /// The revisions of each object, newest first.
    pub(super) objects: BTreeMap<ObjectName, Vec<NaiveRevision>>,
}

impl Container {
    fn versions(&self) -> impl Iterator<Item = &NaiveRevision> {
        self.objects.values().flatten().filter(|v| !v.is_marker())
    }

    pub(super) fn count(&self) -> u64 {
        self.versions().count() as u64
    }

    pub(super) fn bytes(&self) -> u64 {
        self.versions().map(|v| v.size).sum()
    }

    /// The number of objects with a current version, and the bytes of those versions.
    pub(super) fn live_counters(&self) -> (u64, u64) {
        let newest = self.objects.values().filter_map(|versions| versions.first());
        let live: Vec<_> = newest.filter(|v| !v.is_marker()).map(|v| v.size).collect();
        (live.len() as u64, live.iter().sum())
    }

    pub(super) fn job(&self) -> Option<JobId> {
        self.snapshot.map(|(_, _, job)| job)
    }

    fn find(&mut self, name: &ObjectName, version: Version) -> Option<&mut NaiveRevision> {
        self.objects.get_mut(name)?.iter_mut().find(|v| v.version == version)
    }

    /// Every version with its name, in the order of listings.
    fn all_revisions(&self) -> Vec<(ObjectName, NaiveRevision)> {
        let all = self.objects.iter();
        all.flat_map(|(name, v)| v.iter().map(|v| (name.clone(), v.clone()))).collect()
    }
}

/// The staged chunk map of a blob that was not committed yet.
#[derive(Debug, Clone)]
pub(super) struct StagedChunkMap {
    staged_at: u64,
    pub(super) pages: Vec<Vec<Metachunk>>,
}

#[derive(Clone, Default)]
pub(super) struct Naive {
    pub(super) time: u64,
    /// The time up to which versions have expired: the leader's clock from feature level 2 on.
    expiry_clock: u64,
    level: u32,
    last_version: u64,
    gc_watermark: u64,
    pub(super) containers: BTreeMap<ContainerId, Container>,
    pub(super) staged: BTreeMap<BlobId, StagedChunkMap>,
    /// Blob tombstones: when each was written, and whether the blob had been committed.
    tombstones: BTreeMap<(u64, BlobId), bool>,
    replies: VecDeque<(u64, RequestId, Outcome)>,
    /// Chunks that must be deleted.
    pub(super) chunks_to_delete: Vec<(VolumeId, ChunkName)>,
}

impl Naive {
    pub(super) fn run(
        &mut self,
        index: u64,
        time: u64,
        request: Option<RequestId>,
        command: &Command,
    ) -> Outcome {
        self.time = self.time.max(time);
        self.expiry_clock = if self.level >= 2 { time } else { self.time };
        let recorded = self.replies.iter().find(|(_, id, _)| Some(*id) == request);
        let outcome = match recorded {
            Some((_, _, outcome)) => outcome.clone(),
            None => {
                let mut after = self.clone();
                let outcome = after.execute(index, command);
                if outcome.is_ok() {
                    *self = after;
                }
                if let Some(id) = request {
                    self.replies.push_back((self.time, id, outcome.clone()));
                }
                outcome
            }
        };
        self.expire();
        outcome
    }

    /// The expired versions in the order of the index, earliest first.
    pub(super) fn due(&self, time: u64) -> Vec<(ContainerId, ObjectName, Version)> {
        let mut due = Vec::new();
        for (id, container) in &self.containers {
            if container.hidden || container.frozen.at(self.time) {
                continue;
            }
            for (name, stored) in container.all_revisions() {
                let is_due = stored.delete_at.is_some_and(|at| at <= time / 1_000_000);
                if is_due && !stored.is_marker() {
                    due.push((stored.delete_at, (*id, name, stored.version)));
                }
            }
        }
        due.sort_by_key(|(at, _)| *at);
        due.into_iter().map(|(_, version)| version).collect()
    }

    /// Advances time for a command that changes nothing else in the model.
    pub(super) fn advance_time(&mut self, time: u64) {
        self.time = self.time.max(time);
        self.expire();
    }

    fn expire(&mut self) {
        for _ in 0..8 {
            if self.replies.front().is_some_and(|(at, ..)| {
                at + crate::micros(machine::request::REPLY_TTL) <= self.time
            }) {
                self.replies.pop_front();
            }
        }
        for _ in 0..16 {
            if self.tombstones.keys().next().is_some_and(|(at, _)| at + 3 * DAY <= self.time) {
                self.tombstones.pop_first();
                self.gc_watermark = self.gc_watermark.max((self.time - 2 * DAY) / 1000);
            }
        }
        let oldest = self.staged.iter().min_by_key(|(blob, staged)| (staged.staged_at, **blob));
        let oldest = oldest.filter(|(_, staged)| staged.staged_at + 3 * DAY <= self.time);
        if let Some(blob) = oldest.map(|(blob, _)| *blob) {
            self.staged.remove(&blob);
        }
    }

    fn execute(&mut self, index: u64, command: &Command) -> Outcome {
        match command {
            Command::CreateContainer(command) => {
                let id = container_id(command.account.as_str(), command.container.as_str());
                if self.containers.get(&id).is_some_and(|c| c.hidden) {
                    return Err(ErrorKind::Conflict);
                }
                let created = !self.containers.contains_key(&id);
                self.containers.entry(id).or_insert(Container {
                    name: command.container.to_string(),
                    incarnation: index,
                    versioning: command.versioning,
                    quota: command.quota,
                    frozen: Frozen::No,
                    snapshot: None,
                    hidden: false,
                    objects: BTreeMap::new(),
                });
                Ok(CommandResponse::Created { created })
            }
            Command::UpdateContainer(command) => {
                let container = self.writable(&command.container)?;
                container.versioning = command.versioning.unwrap_or(container.versioning);
                container.quota = command.quota.unwrap_or(container.quota);
                Ok(CommandResponse::Done)
            }
            Command::DeleteContainer { container } => {
                if self.writable(container)?.count() > 0 {
                    return Err(ErrorKind::Conflict);
                }
                self.containers.remove(container);
                Ok(CommandResponse::ContainerDeleted { complete: true })
            }
            Command::Commit(command) => self.commit(command),
            Command::DeleteObject(command) => self.delete(command),
            Command::UpdateObject(command) => self.update(command),
            Command::Abort { blob } => self.abort(blob),
            Command::RaiseFence { millis } => {
                if *millis > self.time / 1000 {
                    return Err(ErrorKind::Invalid);
                }
                self.gc_watermark = self.gc_watermark.max(*millis);
                Ok(CommandResponse::Fence { millis: self.gc_watermark })
            }
            Command::RaiseFeatureLevel { level } => {
                self.level = self.level.max(*level);
                Ok(CommandResponse::Done)
            }
            Command::StagePage(command) => self.stage(command),
            Command::Truncate(command) => self.truncate(command),
            Command::Drain(command) => self.drain(command),
            Command::Purge(command) => self.purge(command),
            Command::Flush(command) => self.flush(command),
            Command::Expire(command) => self.expire_versions(command),
            Command::SetFrozen(command) => self.set_frozen(command),
            // The model computes its counters, so they are never wrong.
            Command::CorrectCounters(command) => {
                self.container(&command.container)?;
                Ok(CommandResponse::Done)
            }
            Command::RefreshContainer { account, container } => {
                let exists = self.container(&ContainerId::of(account, container)).is_ok();
                Ok(CommandResponse::ContainerRefreshed { exists })
            }
            Command::CreateSnapshot(command) => self.create_snapshot(index, command),
            Command::ImportVersion(command) => self.import(command),
            Command::DropImported(command) => {
                self.snapshot_target(&command.container, Some(command.job))?;
                for (name, version) in &command.versions {
                    self.remove(&command.container, name, |v| v.version == *version);
                }
                Ok(CommandResponse::Done)
            }
            Command::PublishSnapshot(command) => {
                if let Ok(container) = self.container(&command.container)
                    && container.job() == Some(command.job)
                {
                    return Ok(CommandResponse::Done);
                }
                let container = self.snapshot_target(&command.container, Some(command.job))?;
                if (container.count(), container.bytes()) != (command.objects, command.bytes) {
                    return Err(ErrorKind::Conflict);
                }
                container.hidden = false;
                container.frozen = Frozen::Forever;
                Ok(CommandResponse::Done)
            }
            Command::DiscardSnapshot(command) => {
                self.snapshot_target(&command.container, command.job)?;
                let response = self.empty(&command.container, 1000);
                if let CommandResponse::Flushed { complete: true, .. } = response {
                    self.containers.remove(&command.container);
                }
                Ok(response)
            }
            other => panic!("{other:?}"),
        }
    }

    fn container(&mut self, id: &ContainerId) -> Result<&mut Container, ErrorKind> {
        self.containers.get_mut(id).filter(|c| !c.hidden).ok_or(ErrorKind::NotFound)
    }

    fn writable(&mut self, id: &ContainerId) -> Result<&mut Container, ErrorKind> {
        let now = self.time;
        let container = self.container(id)?;
        match container.frozen {
            Frozen::Lease { until, .. } if until > now => Err(ErrorKind::Unavailable),
            Frozen::Forever => Err(ErrorKind::Conflict),
            _ => Ok(container),
        }
    }

    fn snapshot_target(
        &mut self,
        id: &ContainerId,
        job: Option<JobId>,
    ) -> Result<&mut Container, ErrorKind> {
        let target = self.containers.get_mut(id).filter(|c| c.hidden).ok_or(ErrorKind::NotFound)?;
        match job.is_some() && target.job() != job {
            true => Err(ErrorKind::Conflict),
            false => Ok(target),
        }
    }

    fn latest(
        &mut self,
        id: &ContainerId,
        name: &ObjectName,
    ) -> Result<Option<NaiveRevision>, ErrorKind> {
        let versions = self.container(id)?.objects.get(name);
        Ok(versions.and_then(|versions| versions.first()).cloned())
    }

    fn next_version(&mut self) -> Version {
        self.last_version = (self.last_version + 10).max(self.time.div_ceil(10) * 10);
        Version(self.last_version)
    }

    /// The blobs that belong to a version, each with that version.
    pub(super) fn blob_owners(&self) -> BTreeMap<BlobId, (ContainerId, Version)> {
        let mut owned = BTreeMap::new();
        for (id, container) in &self.containers {
            for stored in container.objects.values().flatten() {
                owned.extend(stored.blobs().into_iter().map(|b| (b, (*id, stored.version))));
            }
        }
        owned
    }

    fn can_commit(&self, blob: &BlobId) -> bool {
        !self.tombstones.keys().any(|(_, b)| b == blob) && !self.blob_owners().contains_key(blob)
    }

    fn check_content_id(&mut self, id: &ContainerId, content: ContentId) -> Result<(), ErrorKind> {
        let container = self.containers.get(id).ok_or(ErrorKind::NotFound)?;
        match container.versions().any(|v| v.content == content) {
            true => Err(ErrorKind::Conflict),
            false => Ok(()),
        }
    }

    /// Inserts a version in order among those of its object.
    fn insert(&mut self, id: &ContainerId, name: &ObjectName, stored: NaiveRevision) {
        let Some(container) = self.containers.get_mut(id) else { return };
        let versions = container.objects.entry(name.clone()).or_default();
        versions.push(stored);
        versions.sort_by_key(|v| std::cmp::Reverse(v.version));
    }

    fn remove_latest(&mut self, id: &ContainerId, name: &ObjectName) {
        if let Ok(Some(latest)) = self.latest(id, name) {
            self.remove(id, name, |stored| stored.version == latest.version);
        }
    }

    /// Removes the versions that a predicate selects.
    fn remove(
        &mut self,
        id: &ContainerId,
        name: &ObjectName,
        pick: impl Fn(&NaiveRevision) -> bool,
    ) {
        let Some(container) = self.containers.get_mut(id) else { return };
        let Some(versions) = container.objects.get_mut(name) else { return };
        let (removed, kept) = versions.drain(..).partition(pick);
        *versions = kept;
        if versions.is_empty() {
            container.objects.remove(name);
        }
        let removed: Vec<NaiveRevision> = removed;
        for stored in removed {
            self.tombstones.extend(stored.blobs().into_iter().map(|b| ((self.time, b), true)));
            self.chunks_to_delete.extend(chunks_of(&stored.extents));
        }
    }

    fn update(&mut self, command: &UpdateObject) -> Outcome {
        self.writable(&command.container)?;
        let (name, version) = (&command.object, command.version);
        let stored = self.live_version(&command.container, name, version, &command.precondition)?;
        let PropertyChanges { clear, remove, set } = &command.properties;
        if *clear {
            stored.properties.clear();
        }
        stored.properties.retain(|key, _| !remove.contains(key));
        stored.properties.extend(set.clone());
        stored.delete_at = command.delete_at.unwrap_or(stored.delete_at);
        stored.mime_type = command.mime_type.clone().unwrap_or(stored.mime_type.clone());
        Ok(CommandResponse::Done)
    }

    fn live_version(
        &mut self,
        id: &ContainerId,
        name: &ObjectName,
        version: Option<Version>,
        condition: &Precondition,
    ) -> Result<&mut NaiveRevision, ErrorKind> {
        let latest = self.latest(id, name)?;
        check_precondition(condition, latest.as_ref(), self.expiry_clock)?;
        let addressed = version.or(latest.map(|v| v.version)).ok_or(ErrorKind::NotFound)?;
        let candidate = self.container(id)?.find(name, addressed);
        candidate.filter(|v| !v.is_marker()).ok_or(ErrorKind::NotFound)
    }
}

fn marker(version: Version, created: u64) -> NaiveRevision {
    NaiveRevision {
        version,
        kind: RevisionKind::Marker,
        blob: BlobId::NONE,
        content: ContentId([0; 16]),
        size: 0,
        hash: None,
        created,
        mime_type: String::new(),
        delete_at: None,
        properties: Properties::new(),
        extents: Vec::new(),
    }
}

/// The response to a command that added extents to a version.
fn committed_response(stored: &NaiveRevision, extents: &[Extent]) -> CommandResponse {
    let metachunks = || extents.iter().flat_map(|e| &e.metachunks);
    CommandResponse::Committed {
        version: stored.version,
        content: stored.content,
        size: stored.size,
        tolerance: metachunks().map(|metachunk| metachunk.durable() as u32 - 2).min().unwrap_or(32),
        dropped: metachunks().map(|metachunk| 4 - metachunk.durable() as u32).sum(),
    }
}

fn check_precondition(
    condition: &Precondition,
    latest: Option<&NaiveRevision>,
    now: u64,
) -> Result<(), ErrorKind> {
    let live = latest.filter(|v| !v.is_marker());
    let met = match condition {
        Precondition::None => true,
        Precondition::Absent => {
            live.and_then(|v| v.delete_at).map_or(live.is_none(), |at| at * 1_000_000 <= now)
        }
        Precondition::Version(version) => latest.is_some_and(|v| v.version == *version),
        Precondition::Etag(tag) => {
            live.and_then(|v| v.hash).is_some_and(|hash| hash.to_string() == *tag)
        }
    };
    if met { Ok(()) } else { Err(ErrorKind::Precondition) }
}
