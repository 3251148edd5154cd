//! 5. Replicas of a partition with the same applied index have the same state hash.
//!
//! Every batch that records a replica's applied index also carries its incremental state hash. Equal indexes must have
//! equal hashes. At the end, the hash is also compared with one computed from all records.

use std::collections::BTreeMap;

/// The checker. It remembers the first node and hash for each partition and applied index.
#[derive(Default)]
pub struct Replicas {
    first_hashes: BTreeMap<(String, Vec<u8>), (String, String)>,
}

impl Replicas {
    /// Records a replica's state hash at an applied index. Returns true if it is the first replica to get there.
    ///
    /// # Errors
    /// Another replica had a different hash.
    pub fn record_applied(
        &mut self,
        node: &str,
        partition: &str,
        applied: &[u8],
        hash: String,
    ) -> Result<bool, String> {
        let key = (partition.to_owned(), applied.to_owned());
        let Some((other, other_hash)) = self.first_hashes.get(&key) else {
            self.first_hashes.insert(key, (node.to_owned(), hash));
            return Ok(true);
        };
        if *other_hash == hash {
            return Ok(false);
        }
        Err(format!("{partition} at {applied:02x?}: {node} has {hash}, {other} had {other_hash}"))
    }
}
