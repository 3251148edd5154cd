//! Builds the errors with a [`ErrorCause`] that several crates send.
//!
//! Release 0.5 knows no causes, and matches these sentences. The test `the_texts_do_not_change` keeps them.

use crate::{
    AccountName, ContainerName, Error, ErrorCause, ErrorKind, PartitionId, ReplicaRefusal, SetId,
    Subject,
};
use std::time::Duration;

/// Ends the rejection of a write to a frozen or fenced container.
pub const FROZEN_UNTIL_THAWED: &str = "is frozen until somebody thaws it";

pub(crate) fn frozen_until_thawed(container: &ContainerName) -> Error {
    let message = format!("bucket {container} {FROZEN_UNTIL_THAWED}");
    Error::new(ErrorKind::Conflict, Subject::Container, message).with_cause(ErrorCause::Frozen)
}

pub(crate) fn frozen_for_snapshot(container: &ContainerName) -> Error {
    let message = format!("bucket {container} is frozen while a snapshot of it is made");
    Error::new(ErrorKind::Unavailable, Subject::Container, message).with_cause(ErrorCause::Frozen)
}

/// [`ErrorCause::Frozen`], for a new bucket in an account whose writes another site takes.
pub fn account_fenced(account: &AccountName) -> Error {
    let message = format!(
        "account {account} is fenced, because another site takes its writes: create the bucket \
         there; here the account {FROZEN_UNTIL_THAWED}"
    );
    Error::new(ErrorKind::Conflict, Subject::Container, message).with_cause(ErrorCause::Frozen)
}

impl ReplicaRefusal {
    /// The error for a container.
    pub fn error(self, container: &ContainerName) -> Error {
        let message = format!("bucket {container} {}", self.ending());
        Error::new(ErrorKind::Conflict, Subject::Container, message)
            .with_cause(ErrorCause::Replica(self))
    }

    /// The end of the message, after the container's name.
    pub(super) fn ending(self) -> &'static str {
        match self {
            Self::ReadOnly => {
                "is a read-only replica; to make it writable, end its import with `cairn import \
                 --finish`, or its mirror with `cairn replication promote`"
            }
            Self::NotReplica => "is not a replica; `cairn replication accept` makes it one",
            Self::SessionEnded => "has ended this session, because of a later session or a restore",
            Self::OtherSource => {
                "is the replica of another source; `cairn replication accept --discard` gives up its objects"
            }
            Self::SourceRestored => {
                "may have newer data than its source, which was restored from a backup"
            }
        }
    }
}

/// [`ErrorCause::NeedsLevel`], for a command that cannot enter the log of a partition at `level`.
pub fn partition_needs_level(needed: u32, level: u32) -> Error {
    Error::unavailable(format!(
        "the request needs feature level {needed}, and the partition is at level {level}: run \
         `cairn cluster upgrade`, then repeat the request"
    ))
    .with_cause(ErrorCause::NeedsLevel)
}

/// [`ErrorCause::NeedsLevel`], for a metadata node whose release does not know the level.
pub fn node_needs_level(needed: u32) -> Error {
    Error::unavailable(format!(
        "the request needs feature level {needed}, and a metadata node runs an older release: \
         install the new one on every node; a cluster then needs `cairn cluster upgrade`"
    ))
    .with_cause(ErrorCause::NeedsLevel)
}

/// Builds [`ErrorCause::NeedsEncryption`].
pub fn needs_encryption(bucket: &str) -> Error {
    let message = format!(
        "bucket {bucket} has default encryption, and this write is not encrypted. A link or an \
         append cannot encrypt: upload the whole object. An upload needs S3, Swift, or a current \
         client and feature level 12"
    );
    Error::new(ErrorKind::Invalid, Subject::Policy, message).with_cause(ErrorCause::NeedsEncryption)
}

/// [`ErrorCause::Suspended`]. `who` is the user or its account.
pub(crate) fn suspended(who: &str) -> Error {
    let message = format!("{who} is suspended: ask an operator to lift the suspension");
    Error::new(ErrorKind::Unauthenticated, Subject::User, message).with_cause(ErrorCause::Suspended)
}

/// Builds [`ErrorCause::WrongPassword`].
pub fn wrong_password() -> Error {
    Error::new(ErrorKind::Unauthenticated, Subject::User, "the user or the password is wrong")
        .with_cause(ErrorCause::WrongPassword)
}

/// Builds [`ErrorCause::LoginThrottled`]. The kind is *unauthenticated* or *exhausted*.
pub fn login_throttled(kind: ErrorKind, wait: Duration) -> Error {
    let seconds = wait.as_secs_f32().ceil() as u32;
    Error::new(kind, Subject::User, format!("too many failed logins: try again in {seconds} s"))
        .with_cause(ErrorCause::LoginThrottled { seconds })
}

/// Builds [`ErrorCause::JoinClockSkew`].
pub fn join_clock_skew(skew_micros: u64) -> Error {
    let seconds = skew_micros as f64 / 1e6;
    Error::unavailable(format!("the new node's clock is off by {seconds:.1} s: synchronise it"))
        .with_cause(ErrorCause::JoinClockSkew)
}

/// Builds [`ErrorCause::LeaderUnresponsive`]. The kind is *unavailable*, or *indeterminate* for a write.
pub fn leader_unresponsive(kind: ErrorKind, partition: PartitionId, outage: Duration) -> Error {
    let message = format!(
        "the leader of partition {partition} has not responded for {} s: see `cairn cluster status`",
        outage.as_secs()
    );
    Error::new(kind, Subject::Request, message)
        .with_cause(ErrorCause::LeaderUnresponsive(partition))
}

/// Builds [`ErrorCause::Overloaded`] from the error of a call that has timed out.
pub fn overloaded(kind: ErrorKind, timeout: &str) -> Error {
    let message =
        format!("{timeout}; the store is overloaded: send fewer requests, and see `cairn top`");
    Error::new(kind, Subject::Request, message).with_cause(ErrorCause::Overloaded)
}

/// Builds [`ErrorCause::TooManyTransfers`].
pub fn too_many_transfers() -> Error {
    Error::unavailable(
        "this chunk server has too many concurrent transfers: run fewer at a time, or raise its \
         `transfer_memory`",
    )
    .with_cause(ErrorCause::TooManyTransfers)
}

/// Builds [`ErrorCause::Overloaded`] for a transfer that the volumes' queues do not serve in time.
pub fn disks_overloaded() -> Error {
    Error::unavailable(
        "too many concurrent transfers wait for the disks or for the `transfer_memory` of chunk \
         servers: run fewer at a time, and see `cairn top`",
    )
    .with_cause(ErrorCause::Overloaded)
}

/// Builds [`ErrorCause::VolumesStayDown`] from the reason for which a metachunk cannot be placed.
pub fn volumes_stay_down(reason: &str) -> Error {
    let message =
        format!("{reason}; too many volumes are down for uploads: see `cairn cluster status`");
    Error::new(ErrorKind::Unavailable, Subject::Volume, message)
        .with_cause(ErrorCause::VolumesStayDown)
}

/// Builds [`ErrorCause::SetStaysDown`] from what has failed.
pub fn set_stays_down(failure: &str, set: SetId) -> Error {
    Error::unavailable(format!(
        "{failure}, because replica set {set} has stopped responding: see `cairn member list`"
    ))
    .with_cause(ErrorCause::SetStaysDown)
}
