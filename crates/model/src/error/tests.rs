use super::{rejection::*, *};
use crate::{AccountName, ContainerId, ContainerName, PartitionId, SetId};
use std::time::Duration;

fn conflict(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::Conflict, Subject::Container, message)
}

/// The cause that a receiver finds if release 0.5 sends the error.
fn sent_by_0_5(error: Error) -> Option<ErrorCause> {
    error.with_encoded_cause(None).cause
}

/// An error of each builder, about a bucket or an account of this name.
fn examples(name: &str) -> Vec<Error> {
    use ReplicaRefusal::*;
    let container: ContainerName = name.parse().unwrap();
    let account: AccountName = name.parse().unwrap();
    let wait = Duration::from_millis(2500);
    let mut examples = vec![
        frozen_until_thawed(&container),
        frozen_for_snapshot(&container),
        account_fenced(&account),
        partition_needs_level(13, 12),
        node_needs_level(13),
        needs_encryption(name),
        suspended("the user"),
        suspended("the user's account"),
        login_throttled(ErrorKind::Exhausted, wait),
        join_clock_skew(1_500_000),
        leader_unresponsive(ErrorKind::Unavailable, PartitionId(3), wait),
        wrong_password(),
        overloaded(ErrorKind::Indeterminate, "no response"),
        too_many_transfers(),
        volumes_stay_down("policy EC42"),
        set_stays_down("partition 2 cannot be read", SetId(1)),
    ];
    let refusals = [ReadOnly, NotReplica, SessionEnded, OtherSource, SourceRestored];
    examples.extend(refusals.map(|refusal| refusal.error(&container)));
    examples
}

/// Names that imitate the message of a cause.
fn misleading_names() -> Vec<String> {
    examples("c").into_iter().map(|error| error.message).collect()
}

#[test]
fn the_texts_do_not_change() {
    let messages = Vec::from_iter(examples("c").into_iter().map(|error| error.message));
    let expected = [
        "bucket c is frozen until somebody thaws it",
        "bucket c is frozen while a snapshot of it is made",
        "account c is fenced, because another site takes its writes: create the bucket there; here \
         the account is frozen until somebody thaws it",
        "the request needs feature level 13, and the partition is at level 12: run `cairn cluster \
         upgrade`, then repeat the request",
        "the request needs feature level 13, and a metadata node runs an older release: install \
         the new one on every node; a cluster then needs `cairn cluster upgrade`",
        "bucket c has default encryption, and this write is not encrypted. A link or an append \
         cannot encrypt: upload the whole object. An upload needs S3, Swift, or a current client \
         and feature level 12",
        "the user is suspended: ask an operator to lift the suspension",
        "the user's account is suspended: ask an operator to lift the suspension",
        "too many failed logins: try again in 3 s",
        "the new node's clock is off by 1.5 s: synchronise it",
        "the leader of partition 3 has not responded for 2 s: see `cairn cluster status`",
        "the user or the password is wrong",
        "no response; the store is overloaded: send fewer requests, and see `cairn top`",
        "this chunk server has too many concurrent transfers: run fewer at a time, or raise its \
         `transfer_memory`",
        "policy EC42; too many volumes are down for uploads: see `cairn cluster status`",
        "partition 2 cannot be read, because replica set 1 has stopped responding: see `cairn member list`",
        "bucket c is a read-only replica; to make it writable, end its import with `cairn \
         import --finish`, or its mirror with `cairn replication promote`",
        "bucket c is not a replica; `cairn replication accept` makes it one",
        "bucket c has ended this session, because of a later session or a restore",
        "bucket c is the replica of another source; `cairn replication accept --discard` gives \
         up its objects",
        "bucket c may have newer data than its source, which was restored from a backup",
    ];
    assert_eq!(messages, expected);
}

#[test]
fn a_cause_travels_whatever_the_message_says() {
    for error in examples("c") {
        let received =
            conflict("reworded").with_encoded_cause(Some(error.encode_cause().as_bytes()));
        assert_eq!(received.cause, error.cause);
    }
    let throttled = login_throttled(ErrorKind::Exhausted, Duration::from_secs(3));
    assert_eq!(throttled.encode_cause(), r#"{"LoginThrottled":{"seconds":3}}"#);
}

#[test]
fn an_unknown_outcome_keeps_no_cause_that_implies_a_rejection() {
    for error in examples("c") {
        let cause = error.cause.clone().filter(|cause| *cause == ErrorCause::Overloaded);
        assert_eq!(error.restated(ErrorKind::Indeterminate).cause, cause);
    }
}

#[test]
fn the_text_is_not_read_if_the_sender_knows_causes() {
    for encoded in ["null", r#""Later""#, r#"{"Later":{"field":1}}"#, r#"{"Replica":"Later"}"#, "{"]
    {
        let error = conflict("bucket c is frozen for good");
        assert_eq!(error.with_encoded_cause(Some(encoded.as_bytes())).cause, None, "{encoded}");
    }
}

#[test]
fn the_texts_of_the_previous_release_are_recognized_with_any_name() {
    use ErrorCause::*;
    for error in misleading_names().iter().flat_map(|name| examples(name)) {
        let cause = error.cause.clone().unwrap();
        let is_needed = matches!(
            cause,
            Frozen
                | Replica(_)
                | NeedsLevel
                | NeedsEncryption
                | Suspended
                | Overloaded
                | TooManyTransfers
                | VolumesStayDown
                | SetStaysDown
        );
        assert_eq!(sent_by_0_5(error), is_needed.then_some(cause));
    }
    let id = ContainerId::of(&"a".parse().unwrap(), &"c".parse().unwrap());
    let missing = Error::not_found(Subject::Container, format!("there is no container {id}"));
    let quota = Error::new(ErrorKind::Exhausted, Subject::Account, "the write exceeds a quota: a");
    let login =
        Error::new(ErrorKind::Unauthenticated, Subject::User, "the user or the key is wrong");
    for (error, cause) in [
        (missing, NoSuchContainer(id)),
        (quota, QuotaExceeded(None)),
        (login, WrongPassword),
        (conflict("cannot start the snapshot: bucket c is frozen for good"), Frozen),
    ] {
        assert_eq!(sent_by_0_5(error), Some(cause));
    }
}

#[test]
fn a_name_that_contains_a_text_is_not_taken_for_its_cause() {
    for name in misleading_names() {
        let about = |kind, subject| Error::new(kind, subject, format!("cannot use {name}"));
        let blocked = format!("bucket {name} blocks encryption with customer keys");
        for error in [
            conflict(format!("bucket {name} is not empty: it holds 1 version; empty it first")),
            conflict(format!("another job has taken over the snapshot {name}")),
            Error::new(ErrorKind::Invalid, Subject::Policy, blocked),
            about(ErrorKind::Invalid, Subject::Policy),
            about(ErrorKind::Invalid, Subject::Request),
            about(ErrorKind::Conflict, Subject::Object),
            about(ErrorKind::NotFound, Subject::Container),
            about(ErrorKind::Unavailable, Subject::Object),
            about(ErrorKind::Exhausted, Subject::Container),
            about(ErrorKind::Denied, Subject::User),
        ] {
            assert_eq!(sent_by_0_5(error), None, "{name}");
        }
    }
}
