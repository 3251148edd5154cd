//! An in-memory partition, and builders for commands.

use super::level;
use crate::{
    ChunkMapSource, Command, CommandResponse, Commit, CommitExtent, CommitMode, ContainerState,
    CreateContainer, DeleteObject, Entry, Fatal, LogTime, Reply, StagePage, apply, kv::RecordKind,
    machine::containers::planned_scans, read,
};
use kvstore::{
    Change, Pairs, Read,
    gaps::{self, PlannedScan},
};
use model::{
    BlobId, ChunkName, ContainerId, Error, ErrorKind, Extent, Metachunk, Method, Precondition,
    Properties, RequestId, Version, Versioning, VolumeId, WriteId,
};
use std::{collections::BTreeMap, ops::Bound};

/// A day of log time.
pub(super) const DAY: u64 = 24 * 3600 * 1_000_000;

/// The log time at which tests start.
pub(super) const START: u64 = 1_700_000_000_000_000;

/// Panics if a command scans all revisions or uploads of a container, and has not planned that.
struct OnlyPlannedScans<'a>(&'a MemoryView, &'a Command);

impl Read for OnlyPlannedScans<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, kvstore::Error> {
        self.0.get(key)
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        let Self(view, command) = self;
        let is_edge_of_container = |key: &[u8]| {
            [RecordKind::Head as u8, RecordKind::Upload as u8].contains(&key[0])
                && (2..=1 + size_of::<ContainerId>()).contains(&key.len())
        };
        if let Some(keys) = gaps::between(from, to).filter(|keys| !keys.start.is_empty())
            && (is_edge_of_container(&keys.start) || is_edge_of_container(&keys.end))
        {
            let (_, planned) = planned_scans::of_command(command)
                .unwrap_or_else(|| panic!("{command:?} plans no scan"));
            let covers =
                |scan: &PlannedScan| scan.keys.start <= keys.start && keys.end <= scan.keys.end;
            assert!(planned.iter().any(covers), "{command:?} does not plan to scan {keys:?}");
        }
        view.range(from, to, descending)
    }
}

#[derive(Default, Clone, PartialEq, Eq)]
pub(super) struct MemoryView(pub(super) BTreeMap<Vec<u8>, Vec<u8>>);

impl MemoryView {
    pub(super) fn write(&mut self, changes: Vec<Change>) {
        for (key, value) in changes {
            match value {
                Some(value) => self.0.insert(key, value),
                None => self.0.remove(&key),
            };
        }
    }
}

impl Read for MemoryView {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, kvstore::Error> {
        Ok(self.0.get(key).cloned())
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        let empty = match (from, to) {
            (Bound::Included(a), Bound::Included(b)) => a > b,
            (Bound::Included(a) | Bound::Excluded(a), Bound::Included(b) | Bound::Excluded(b)) => {
                a >= b
            }
            _ => false,
        };
        if empty {
            return Box::new(std::iter::empty());
        }
        let pairs = self.0.range::<[u8], _>((from, to)).map(|(k, v)| Ok((k.clone(), v.clone())));
        if descending { Box::new(pairs.rev()) } else { Box::new(pairs) }
    }
}

/// A metadata partition in memory. Each command becomes one log entry, and advances `index` and `time` by one.
#[derive(Default, Clone)]
pub(super) struct TestPartition {
    /// All records of the partition.
    pub(super) memory: MemoryView,
    pub(super) index: u64,
    /// The time of the last entry, in microseconds since 1970. Tests change it to let time pass.
    pub(super) time: u64,
    /// By how many microseconds `time` is ahead of the leader's clock.
    pub(super) ahead: u64,
    /// The jump of the clock that the next entry reports.
    pub(super) jump: Option<model::clock::ClockJump>,
    /// When the next entry expires.
    pub(super) expires: Option<u64>,
    /// The sender of the next entry.
    pub(super) writer: Option<model::Writer>,
    /// Collects the underflows, once a test has planted a wrong counter. Until then, an underflow fails the test.
    pub(super) underflows: Option<Vec<crate::Underflow>>,
}

