//! Edits the stores of a restore until its partitions agree with each other.
//!
//! The partitions may be days apart, in any order. Each mend loses no version, grants no right, and hands nobody another
//! account's bucket. The table in the `DECISIONS.md` of the crate `recovery` lists all that crosses partitions.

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
    /// Returns a sentence for each thing that was changed or cannot be mended.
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
