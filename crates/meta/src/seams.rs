//! The injected dependencies of a node, which differ between production and simulation.

use disk::Disk;
use kvstore::Store;
use model::{Clock, Random};
use std::sync::Arc;
use transport::Connect;

/// The clock, disk, connections and stores that a node uses. Production and simulation each supply their own.
#[derive(Clone)]
pub struct Seams {
    /// The file system.
    pub disk: Arc<dyn Disk>,
    /// Connects to other nodes and to chunk servers.
    pub connector: Arc<dyn Connect>,
    /// The clock, in microseconds since 1970.
    pub clock: Clock,
    /// Fills a buffer with random bytes.
    pub random: Random,
    /// Opens the state store of each partition of a data directory.
    pub stores: Arc<dyn OpenStores>,
}

impl Seams {
    /// `N` random bytes.
    pub fn random_bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        (self.random)(&mut bytes);
        bytes
    }
}

/// Opens state stores.
pub trait OpenStores: Send + Sync + 'static {
    /// The stores in `dir`, created if it is missing; `dir` is left alone if it cannot be opened.
    fn open(&self, dir: &std::path::Path) -> Result<Arc<dyn PartitionStores>, kvstore::Error>;
}

/// The state stores of a data directory.
pub trait PartitionStores: Send + Sync + 'static {
    /// The store of one partition, empty if it is new.
    fn partition(&self, name: &str) -> Result<Arc<dyn Store>, kvstore::Error>;

    /// Makes every sync ask `check` for space before it begins.
    fn set_space_check(&self, _check: kvstore::SpaceCheck) {}

    /// Deletes the files that all stores share, which keep the values of removed keys.
    fn replace_journal(&self) -> Result<(), kvstore::Error> {
        Ok(())
    }
}