impl TestPartition {
    /// An empty partition at the highest feature level.
    pub(super) fn new() -> Self {
        Self::at(level::HIGHEST)
    }

    /// An empty partition at `level`, for the tests of old entries and of upgrades. Its next entry has the index 1.
    pub(super) fn at(level: u32) -> Self {
        let mut partition = Self { time: START - 1, ..Self::default() };
        if level != level::FIRST {
            partition.apply_ok(Command::RaiseFeatureLevel { level });
        }
        Self { index: 0, time: START, ..partition }
    }

    /// A partition with the empty container `c` of account `a`, and that container's id.
    pub(super) fn with_container(versioning: Versioning) -> (Self, ContainerId) {
        Self::with_container_at(level::HIGHEST, versioning)
    }

    pub(super) fn with_container_at(level: u32, versioning: Versioning) -> (Self, ContainerId) {
        let mut partition = Self::at(level);
        partition.apply_ok(create_container("a", "c", versioning));
        (partition, container_id("a", "c"))
    }

    pub(super) fn try_run(
        &mut self,
        request: Option<RequestId>,
        command: Command,
    ) -> Result<Reply, Fatal> {
        self.index += 1;
        self.time += 1;
        let entry = Entry {
            index: self.index,
            time: self.time,
            ahead: self.ahead,
            jump: self.jump.take(),
            expires: self.expires.take(),
            writer: self.writer.take(),
            request,
            command,
        };
        // The entry round-trips through the log.
        let bytes = entry.encode(read::status(&self.memory).unwrap().feature_level).unwrap();
        assert_eq!(Entry::decode(entry.index, &bytes).unwrap(), entry);
        let applied = apply(&OnlyPlannedScans(&self.memory, &entry.command), &entry)?;
        match &mut self.underflows {
            Some(collected) => collected.extend(applied.underflows),
            None => assert_eq!(applied.underflows, []),
        }
        self.memory.write(applied.changes);
        Ok(applied.reply)
    }

    pub(super) fn run(&mut self, command: impl Into<Command>) -> Reply {
        self.try_run(None, command.into()).unwrap()
    }

    /// Applies a command that must be accepted, and checks the state hash.
    pub(super) fn apply_ok(&mut self, command: impl Into<Command>) -> CommandResponse {
        let reply = self.run(command);
        self.check_hash();
        reply.unwrap()
    }

    /// Runs a command that must be rejected, and checks that it changes nothing but log time.
    pub(super) fn expect_error(&mut self, command: impl Into<Command>) -> Error {
        let other_records = |memory: &MemoryView| {
            let others = memory.0.iter().filter(|(key, _)| key[0] > RecordKind::EarlierSteps as u8);
            others.map(|(k, v)| (k.clone(), v.clone())).collect::<BTreeMap<_, _>>()
        };
        let before = other_records(&self.memory);
        let error = self.run(command).unwrap_err();
        assert_eq!(before, other_records(&self.memory));
        self.check_hash();
        error
    }

    pub(super) fn expect_error_kind(&mut self, command: impl Into<Command>) -> ErrorKind {
        self.expect_error(command).kind
    }

    /// Applies a command to a copy of the partition, and returns the kind of its error, if any.
    pub(super) fn dry_run_error(&self, command: impl Into<Command>) -> Option<ErrorKind> {
        let command = command.into();
        self.clone().run(command.clone()).is_err().then(|| self.clone().expect_error_kind(command))
    }

    /// The number of stored records of these kinds.
    pub(super) fn count_records(&self, kinds: &[RecordKind]) -> usize {
        self.memory.0.keys().filter(|key| kinds.iter().any(|kind| key[0] == *kind as u8)).count()
    }

    pub(super) fn check_hash(&self) {
        let stored_hash = read::state_hash(&self.memory).unwrap();
        assert_eq!(stored_hash, read::compute_state_hash(&self.memory).unwrap());
    }

