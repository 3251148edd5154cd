//! Edits the stores of a restore until its partitions agree with each other.
//!
//! The partitions may come from different sources, so any of them may be days older than another. Each submodule mends
//! one kind of record that refers to another partition. No mend loses a version, grants a right, or hands anybody
//! another account's bucket. This crate's `DECISIONS.md` has a table of all such records.

mod accounts;
mod editor;
mod keys;
mod mirrors;
mod names;
mod notes;
mod policies;
#[cfg(test)]
mod tests;
mod volumes;

pub(super) use editor::StateEditor;

use model::{Node, PartitionId};
use state::Failure;
use std::collections::BTreeMap;

impl StateEditor {
    /// Begins the recovery in every partition, with `node` as the only member, and makes the partitions agree. `times` has
    /// the date of each partition's state; a partition without one is empty.
    ///
    /// Returns the messages for the operator, about what was changed and what cannot be mended.
    pub fn begin_recovery(
        &mut self,
        node: &Node,
        times: &BTreeMap<PartitionId, u64>,
    ) -> Result<Vec<String>, Failure> {
        let map = self.begin_generation(node, times)?;
        let mut references = BTreeMap::new();
        for partition in &map.partitions {
            references.insert(partition.id, state::restore::references(&*self.view(partition.id))?);
        }
        let buckets = self.mend_accounts(&map)?;
        self.mend_names(&map, &buckets)?;
        self.mend_keys(&map, &references, &buckets)?;
        self.mend_volumes(&map, &references)?;
        self.mend_policies(&map, &references)?;
        self.mend_mirrors(&buckets)?;
        Ok(self.notes.sentences())
    }
}
