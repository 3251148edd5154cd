//! Commands of the directory, the partition that holds the cluster map and the users.

use model::{ClusterId, KeyHash, Location, Node, Policy, PolicyName, Role, UserName};
use serde::{Deserialize, Serialize};

/// Bootstraps the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitCluster {
    /// Its id, which the proposer generates randomly.
    pub cluster: ClusterId,
    /// The metadata nodes.
    pub nodes: Vec<Node>,
    /// How many data partitions there are: 1 to 4096.
    pub partitions: u32,
    pub policies: Vec<Policy>,
    /// The policy of containers that have none of their own.
    pub default_policy: PolicyName,
}

/// Registers a volume, or records that it moved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterVolume {
    /// The identity written on it.
    pub identity: String,
    /// Its server's address, `host:port`.
    pub address: String,
    pub location: Location,
    /// Its capacity in bytes.
    pub capacity: u64,
    /// Its free space in bytes.
    pub free: u64,
    /// Whether it may replace a registration that is up at another address. The leader sets this after
    /// no recent heartbeat from there. Otherwise a duplicate identity (a copied disk) is rejected.
    pub take_over: bool,
}

/// Creates or changes a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutUser {
    pub name: UserName,
    /// The role; `None` keeps the current one.
    pub role: Option<Role>,
    /// The hash of the user's key; `None` keeps the current one.
    pub key: Option<KeyHash>,
    /// Whether it must be new (and then needs a role and a key), or must exist.
    pub create: bool,
}