    pub(super) fn incarnation(&self, container: &ContainerId) -> u64 {
        read::find_container(&self.memory, container).unwrap().map_or(0, |c| c.incarnation)
    }

    /// Builds a valid `Commit` of `size` bytes, without applying it.
    pub(super) fn build_commit(&self, container: &ContainerId, object: &str, size: u64) -> Commit {
        let blob = blob(container, self.index as u32 + 1);
        Commit {
            container: *container,
            incarnation: self.incarnation(container),
            object: object.parse().unwrap(),
            mode: CommitMode::Create,
            content: None,
            blob,
            extents: (size > 0)
                .then(|| extent(blob, size, 1, self.time).into())
                .into_iter()
                .collect(),
            size,
            hash: Some(model::Hash([7; 32])),
            md5: None,
            mime_type: "text/plain".into(),
            policy: "EC22".parse().unwrap(),
            properties: Properties::new(),
            delete_at: None,
            precondition: Precondition::None,
            delete_grace: 1000,
        }
    }

    /// Sets the extent of a commit, and stages its metachunks if they do not fit in the command.
    pub(super) fn set_extent(&mut self, commit: &mut Commit, extent: &Extent) {
        commit.size = extent.length();
        commit.extents = vec![self.stage_if_long(&commit.container, commit.incarnation, extent)];
    }

    /// Converts an extent for a command, and stages its metachunks if they do not fit in the command.
    pub(super) fn stage_if_long(
        &mut self,
        container: &ContainerId,
        incarnation: u64,
        extent: &Extent,
    ) -> CommitExtent {
        let mut commit_extent = CommitExtent::from(extent.clone());
        if extent.metachunks.len() > crate::MAX_INLINE_METACHUNKS {
            for page in pages(container, incarnation, extent) {
                self.apply_ok(Command::StagePage(Box::new(page)));
            }
            commit_extent.chunk_map = ChunkMapSource::Staged(extent.metachunks.len() as u32);
        }
        commit_extent
    }

    /// Commits a new version of `size` bytes.
    pub(super) fn put(&mut self, container: &ContainerId, object: &str, size: u64) -> Version {
        let commit = self.build_commit(container, object, size);
        self.put_commit(commit)
    }

    pub(super) fn put_commit(&mut self, commit: Commit) -> Version {
        match self.apply_ok(Command::Commit(Box::new(commit))) {
            CommandResponse::Committed { version, .. } => version,
            other => panic!("{other:?}"),
        }
    }

    /// The revisions of an object, newest first, each with whether it is a delete marker.
    pub(super) fn versions(&self, container: &ContainerId, object: &str) -> Vec<(Version, bool)> {
        let query = model::ListQuery {
            prefix: object.into(),
            limit: 10_000,
            versions: true,
            ..Default::default()
        };
        let page = read::list_objects(&self.memory, container, &query).unwrap();
        assert_eq!(page.next, None);
        let entries = page.items.into_iter().filter_map(|item| match item {
            model::ListedName::Entry(e) if e.name.as_str() == object => Some((e.version, e.marker)),
            _ => None,
        });
        entries.collect()
    }

    /// Returns the whole outbox, and marks it as delivered.
    pub(super) fn drain_outbox(&mut self) -> Vec<ContainerState> {
        let states = self.outbox();
        let indexes = states.iter().map(|s| s.index).collect();
        self.apply_ok(Command::OutboxDelivered { indexes });
        states
    }

    pub(super) fn outbox(&self) -> Vec<ContainerState> {
        let batch = read::outbox(&self.memory, 0, 1000).unwrap();
        assert!(!batch.more);
        assert_eq!(read::status(&self.memory).unwrap().outbox, batch.states.len() as u64);
        batch.states.into_iter().map(|dated| dated.state).collect()
    }

