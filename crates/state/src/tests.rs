//! Tests of the crate as a whole.

mod harness;
mod objects;

mod accounts;
mod cluster;
mod commits;
mod conditions;
mod containers;
mod deletes;
mod descriptions;
mod encoding;
mod expiry;
mod histories;
mod keys;
mod listings;
mod locks;
mod naive;
mod purges;
mod queues;
mod random;
mod requests;
mod revisions;
mod samples;
mod snapshots;
mod staged;
mod truncates;
mod users;
mod versions;
