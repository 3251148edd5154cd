//! Tests of the crate as a whole.

mod harness;
mod objects;

mod access_keys;
mod accounts;
mod buckets;
mod cluster;
mod commits;
mod conditions;
mod containers;
mod deletes;
mod descriptions;
mod encoding;
mod expiry;
mod garbage;
mod histories;
mod jobs;
mod keys;
mod listings;
mod locks;
mod naive;
mod purges;
mod queues;
mod random;
mod recovery;
mod requests;
mod revisions;
mod samples;
mod small;
mod snapshots;
mod staged;
mod standing;
mod truncates;
mod uploads;
mod users;
mod versions;