    pub(super) fn deletions(&self) -> Vec<read::DueDeletion> {
        let due = read::due_deletions(&self.memory, LogTime::MIN, LogTime::MAX, 1_000_000).unwrap();
        assert_eq!(read::status(&self.memory).unwrap().deletions, due.len() as u64);
        due
    }

    pub(super) fn repairs(&self) -> Vec<read::QueuedRepair> {
        let repairs = read::repairs(&self.memory, None, 1_000_000).unwrap();
        assert_eq!(read::status(&self.memory).unwrap().repairs, repairs.len() as u64);
        repairs
    }
}

pub(super) fn container_id(account: &str, container: &str) -> ContainerId {
    ContainerId::of(&account.parse().unwrap(), &container.parse().unwrap())
}

pub(super) fn blob(container: &ContainerId, number: u32) -> BlobId {
    let mut random = [0; 14];
    random[..4].copy_from_slice(&number.to_be_bytes());
    BlobId::new(container.slot(), random)
}

pub(super) const EC22: Method = Method::Erasure { data: 2, parity: 2 };

/// An extent of `size` bytes in `metachunks` metachunks, each EC 2+2 on the volumes 1 to 4.
pub(super) fn extent(blob: BlobId, size: u64, metachunks: u64, time: u64) -> Extent {
    let metachunk = |number: u64| Metachunk {
        length: size / metachunks + u64::from(number < size % metachunks),
        write: WriteId::new(time / 1000, 5),
        volumes: (1..=4).map(|v| Some(VolumeId(v))).collect(),
        rewritten: Vec::new(),
        compression: None,
    };
    Extent {
        blob,
        origin: blob,
        policy: "EC22".parse().unwrap(),
        method: EC22,
        chunk_blocks: 16,
        metachunks: (0..metachunks).map(metachunk).collect(),
    }
}

pub(super) fn create_container(account: &str, name: &str, versioning: Versioning) -> Command {
    Command::CreateContainer(CreateContainer {
        account: account.parse().unwrap(),
        container: name.parse().unwrap(),
        policy: None,
        versioning,
        quota: None,
        properties: Properties::new(),
    })
}

pub(super) fn delete(container: &ContainerId, object: &str, version: Option<Version>) -> Command {
    Command::DeleteObject(DeleteObject {
        container: *container,
        object: object.parse().unwrap(),
        version,
        is_expiry: false,
        marker_policy_if_missing: None,
        precondition: Precondition::None,
        delete_grace: 1000,
    })
}

pub(super) fn properties(pairs: &[(&str, &str)]) -> Properties {
    pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
}

/// The extents of a commit whose chunk maps are in the command, not staged.
pub(super) fn extents_of(commit: &Commit) -> Vec<Extent> {
    commit.extents.iter().map(extent_of).collect()
}

pub(super) fn extent_of(extent: &CommitExtent) -> Extent {
    let ChunkMapSource::Inline(metachunks) = &extent.chunk_map else {
        panic!("the chunk map is staged")
    };
    Extent {
        blob: extent.blob,
        origin: extent.origin,
        policy: extent.policy.clone(),
        method: extent.method,
        chunk_blocks: extent.chunk_blocks,
        metachunks: metachunks.clone(),
    }
}

/// All chunks of some extents.
pub(super) fn chunks_of(extents: &[Extent]) -> Vec<(VolumeId, ChunkName)> {
    extents.iter().flat_map(Extent::chunks).collect()
}

/// The pages of an extent, as they are staged.
pub(super) fn pages(container: &ContainerId, incarnation: u64, extent: &Extent) -> Vec<StagePage> {
    let page = |(page, metachunks): (u32, &[Metachunk])| StagePage {
        container: *container,
        incarnation,
        blob: extent.blob,
        method: extent.method,
        chunk_blocks: extent.chunk_blocks,
        page,
        metachunks: metachunks.to_vec(),
    };
    (0..).zip(extent.metachunks.chunks(crate::METACHUNKS_PER_PAGE)).map(page).collect()
}
