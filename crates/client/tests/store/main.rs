//! The client against a complete cluster in this process, over loopback and with real volumes. There is one file for
//! each family of operations.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod access_keys;
mod accounts;
mod appends;
mod buckets;
mod chunk_maps;
mod cluster;
mod compression;
mod containers;
mod deadlines;
mod deletes;
mod descriptions;
mod encryption;
mod error_messages;
mod identities;
mod links;
mod locks;
mod objects;
mod pack_repairs;
mod packs;
mod parts;
mod permissions;
mod policies;
mod protections;
mod quotas;
mod readers;
mod reencoding;
mod renames;
mod replication;
mod retries;
mod revisions;
mod rewind;
mod searches;
mod small;
mod snapshots;
mod truncates;
mod uploads;
mod volume_disk;
mod writers;
