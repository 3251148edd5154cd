//! Builds and recognizes the errors that their kind and subject do not identify.
//!
//! Such an error has a code, which travels in a trailer. Release 0.5 has no codes and matches the texts, so keep these
//! while it is the previous release. An error without a code is recognized by its text too.
//!
//! A name in a message can contain any of the texts. So a condition also has a fixed kind, and its text a fixed place.

mod code;
mod replica;

pub use replica::ReplicaRefusal;

use crate::{AccountName, ContainerName, Error, ErrorKind, PartitionId, SetId, Subject};
use std::time::Duration;

/// Precedes the trace ID that the client library appends to a message. A closing parenthesis follows the ID.
pub const TRACE_PREFIX: &str = " (trace ";

pub(crate) const MAX_TRACE_ID_BYTES: usize = 128;

/// Ends the rejection of a write to a frozen or fenced container.
pub const FROZEN_UNTIL_THAWED: &str = "is frozen until somebody thaws it";

/// Ends the rejection of a snapshot of a frozen container.
pub const FROZEN_FOR_GOOD: &str = "is frozen for good";

/// The client library's advice after a wrong password. The command line replaces it with its own.
pub const CHECK_CREDENTIALS: &str = "; check the credentials that the client was created with";

/// Begins the only conflicts about a container that end with a name. Add no other such conflict.
const OTHER_JOB: &str = "another job ";

const QUOTA_EXCEEDED: &str = "the write exceeds a quota";

const NEEDS_LEVEL: &str = "the request needs feature level";

const NEEDS_ENCRYPTION: &str = "has default encryption, and this write is not encrypted. A link or an \
    append cannot encrypt: upload the whole object. An upload needs S3, Swift, or a current client and \
    feature level 12";

const USER_SUSPENDED: &str = "the user is suspended: ask an operator to lift the suspension";

const ACCOUNT_SUSPENDED: &str =
    "the user's account is suspended: ask an operator to lift the suspension";

const WRONG_PASSWORD: &str = "the user or the password is wrong";

/// How the metadata nodes of release 0.5 say [`ErrorCondition::WrongPassword`].
pub const WRONG_PASSWORD_IN_0_5: &str = "the user or the key is wrong";

const LOGIN_THROTTLED: &str = "too many failed logins: try again in ";

const JOIN_CLOCK_SKEW: &str = "the new node's clock is off";

const LEADER_OF: &str = "the leader of partition ";

const NOT_RESPONDED: &str = " has not responded for ";

const OVERLOADED: &str = "the store is overloaded: send fewer requests, and see `cairn top`";

const DISKS_OVERLOADED: &str = "too many concurrent transfers wait for the disks or for the `transfer_memory` of \
     chunk servers: run fewer at a time, and see `cairn top`";

const VOLUMES_STAY_DOWN: &str = "too many volumes are down for uploads: see `cairn cluster status`";

const SET_STAYS_DOWN: &str = " has stopped responding: see `cairn member list`";

/// Part of the error of a metadata node whose disk is too full for any command.
pub const NOT_EVEN_DELETES: &str = "the node accepts no changes, not even deletes";

/// The cause of a failed TLS handshake with a daemon whose key is not trusted.
pub const OTHER_PUBLIC_KEY: &str = "the daemon presented another public key than expected: its cluster secret \
     differs from the one that this secret file or these credentials belong to";

/// The response of a chunk server whose transfer memory is used up.
pub const TOO_MANY_TRANSFERS: &str = "this chunk server has too many concurrent transfers: run fewer at a time, or \
     raise its `transfer_memory`";

/// The failure that a chunk server reports for its volumes in the last heartbeat of a clean shutdown.
pub const SERVER_STOPPED: &str = "its server was stopped";

/// Begins the error for a server outside the cluster whose certificate is not trusted.
pub const UNTRUSTED_CERTIFICATE: &str = "the certificate of";

/// Precedes the action in the rejection of an access policy whose statement does not fit that action.
pub const STATEMENT_NEVER_APPLIES: &str = "a statement can never apply to";

