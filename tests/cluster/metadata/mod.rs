//! Metadata nodes that hang, change their address, or start with lost, stale or corrupt data.

mod address_changes;
mod damaged_replicas;
mod directory_copies;
mod hung_nodes;
mod jobs;
