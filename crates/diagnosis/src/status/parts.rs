//! The parts of [`NodeFacts`](super::NodeFacts).

use model::{AccountName, ContainerName, PolicyName, Worker};
use std::time::Duration;

/// The copies of a single server's metadata on its volumes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyStatus {
    /// Whether the operator has switched the copies off.
    pub is_off: bool,
    /// The number of copies that are kept up to date.
    pub current: u32,
    /// The number of copies that a start needs to take the metadata over; 0 before the first copy is complete.
    pub needed: u32,
    /// The time for which an acknowledged change may be missing from the copies.
    pub lag: Duration,
    /// The number of volumes that would be lost together with the metadata.
    pub volumes_on_system_disk: u32,
    /// Why changes are not copied to enough disks.
    pub trouble: Option<String>,
}

/// What the data disks of a single server hold of its secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareStatus {
    /// The working disks that have a share.
    pub disks: u32,
    /// The number of disks that give the secret together.
    pub needed: u32,
    /// Why shares cannot be read or written.
    pub trouble: Option<String>,
}

/// A bucket that has a storage policy of its own.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PolicyUse {
    /// The policy.
    pub policy: PolicyName,
    /// The bucket's account.
    pub account: AccountName,
    /// The bucket.
    pub bucket: ContainerName,
}

/// A faulty link, as the daemon at one end sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultyLink {
    /// The daemon's address, or the name of a gateway.
    pub from: String,
    /// The server's address.
    pub to: String,
    /// What is wrong.
    pub fault: LinkFault,
}

/// What is wrong with a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFault {
    /// Nothing arrives.
    Broken,
    /// Only small messages arrive.
    LosesLargePackets,
    /// A probe takes this many milliseconds, many times as long as on the daemon's other links.
    Slow(u32),
}

/// The state of a worker in one gateway.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewayWorker {
    /// The worker.
    pub worker: Worker,
    /// The gateway's host and first port.
    pub gateway: String,
    /// Whether a job is running.
    pub busy: bool,
    /// Recent throughput, in units of work per second.
    pub per_second: u64,
    /// A recent panic.
    pub trouble: Option<String>,
}