/// A cause of failure that callers react to, and that the kind and the subject of an [`Error`] do not identify.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorCondition {
    /// The container is frozen or fenced: permanently if the error is a *conflict*, and otherwise for a snapshot.
    Frozen,
    /// The write exceeds a quota in the properties of a container or an account.
    QuotaExceeded,
    /// A replica, or a container that should be one, has rejected the call.
    Replica(ReplicaRefusal),
    /// The call needs a higher feature level. Callers do not retry, because only an operator can upgrade.
    NeedsLevel,
    /// The bucket has default encryption. The library repeats an upload with a key.
    NeedsEncryption,
    /// A login has the right key, but the user or its account is suspended.
    Suspended,
    /// Too many logins have failed.
    LoginThrottled {
        /// How long the client must wait.
        seconds: u32,
    },
    /// The clock of a joining node differs too much from the cluster's.
    JoinClockSkew,
    /// A gateway has given up a call early, because this partition has had no responsive leader for longer than an
    /// election takes.
    LeaderUnresponsive(PartitionId),
    /// A daemon has another cluster secret. TLS and gRPC put their own words around the text, so rely on this condition
    /// only after a call that has no user's names.
    OtherPublicKey,
    /// A call has waited until its deadline for nodes or disks that work, but are too busy. A write may still be applied if the
    /// error is *indeterminate*.
    Overloaded,
    /// Too few volumes accept chunks, and the others have been down for longer than a restart takes.
    VolumesStayDown,
    /// The disk of a metadata node is so full that deleting objects fails too.
    DeletesRefused,
    /// The call needs another replica set, which has had no leader for longer than an election takes.
    SetStaysDown,
    /// A login has an unknown user or a wrong password.
    WrongPassword,
    /// The client gets no response from a server in the cluster map. The message has advice about the network.
    Unreachable,
}

impl Error {
    /// The condition that this error reports, if any. A trace ID in the message makes no difference.
    pub fn condition(&self) -> Option<ErrorCondition> {
        self.code.or_else(|| self.condition_in_message())
    }

    fn condition_in_message(&self) -> Option<ErrorCondition> {
        use ErrorKind::{
            Conflict, Exhausted, Indeterminate, Invalid, Unauthenticated, Unavailable,
        };
        let message = without_trace_id(&self.message);
        match (self.kind, self.subject) {
            (Unavailable, Subject::Container) => Some(ErrorCondition::Frozen),
            (Conflict, Subject::Container) => container_conflict(message),
            (Exhausted, _) if message.starts_with(QUOTA_EXCEEDED) => {
                Some(ErrorCondition::QuotaExceeded)
            }
            (Exhausted, Subject::Node) if message.contains(NOT_EVEN_DELETES) => {
                Some(ErrorCondition::DeletesRefused)
            }
            (Invalid, Subject::Policy) if asks_for_encryption(message) => {
                Some(ErrorCondition::NeedsEncryption)
            }
            (Unauthenticated | Exhausted, Subject::User) => login_condition(message),
            (Unavailable, _) if message.starts_with(NEEDS_LEVEL) => {
                Some(ErrorCondition::NeedsLevel)
            }
            (Unavailable, _) if message.starts_with(JOIN_CLOCK_SKEW) => {
                Some(ErrorCondition::JoinClockSkew)
            }
            (Unavailable, Subject::Volume) if message.ends_with(VOLUMES_STAY_DOWN) => {
                Some(ErrorCondition::VolumesStayDown)
            }
            (Unavailable, Subject::Request) if message.ends_with(SET_STAYS_DOWN) => {
                Some(ErrorCondition::SetStaysDown)
            }
            (Unavailable | Indeterminate, Subject::Request)
                if message.ends_with(OVERLOADED) || message.ends_with(DISKS_OVERLOADED) =>
            {
                Some(ErrorCondition::Overloaded)
            }
            (Unavailable | Indeterminate, Subject::Request) => {
                let has_other_key = message.contains(OTHER_PUBLIC_KEY);
                unresponsive_leader(message)
                    .or(has_other_key.then_some(ErrorCondition::OtherPublicKey))
            }
            _ => None,
        }
    }
}

