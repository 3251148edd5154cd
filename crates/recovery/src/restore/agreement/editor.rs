//! Applies commands to the stores of a restore before any Raft log exists, and compares the ages of their partitions.
//!
//! A partition's *source* is the backup or the stopped node that its state was taken from. Each restore begins a new
//! *generation* of the cluster, and a *recovery*, which looks on the volumes for the objects that the restored state
//! lacks. *Log time* is the timestamp of a partition's commands. It never goes back, so it can be ahead of the clock.

use super::notes::Notes;
use kvstore::{Change, Read, Store};
use meta::{
    backup::{self, MAX_BATCH},
    conversion::{self, Accounts, GrantScan},
};
use model::{AccountName, ClusterMap, Node, PartitionId, SYSTEM_ACCOUNT, clock::is_future, level};
use state::{BeginRecovery, Command, Entry, Failure, read};
use std::{collections::BTreeMap, sync::Arc};

/// Applies commands to the stores, in place of a log.
pub(in crate::restore) struct StateEditor {
    pub stores: BTreeMap<PartitionId, Arc<dyn Store>>,
    /// The number of the generation that the restore begins.
    pub generation: u64,
    pub(super) now: u64,
    pub(super) notes: Notes,
    ages: BTreeMap<PartitionId, Age>,
    /// How many sequence numbers [`Self::next_sequence`] has issued.
    commands: u64,
}

/// The dates of a partition's state, in microseconds since 1970.
#[derive(Clone, Copy)]
struct Age {
    /// The date that the partition's source states. In a live backup, all partitions have the time of its start.
    source: u64,
    /// The later of `source` and the date of the partition's last entry.
    last_change: u64,
}

impl StateEditor {
    pub fn new(stores: BTreeMap<PartitionId, Arc<dyn Store>>, now: u64) -> Result<Self, Failure> {
        // The new generation's number is the time in seconds, but above that of every partition. The directory's alone
        // is not enough: a data partition may come from a later generation.
        let mut generation = (now / 1_000_000).max(1);
        for store in stores.values() {
            if let Some(previous) = read::recovery(&*store.snapshot())? {
                generation = generation.max(previous.era + 1);
            }
        }
        let notes = Notes::default();
        Ok(Self { stores, generation, now, notes, ages: BTreeMap::new(), commands: 0 })
    }

    /// The log index of the last command, as if the commands had filled log entries of `MAX_BATCH` commands each.
    pub fn last_index(&self) -> u64 {
        BeginRecovery::first_number(self.generation) + self.commands / MAX_BATCH as u64
    }

    pub fn apply(&mut self, id: PartitionId, command: Command) -> Result<(), Failure> {
        self.apply_at(id, self.now, command)
    }

    pub(super) fn view(&self, id: PartitionId) -> Box<dyn Read> {
        self.stores[&id].snapshot()
    }

    pub(super) fn directory(&self) -> Box<dyn Read> {
        self.view(PartitionId::DIRECTORY)
    }

    /// Writes changes that a function of [`state::restore`] has computed, and for which no command exists.
    pub(super) fn edit_directory(&self, changes: Vec<Change>) -> Result<(), Failure> {
        Ok(self.stores[&PartitionId::DIRECTORY].write(changes)?)
    }

    /// Whether partition `id` comes from a later source than partition `other`. Never true within one live backup.
    pub(super) fn is_newer(&self, id: PartitionId, other: PartitionId) -> bool {
        self.ages[&id].source > self.ages[&other].source
    }

    /// Whether the state of a partition is new enough to include a change that was made at `date`.
    pub(super) fn reaches(&self, id: PartitionId, date: u64) -> bool {
        date <= self.ages[&id].last_change
    }

    /// The number of the next command, which is unique and serves as a revision.
    pub(super) fn next_sequence(&mut self) -> u64 {
        self.commands += 1;
        backup::sequence(self.last_index(), self.commands as usize % MAX_BATCH)
    }

