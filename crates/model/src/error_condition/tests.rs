use super::*;

fn conflict(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::Conflict, Subject::Container, message)
}

fn traced(mut error: Error) -> Error {
    error.message += " (trace order-7)";
    error
}

/// An error of each builder, about a bucket or an account of this name.
fn examples(name: &str) -> Vec<(Error, ErrorCondition)> {
    let container: ContainerName = name.parse().unwrap();
    let account: AccountName = name.parse().unwrap();
    let wait = Duration::from_millis(2500);
    let throttled = ErrorCondition::LoginThrottled { seconds: 3 };
    let mut examples = vec![
        (frozen_until_thawed(&container), ErrorCondition::Frozen),
        (frozen_for_snapshot(&container), ErrorCondition::Frozen),
        (account_fenced(&account), ErrorCondition::Frozen),
        (quota_exceeded(Subject::Account, name), ErrorCondition::QuotaExceeded),
        (partition_needs_level(13, 12), ErrorCondition::NeedsLevel),
        (node_needs_level(13), ErrorCondition::NeedsLevel),
        (needs_encryption(name), ErrorCondition::NeedsEncryption),
        (user_suspended(), ErrorCondition::Suspended),
        (account_suspended(), ErrorCondition::Suspended),
        (login_throttled(ErrorKind::Exhausted, wait), throttled),
        (join_clock_skew(1_500_000), ErrorCondition::JoinClockSkew),
        (
            leader_unresponsive(ErrorKind::Unavailable, PartitionId(3), wait),
            ErrorCondition::LeaderUnresponsive(PartitionId(3)),
        ),
        (wrong_password(), ErrorCondition::WrongPassword),
        (overloaded(ErrorKind::Indeterminate, "no response"), ErrorCondition::Overloaded),
        (volumes_stay_down("policy EC42"), ErrorCondition::VolumesStayDown),
        (set_stays_down("partition 2 cannot be read", SetId(1)), ErrorCondition::SetStaysDown),
    ];
    for refusal in ReplicaRefusal::ALL {
        examples.push((refusal.error(&container), ErrorCondition::Replica(refusal)));
    }
    examples
}

/// Names that imitate the message of a condition, also with all or part of a trace ID.
fn misleading_names() -> Vec<String> {
    let mut texts = vec![FROZEN_FOR_GOOD.to_owned(), OTHER_PUBLIC_KEY.to_owned()];
    texts.extend(examples("c").into_iter().map(|(error, _)| error.message));
    let mut names = Vec::new();
    for text in texts {
        names.push(format!("{text} (trace "));
        names.push(format!("{text} (trace t)"));
        names.push(text);
    }
    names
}

#[test]
fn the_texts_do_not_change() {
    let messages: Vec<String> = examples("c").into_iter().map(|(error, _)| error.message).collect();
    let expected = [
        "container c is frozen until somebody thaws it",
        "container c is frozen while a snapshot of it is made",
        "account c is fenced, because another site takes its writes: create the bucket there; here \
         the account is frozen until somebody thaws it",
        "the write exceeds a quota: c",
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
        "policy EC42; too many volumes are down for uploads: see `cairn cluster status`",
        "partition 2 cannot be read, because replica set 1 has stopped responding: see `cairn member list`",
        "container c is a read-only replica; to make it writable, end its import with `cairn \
         import --finish`, or its mirror with `cairn replication promote`",
        "container c is not a replica; `cairn replication accept` makes it one",
        "container c has ended this session, because of a later session or a restore",
        "container c is the replica of another source; `cairn replication accept --discard` gives \
         up its objects",
        "container c may have newer data than its source, which was restored from a backup",
    ];
    assert_eq!(messages, expected);
}

#[test]
fn every_condition_is_recognized_with_any_name_and_with_a_trace_id() {
    let mut names = misleading_names();
    names.push("photos".to_owned());
    for name in names {
        for (error, condition) in examples(&name) {
            assert_eq!(error.code, Some(condition), "{error}");
            assert_eq!(ErrorCondition::from_wire(condition.to_wire()), Some(condition));
            let of_previous_release = Error { code: None, ..error };
            assert_eq!(of_previous_release.condition(), Some(condition), "{name}");
            assert_eq!(traced(of_previous_release).condition(), Some(condition), "{name}");
        }
    }
}

#[test]
fn a_name_that_contains_a_text_is_not_taken_for_its_condition() {
    for name in misleading_names() {
        let about = |kind, subject| Error::new(kind, subject, format!("cannot use {name}"));
        let blocked = format!("bucket {name} blocks encryption with customer keys");
        for error in [
            conflict(format!("bucket {name} is not empty: it holds 1 version; empty it first")),
            conflict(format!("container {name} is not empty: 1 versions are in it")),
            conflict(format!("another job has taken over the snapshot {name}")),
            conflict(format!("another job has frozen container {name}")),
            Error::new(ErrorKind::Invalid, Subject::Policy, blocked),
            about(ErrorKind::Invalid, Subject::Policy),
            about(ErrorKind::Invalid, Subject::Request),
            about(ErrorKind::Conflict, Subject::Object),
            about(ErrorKind::NotFound, Subject::Object),
            about(ErrorKind::Unavailable, Subject::Object),
            about(ErrorKind::Exhausted, Subject::Container),
            about(ErrorKind::Unauthenticated, Subject::User),
            about(ErrorKind::Denied, Subject::User),
        ] {
            assert_eq!(error.condition(), None, "{error}");
            assert_eq!(traced(error).condition(), None, "{name}");
        }
        let outage = about(ErrorKind::Unavailable, Subject::Request);
        assert_ne!(outage.condition(), Some(ErrorCondition::NeedsLevel), "{outage}");
    }
}

#[test]
fn a_frozen_container_is_recognized_in_each_wording() {
    for message in [
        "container c is frozen for good",
        "bucket c is frozen until somebody thaws it",
        "cannot start the snapshot: bucket c is frozen for good",
        "cannot unpack object o for this call: bucket c is frozen until somebody thaws it",
    ] {
        assert_eq!(conflict(message).condition(), Some(ErrorCondition::Frozen), "{message}");
    }
}

#[test]
fn another_public_key_is_recognized_after_the_retries_have_run_out() {
    let message = format!("gave up after 10s; last attempt: meta1:7800: {OTHER_PUBLIC_KEY}");
    for error in [Error::unavailable(message.as_str()), Error::indeterminate(message)] {
        assert_eq!(error.condition(), Some(ErrorCondition::OtherPublicKey));
    }
}

#[test]
fn a_wrong_password_is_recognized_in_the_words_of_the_previous_release() {
    let error =
        Error::new(ErrorKind::Unauthenticated, Subject::User, "the user or the key is wrong");
    assert_eq!(error.condition(), Some(ErrorCondition::WrongPassword));
}

#[test]
fn the_numbers_of_conditions_do_not_change() {
    let number = |(_, condition): (Error, ErrorCondition)| condition.to_wire() >> 32;
    let mut numbers = Vec::from_iter(examples("c").into_iter().map(number));
    numbers.dedup();
    assert_eq!(numbers, [1, 2, 4, 5, 6, 7, 8, 9, 15, 11, 12, 14, 3]);
    assert_eq!(ErrorCondition::Replica(ReplicaRefusal::SourceRestored).to_wire(), (3 << 32) + 4);
    for unknown in [0, (3 << 32) + 99, 999 << 32] {
        assert_eq!(ErrorCondition::from_wire(unknown), None);
    }
}