fn without_trace_id(message: &str) -> &str {
    let Some((before, after)) = message.rsplit_once(TRACE_PREFIX) else { return message };
    if after.strip_suffix(')').is_some_and(is_trace_id) { before } else { message }
}

/// The syntax of a trace ID, which lets the ID be told from the message before it.
pub(crate) fn is_trace_id(text: &str) -> bool {
    (1..=MAX_TRACE_ID_BYTES).contains(&text.len())
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_.:/=+".contains(&b))
}

/// Only the ending identifies these conflicts, because a server may put the failed step before the message.
fn container_conflict(message: &str) -> Option<ErrorCondition> {
    if message.starts_with(OTHER_JOB) {
        return None;
    }
    if message.ends_with(FROZEN_UNTIL_THAWED) || message.ends_with(FROZEN_FOR_GOOD) {
        return Some(ErrorCondition::Frozen);
    }
    ReplicaRefusal::of_message(message).map(ErrorCondition::Replica)
}

fn asks_for_encryption(message: &str) -> bool {
    message.starts_with("bucket ") && message.ends_with(NEEDS_ENCRYPTION)
}

fn login_condition(message: &str) -> Option<ErrorCondition> {
    if message == USER_SUSPENDED || message == ACCOUNT_SUSPENDED {
        return Some(ErrorCondition::Suspended);
    }
    if message == WRONG_PASSWORD || message == WRONG_PASSWORD_IN_0_5 {
        return Some(ErrorCondition::WrongPassword);
    }
    let number = message.strip_prefix(LOGIN_THROTTLED)?.strip_suffix(" s")?;
    Some(ErrorCondition::LoginThrottled { seconds: number.parse().ok()? })
}

fn unresponsive_leader(message: &str) -> Option<ErrorCondition> {
    let (number, _) = message.strip_prefix(LEADER_OF)?.split_once(NOT_RESPONDED)?;
    Some(ErrorCondition::LeaderUnresponsive(PartitionId(number.parse().ok()?)))
}

/// Whether a text quotes the operating system's error for a full disk or an exceeded disk quota. For libraries that
/// report causes only as text.
pub fn mentions_full_disk(text: &str) -> bool {
    text.contains("(os error 28)") || text.contains("(os error 122)")
}

pub(crate) fn frozen_until_thawed(container: &ContainerName) -> Error {
    let message = format!("container {container} {FROZEN_UNTIL_THAWED}");
    Error::new(ErrorKind::Conflict, Subject::Container, message)
        .with_condition(ErrorCondition::Frozen)
}

pub(crate) fn frozen_for_snapshot(container: &ContainerName) -> Error {
    let message = format!("container {container} is frozen while a snapshot of it is made");
    Error::new(ErrorKind::Unavailable, Subject::Container, message)
        .with_condition(ErrorCondition::Frozen)
}

/// [`ErrorCondition::Frozen`], for a new bucket in an account whose writes another site takes.
pub fn account_fenced(account: &AccountName) -> Error {
    let message = format!(
        "account {account} is fenced, because another site takes its writes: create the bucket \
         there; here the account {FROZEN_UNTIL_THAWED}"
    );
    Error::new(ErrorKind::Conflict, Subject::Container, message)
        .with_condition(ErrorCondition::Frozen)
}

pub(crate) fn quota_exceeded(subject: Subject, details: &str) -> Error {
    Error::new(ErrorKind::Exhausted, subject, format!("{QUOTA_EXCEEDED}: {details}"))
        .with_condition(ErrorCondition::QuotaExceeded)
}

/// [`ErrorCondition::NeedsLevel`], for a command that cannot enter the log of a partition at `level`.
pub fn partition_needs_level(needed: u32, level: u32) -> Error {
    Error::unavailable(format!(
        "{NEEDS_LEVEL} {needed}, and the partition is at level {level}: run \
         `cairn cluster upgrade`, then repeat the request"
    ))
    .with_condition(ErrorCondition::NeedsLevel)
}

