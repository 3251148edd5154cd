//! The client against a whole store: metadata node and chunk servers in this process, over
//! loopback, with real volumes. One file per family of operations.
#![allow(clippy::unwrap_used, reason = "a test may")]

mod access_keys;
mod accounts;
mod appends;
mod buckets;
mod cluster;
mod containers;
mod deadlines;
mod deletes;
mod descriptions;
mod levels;
mod links;
mod locks;
mod objects;
mod pack_repairs;
mod packs;
mod parts;
mod protections;
mod repeats;
mod revisions;
mod small;
mod snapshots;
mod tables;
mod truncates;
mod uploads;
mod volume_disk;
