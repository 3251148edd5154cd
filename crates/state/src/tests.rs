//! Tests of the state machine as a whole. `harness` has the in-memory partition, and `objects` the command builders.
//! `naive` is the reference model for `random`; `histories` has a model of its own.

mod harness;
mod objects;

mod access_keys;
mod accounts;
mod buckets;
mod classes;
mod cluster;
mod commits;
mod conditions;
mod containers;
mod dates;
mod deletes;
mod encoding;
mod encrypted;
mod expiry;
mod garbage;
mod histories;
mod identities;
mod jobs;
mod keys;
mod listings;
mod locks;
mod metadata;
mod naive;
mod purges;
mod queues;
mod quotas;
mod random;
mod recovery;
mod reencoding;
mod rejections;
mod replication;
mod requests;
mod revisions;
mod samples;
mod small;
mod snapshots;
mod staged;
mod tenants;
mod truncates;
mod uploads;
mod users;
mod versions;
mod volume_status;
