//! State stores on disk.

use crate::seams::{OpenStores, PartitionStores};
use kvstore::{FjallDatabase, Store};
use std::{path::Path, sync::Arc};

/// Opens fjall databases with a cache of a given size.
#[derive(Debug, Clone, Copy)]
pub struct FjallStores {
    /// Bytes of cache shared by all partitions.
    pub cache_bytes: u64,
}

impl OpenStores for FjallStores {
    fn open(&self, dir: &Path) -> Result<Arc<dyn PartitionStores>, kvstore::Error> {
        // A cache below 32 MiB means that memory is scarce, so the write buffers shrink with it.
        let default_bytes = kvstore::Config::default().memtables_bytes;
        let memtables_bytes = (self.cache_bytes / 4 * 3).clamp(default_bytes / 4, default_bytes);
        let config = kvstore::Config { cache_bytes: self.cache_bytes, memtables_bytes };
        Ok(Arc::new(FjallDatabase::open(dir, config)?))
    }
}

impl PartitionStores for FjallDatabase {
    fn partition(&self, name: &str) -> Result<Arc<dyn Store>, kvstore::Error> {
        FjallDatabase::partition(self, name)
    }

    fn set_space_check(&self, check: kvstore::SpaceCheck) {
        FjallDatabase::set_space_check(self, check);
    }

    fn replace_journal(&self) -> Result<(), kvstore::Error> {
        FjallDatabase::replace_journal(self)
    }
}
