//! Everything that a gateway does for a second site. The crate `replication` has the format of the calls between sites.
//!
//! - `api`: the handlers of the replica API, which a gateway serves on its S3 port.
//! - `bucket`: the job that sends a bucket's changes to a replica or a copy.
//! - `account`: the job of a mirrored account.
//! - `replica`: brings a site's buckets in line with its role.
//! - `orders`: the procedures of `cairn replication`.
//! - `source_settings`: what a source sends of a bucket's settings.
//! - `stored_data`: the bytes that the sites check and heal.

mod account;
mod api;
mod bucket;
pub mod orders;
mod replica;
mod source_settings;
mod stored_data;

pub use replica::{kept, unsent};

use bucket::ReplicationJobs;
use futures::future::{BoxFuture, join};
use gateway::{Gateway, ReplicaApi};
use jobs::schedule;

/// The handlers for [`gateway::serve()`].
pub const REPLICA_API: ReplicaApi = ReplicaApi {
    bucket: |call, bucket| Box::pin(api::serve::serve(call, bucket)),
    account: |call, account| Box::pin(api::account::serve(call, account)),
};

/// The jobs of buckets and accounts, for [`jobs::run`]. They never end.
pub fn jobs(gateway: Gateway) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let control = gateway.workers.replication.clone();
        let buckets = schedule::run(control, || ReplicationJobs::new(&gateway));
        join(buckets, account::run(&gateway)).await;
    })
}
