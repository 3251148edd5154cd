//! Edits the stores of a restore until its partitions agree with each other.

use crate::{
    consensus::raft::{self, MAX_BATCH},
    storage::grant_scan::{self, Accounts, GrantScan},
};
use kvstore::Store;
use model::{ClusterMap, ContainerId, PartitionId, clock::is_future, level};
use state::{BeginRecovery, Command, Entry, Failure, read};
use std::{collections::BTreeMap, sync::Arc};

/// Applies commands to the stores, in place of a log.
pub(super) struct StateEditor {
    pub stores: BTreeMap<PartitionId, Arc<dyn Store>>,
    now: u64,
    pub generation: u64,
    commands: u64,
}

impl StateEditor {
    pub fn new(stores: BTreeMap<PartitionId, Arc<dyn Store>>, now: u64) -> Result<Self, Failure> {
        let previous_generation = read::recovery(&*stores[&PartitionId::DIRECTORY].snapshot())?
            .map_or(0, |recovery| recovery.era);
        Ok(Self {
            stores,
            now,
            generation: (now / 1_000_000).max(previous_generation + 1),
            commands: 0,
        })
    }

    pub fn last_index(&self) -> u64 {
        BeginRecovery::first_number(self.generation) + self.commands / MAX_BATCH as u64
    }

    pub fn apply(&mut self, id: PartitionId, command: Command) -> Result<(), Failure> {
        self.apply_at(id, self.now, command)
    }

    /// A log time that the lost cluster cannot have passed in a partition. A recovery examines the chunks with earlier
    /// write ids. If log time was ahead at the backup, the clock does not bound it.
    fn unreached_time(&self, id: PartitionId, backup_time: u64) -> Result<u64, Failure> {
        let log_time = read::status(&*self.stores[&id].snapshot())?.log_time;
        let was_ahead = backup_time > 0 && is_future(log_time, backup_time);
        let lead = if was_ahead { log_time - backup_time } else { 0 };
        Ok(self.now + lead)
    }

    fn apply_at(&mut self, id: PartitionId, time: u64, command: Command) -> Result<(), Failure> {
        self.commands += 1;
        let index = raft::sequence(self.last_index(), self.commands as usize % MAX_BATCH);
        let (store, entry) = (
            &self.stores[&id],
            Entry {
                index,
                time,
                ahead: time - self.now,
                jump: None,
                expires: None,
                writer: None,
                request: None,
                command,
            },
        );
        let applied = state::apply(&*store.snapshot(), &entry)?;
        store.write(applied.changes)?;
        Ok(applied.reply.map(drop)?)
    }

    fn suspensions_of_former_accounts(&self, map: &ClusterMap) -> Result<Vec<Command>, Failure> {
        let mut named = Accounts::new();
        for partition in &map.partitions {
            let view = self.stores[&partition.id].snapshot();
            let mut next = Some(GrantScan::START);
            while let Some(scan) = next {
                next = scan.step(&*view, &mut named)?;
            }
        }
        Ok(grant_scan::suspensions(named))
    }

    /// Raises the feature level and begins the recovery in every partition. The partitions of a backup were captured at
    /// different times, so it then refreshes each container's entry in its account's listing, including the entries of
    /// containers that no longer exist.
    pub fn begin_recovery(
        &mut self,
        begin: &BeginRecovery,
        backup_times: &BTreeMap<PartitionId, u64>,
    ) -> Result<(), Failure> {
        let Some(map) = read::cluster_map(&*self.stores[&PartitionId::DIRECTORY].snapshot())?
        else {
            return Err(model::Error::invalid(
                "the backup was made before the cluster was bootstrapped",
            )
            .into());
        };
        let directory = PartitionId::DIRECTORY;
        if read::status(&*self.stores[&directory].snapshot())?.feature_level < level::SUSPENSIONS {
            let time = self.unreached_time(directory, begin.backup_time)?;
            for command in self.suspensions_of_former_accounts(&map)? {
                self.apply_at(directory, time, command)?;
            }
        }
        for id in Vec::from_iter(self.stores.keys().copied()) {
            let begin = BeginRecovery { backup_time: backup_times[&id], ..begin.clone() };
            let time = self.unreached_time(id, begin.backup_time)?;
            self.apply_at(id, time, Command::RaiseFeatureLevel { level: level::HIGHEST })?;
            self.apply_at(id, time, Command::BeginRecovery(begin))?;
        }
        for id in map.partitions.iter().map(|partition| partition.id) {
            let (view, mut after) = (self.stores[&id].snapshot(), None);
            loop {
                let (containers, next) = read::find_containers(&*view, None, after.as_ref())?;
                for (account, container) in containers {
                    self.apply(id, Command::RefreshContainer { account, container })?;
                }
                after = next;
                if after.is_none() {
                    break;
                }
            }
            for listed in read::listed_containers(&*view) {
                let (account, container) = listed?;
                let listed = ContainerId::of(&account, &container);
                let home = map.slots.partition_of(listed.slot());
                if read::find_container(&*self.stores[&home].snapshot(), &listed)?.is_none() {
                    self.apply(home, Command::RefreshContainer { account, container })?;
                }
            }
        }
        Ok(())
    }
}