/// [`ErrorCondition::NeedsLevel`], for a metadata node whose release does not know the level.
pub fn node_needs_level(needed: u32) -> Error {
    Error::unavailable(format!(
        "{NEEDS_LEVEL} {needed}, and a metadata node runs an older release: install the new one on \
         every node; a cluster then needs `cairn cluster upgrade`"
    ))
    .with_condition(ErrorCondition::NeedsLevel)
}

/// Builds [`ErrorCondition::NeedsEncryption`].
pub fn needs_encryption(bucket: &str) -> Error {
    Error::new(ErrorKind::Invalid, Subject::Policy, format!("bucket {bucket} {NEEDS_ENCRYPTION}"))
        .with_condition(ErrorCondition::NeedsEncryption)
}

pub(crate) fn user_suspended() -> Error {
    Error::new(ErrorKind::Unauthenticated, Subject::User, USER_SUSPENDED)
        .with_condition(ErrorCondition::Suspended)
}

pub(crate) fn account_suspended() -> Error {
    Error::new(ErrorKind::Unauthenticated, Subject::User, ACCOUNT_SUSPENDED)
        .with_condition(ErrorCondition::Suspended)
}

/// Builds [`ErrorCondition::WrongPassword`].
pub fn wrong_password() -> Error {
    Error::new(ErrorKind::Unauthenticated, Subject::User, WRONG_PASSWORD)
        .with_condition(ErrorCondition::WrongPassword)
}

/// Builds [`ErrorCondition::LoginThrottled`]. The kind is *unauthenticated* or *exhausted*.
pub fn login_throttled(kind: ErrorKind, wait: Duration) -> Error {
    let seconds = wait.as_secs_f32().ceil() as u32;
    Error::new(kind, Subject::User, format!("{LOGIN_THROTTLED}{seconds} s"))
        .with_condition(ErrorCondition::LoginThrottled { seconds })
}

/// Builds [`ErrorCondition::JoinClockSkew`].
pub fn join_clock_skew(skew_micros: u64) -> Error {
    let seconds = skew_micros as f64 / 1e6;
    Error::unavailable(format!("{JOIN_CLOCK_SKEW} by {seconds:.1} s: synchronise it"))
        .with_condition(ErrorCondition::JoinClockSkew)
}

/// Builds [`ErrorCondition::LeaderUnresponsive`]. The kind is *unavailable*, or *indeterminate* for a write.
pub fn leader_unresponsive(kind: ErrorKind, partition: PartitionId, outage: Duration) -> Error {
    let seconds = outage.as_secs();
    let message =
        format!("{LEADER_OF}{partition}{NOT_RESPONDED}{seconds} s: see `cairn cluster status`");
    Error::new(kind, Subject::Request, message)
        .with_condition(ErrorCondition::LeaderUnresponsive(partition))
}

/// Builds [`ErrorCondition::Overloaded`] from the error of a call that has timed out.
pub fn overloaded(kind: ErrorKind, timeout: &str) -> Error {
    let is_marked = timeout.ends_with(OVERLOADED);
    let message = if is_marked { timeout.to_owned() } else { format!("{timeout}; {OVERLOADED}") };
    Error::new(kind, Subject::Request, message).with_condition(ErrorCondition::Overloaded)
}

/// Builds [`ErrorCondition::Overloaded`] for a transfer that the volumes' queues do not serve in time.
pub fn disks_overloaded() -> Error {
    Error::unavailable(DISKS_OVERLOADED).with_condition(ErrorCondition::Overloaded)
}

/// Builds [`ErrorCondition::VolumesStayDown`] from the reason for which a metachunk cannot be placed.
pub fn volumes_stay_down(reason: &str) -> Error {
    Error::new(ErrorKind::Unavailable, Subject::Volume, format!("{reason}; {VOLUMES_STAY_DOWN}"))
        .with_condition(ErrorCondition::VolumesStayDown)
}

/// Builds [`ErrorCondition::SetStaysDown`] from what has failed.
pub fn set_stays_down(failure: &str, set: SetId) -> Error {
    Error::unavailable(format!("{failure}, because replica set {set}{SET_STAYS_DOWN}"))
        .with_condition(ErrorCondition::SetStaysDown)
}

#[cfg(test)]
mod tests;