    /// Converts every partition, and begins its recovery. Returns the cluster map of the source.
    pub(super) fn begin_generation(
        &mut self,
        node: &Node,
        times: &BTreeMap<PartitionId, u64>,
    ) -> Result<ClusterMap, Failure> {
        let Some(map) = read::cluster_map(&*self.directory())? else {
            let why = "the backup was made before the cluster was bootstrapped";
            return Err(model::Error::invalid(why).into());
        };
        for (id, store) in &self.stores {
            let source = times.get(id).copied().unwrap_or(0);
            let last_change = source.max(read::status(&*store.snapshot())?.date.as_micros());
            self.ages.insert(*id, Age { source, last_change });
        }
        // A volume that was newer than the metadata shows that the metadata had once been rolled back.
        let was_rolled_back = !read::newer_volumes(&*self.directory())?.is_empty();
        for id in Vec::from_iter(self.stores.keys().copied()) {
            // Both come from the partition's log time, which its first command here advances.
            let time = self.unreached_time(id)?;
            let backup_time = self.state_time(id, was_rolled_back)?;
            let begin =
                BeginRecovery { generation: self.generation, backup_time, node: node.clone() };
            for command in self.conversion(&map, id)? {
                self.apply_at(id, time, command)?;
            }
            self.apply_at(id, time, Command::BeginRecovery(begin))?;
        }
        Ok(map)
    }

    /// The commands that raise a partition to the highest feature level.
    fn conversion(&self, map: &ClusterMap, id: PartitionId) -> Result<Vec<Command>, Failure> {
        let level = read::status(&*self.view(id))?.feature_level;
        if id != PartitionId::DIRECTORY {
            let system: AccountName = SYSTEM_ACCOUNT.parse()?;
            let has_system_account = map.slots.partition_of(system.slot()) == id;
            let system_account = has_system_account.then_some(system);
            return Ok(conversion::for_data_partition(level, system_account, level::HIGHEST));
        }
        let mut grantees = Accounts::new();
        if conversion::needs_grantees(level) {
            for partition in &map.partitions {
                grantees.append(&mut self.grantees(partition.id)?);
            }
        }
        Ok(conversion::for_directory(grantees, level::HIGHEST))
    }

    /// The time up to which a partition counts as complete. The recovery puts back the objects that were uploaded
    /// later.
    fn state_time(&self, id: PartitionId, was_rolled_back: bool) -> Result<u64, Failure> {
        let view = self.view(id);
        let stated = match read::recovery(&*view)? {
            // An earlier recovery was never finished, so the state may still lack the objects since that one's backup.
            Some(earlier) if earlier.finished.is_none() => earlier.backup,
            _ => self.ages[&id].source,
        };
        // The corrections below concern objects, and the directory has none.
        if id == PartitionId::DIRECTORY {
            return Ok(stated);
        }
        // A state that ran on after a rollback lacks the objects that the rollback lost, however recent its source is.
        // So no period counts as complete.
        if was_rolled_back {
            return Ok(0);
        }
        // Earlier releases dated an offline backup by when it was written, however old its state was. So the state
        // counts as complete only up to its last log entry.
        Ok(stated.min(read::status(&*view)?.log_time.as_micros()))
    }

    /// The accounts that the ACLs and bucket policies of a partition name.
    pub(super) fn grantees(&self, id: PartitionId) -> Result<Accounts, Failure> {
        let view = self.view(id);
        let mut named = Accounts::new();
        let mut next = Some(GrantScan::START);
        while let Some(scan) = next {
            next = scan.step(&*view, &mut named)?;
        }
        Ok(named)
    }

    /// A log time that is later than any that the lost cluster can have used in a partition. The recovery examines the
    /// chunks whose write ids are earlier.
    ///
    /// This is normally the present. If log time ran ahead of the clock at the backup, that lead is added.
    fn unreached_time(&self, id: PartitionId) -> Result<u64, Failure> {
        let backup_time = self.ages[&id].source;
        let log_time = read::status(&*self.view(id))?.log_time.as_micros();
        let was_ahead = backup_time > 0 && is_future(log_time, backup_time);
        let lead = if was_ahead { log_time - backup_time } else { 0 };
        Ok(self.now + lead)
    }

    fn apply_at(&mut self, id: PartitionId, time: u64, command: Command) -> Result<(), Failure> {
        let entry = Entry {
            index: self.next_sequence(),
            time,
            ahead: time - self.now,
            jump: None,
            expires: None,
            writer: None,
            request: None,
            command,
        };
        let store = &self.stores[&id];
        let applied = state::apply(&*store.snapshot(), &entry)?;
        store.write(applied.changes)?;
        Ok(applied.reply.map(drop)?)
    }
}
