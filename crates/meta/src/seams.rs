//! The parts of a node that production and the simulation bring themselves.

use disk::Disk;
use std::sync::Arc;
use store::Store;
use transport::Connect;

/// The clock, in microseconds since 1970.
pub type Clock = Arc<dyn Fn() -> u64 + Send + Sync>;
/// Fills a buffer with random bytes.
pub type Random = Arc<dyn Fn(&mut [u8]) + Send + Sync>;

/// The clock, disks, connections and stores that a node uses: production and simulation bring their
/// own.
#[derive(Clone)]
pub struct Seams {
    /// Where files are.
    pub disk: Arc<dyn Disk>,
    /// How other nodes and chunk servers are reached.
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
    pub fn bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        (self.random)(&mut bytes);
        bytes
    }
}

/// Opens state stores.
pub trait OpenStores: Send + Sync + 'static {
    /// The stores in `dir`, created if it is missing; `dir` is left alone if it cannot be opened.
    fn open(&self, dir: &std::path::Path) -> Result<Arc<dyn PartitionStores>, store::Error>;
}

/// The state stores of a data directory.
pub trait PartitionStores: Send + Sync + 'static {
    /// The store of one partition, empty if it is new.
    fn partition(&self, name: &str) -> Result<Arc<dyn Store>, store::Error>;
}
