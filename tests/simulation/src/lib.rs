//! Deterministic simulation testing of Cairn.
//!
//! The real metadata nodes, chunk servers, gateways and clients run on turmoil: one thread, simulated time and network,
//! and in-memory disks and state stores that lose unsynced data. A seed determines everything: the clients' operations,
//! message delays, and which machine loses power in the middle of a write. Checkers compare the clients' history and
//! the cluster's state with the invariants of the design. A seed that violates one can be replayed exactly.
//!
//! | module | contents |
//! |---|---|
//! | `run` | runs one seed through a scenario, and returns the result |
//! | `script` | lets a test order the faults of a quiet cluster, and use the client library |
//! | `cluster`, `machine` | the machines, and the daemons on them |
//! | `state_stores`, `network` | with `disk::testing`, the simulated environment of the code under test |
//! | `workload`, `faults` | client operations, and fault injection |
//! | `history`, `contents`, `observer` | the record of everything that happened |
//! | `object_model` | a sequential model of one object, which the history must match |
//! | `versions` | S3, Swift and native requests about versions and locks, and a model of their responses |
//! | `buckets`, `gateway_http` | S3 signatures, bucket names and the webhook; HTTP to a gateway |
//! | `linearizability` | the search for a valid order of operations |
//! | `version_records` | the version records after each log entry |
//! | `small` | small objects and packs after each log entry; delayed PUTs |
//! | `layouts` | the blobs of each version after each log entry, and the steps of re-encoding |
//! | `stage` | the stages of packing and re-encoding, at which faults are aimed |
//! | `raft_group` | a group's last entry and membership, as seen in a state store |
//! | `replacement` | the steps of replacing a metadata node, as seen in the state stores |
//! | `sets` | the steps of a partition's move between replica sets, and each replica's log |
//! | `sites` | two clusters: the link between them, their bucket after each log entry, its writers and operator |
//! | `disasters` | a history of writes and backups, a disaster, and the operator who recovers from it |
//! | `invariant` | the checkers, one file per invariant |

pub mod buckets;
pub mod cluster;
pub mod contents;
pub mod disasters;
pub mod faults;
pub mod gateway_http;
pub mod history;
pub mod invariant;
pub mod layouts;
pub mod linearizability;
pub mod machine;
pub mod network;
pub mod object_model;
pub mod observer;
pub mod raft_group;
pub mod random;
pub mod replacement;
pub mod run;
pub mod script;
pub mod sets;
pub mod sites;
pub mod small;
pub mod stage;
pub mod state_stores;
pub mod version_records;
pub mod versions;
pub mod workload;
