//! Rejections are recorded as reason codes. Releases 0.1 and 0.2 recorded their messages.

use super::{
    harness::{TestPartition, container_id, create_container, delete, properties},
    level,
    objects::container,
};
use crate::{
    Command, CommandResponse, SetFrozen, SetWorker, codec, kv::request, read, reason::Reason,
};
use model::{
    Error, ErrorKind, Frozen, JobId, Properties, RequestId, Subject, Versioning, Worker,
    WorkerChange,
};

const REQUEST: RequestId = RequestId([1; 16]);

/// A partition at `level` whose container `a/c` has one version.
fn new_partition(level: u32) -> TestPartition {
    let (mut partition, c) = TestPartition::with_container_at(level::FIRST, Versioning::Unlimited);
    partition.apply_ok(Command::RaiseFeatureLevel { level });
    partition.put(&c, "o", 10);
    partition
}

/// Commands that the partition of `new_partition` rejects, each with the error that release 0.2 records.
fn cases(partition: &TestPartition) -> Vec<(Command, Error)> {
    let c = container();
    let account = |properties: Properties| Command::CreateAccount {
        account: "b".parse().unwrap(),
        properties,
    };
    let mut long_type = partition.build_commit(&c, "p", 1);
    long_type.mime_type = "x".repeat(513);
    let change = WorkerChange { run: true, ..WorkerChange::default() };
    vec![
        (
            Command::DeleteContainer { container: c },
            Error::new(
                ErrorKind::Conflict,
                Subject::Container,
                "container c is not empty: 1 versions are in it",
            ),
        ),
        (delete(&c, "p", None), Error::not_found(Subject::Object, "there is no object p")),
        (
            create_container("a", "d", Versioning::Keep(1)),
            Error::invalid("a container keeps 2 versions or more"),
        ),
        (
            account(properties(&[("", "v")])),
            Error::invalid("the key of a property must not be empty"),
        ),
        (
            account(properties(&[("k", &"v".repeat(65_536))])),
            Error::invalid("the properties have 65537 bytes in all; at most 65536 are allowed"),
        ),
        (
            Command::Commit(Box::new(long_type)),
            Error::invalid("the media type has 513 bytes; at most 512 are allowed"),
        ),
        (
            Command::SetWorker(SetWorker { worker: Worker::Repair, change }),
            Error::invalid("worker repair makes no passes; only moves, census, comparison, scrub"),
        ),
    ]
}

fn reject(partition: &mut TestPartition, command: Command) -> Error {
    partition.try_run(Some(REQUEST), command).unwrap().unwrap_err()
}

fn recorded_bytes(partition: &TestPartition) -> &[u8] {
    &partition.memory.0[request::key(&REQUEST).as_bytes()]
}

#[test]
fn a_record_of_release_0_2_answers_a_retry() {
    let initial = new_partition(11);
    for (command, expected) in cases(&initial) {
        let mut partition = initial.clone();
        let record = (partition.time, Err::<CommandResponse, _>(expected.clone()));
        let bytes = codec::in_format(1, &record).unwrap();
        partition.memory.0.insert(request::key(&REQUEST).into_bytes(), bytes);
        assert_eq!(reject(&mut partition, command), expected);
    }
}

#[test]
fn the_record_has_a_code_and_no_message() {
    let initial = new_partition(level::HIGHEST);
    for (command, old) in cases(&initial) {
        let mut partition = initial.clone();
        let error = reject(&mut partition, command);
        assert_eq!((error.kind, error.subject), (old.kind, old.subject));
        let prefix = codec::in_format(1, &(partition.time, 2u8)).unwrap();
        let reason = recorded_bytes(&partition).strip_prefix(&prefix[..]).unwrap();
        assert!(reason.len() <= 8, "{error}: {reason:?}");
        assert_eq!(postcard::from_bytes::<Reason>(reason).unwrap().to_error(), error);
    }
}

#[test]
fn a_retry_gets_the_same_error_even_after_an_upgrade() {
    for first_level in [level::MEMBERS, level::FLOOR, level::HIGHEST] {
        let initial = new_partition(first_level);
        for (command, _) in cases(&initial) {
            let mut partition = initial.clone();
            let first = reject(&mut partition, command.clone());
            partition.apply_ok(Command::RaiseFeatureLevel { level: level::HIGHEST });
            assert_eq!(reject(&mut partition, command), first);
            assert_eq!(
                read::recorded_reply(&partition.memory, &REQUEST).unwrap(),
                Some(Err(first))
            );
        }
    }
}

#[test]
fn reason_codes_match_the_format_document() {
    let document = include_str!("../../FORMAT.md");
    let (_, table) = document.split_once("| code | reason | arguments |\n|---|---|---|\n").unwrap();
    let documented: Vec<_> = table.lines().take_while(|line| !line.is_empty()).collect();
    assert_eq!(documented.len(), Reason::ALL.len());
    for (code, (name, fields)) in Reason::ALL.iter().enumerate() {
        let fields: Vec<_> =
            fields.iter().map(|(field, field_type)| format!("{field}: {field_type}")).collect();
        assert_eq!(documented[code], format!("| {code} | {name} | {} |", fields.join(", ")));
    }
}

#[test]
fn clients_recognize_a_frozen_container_at_every_level() {
    for level in [1, level::HIGHEST] {
        let (mut partition, c) = (new_partition(level), container_id("a", "c"));
        let freeze = |frozen| Command::SetFrozen(SetFrozen { container: c, frozen, job: None });
        let lease = Frozen::Lease { job: JobId([1; 16]), until: partition.time + 1000 };
        for frozen in [lease, Frozen::Forever] {
            partition.apply_ok(freeze(frozen));
            assert!(Frozen::refused(&partition.expect_error(delete(&c, "o", None))));
        }
        assert!(Frozen::refused(&partition.expect_error(freeze(lease))));
    }
}

#[test]
fn messages_show_nothing_that_only_a_read_would() {
    let error = new_partition(level::HIGHEST)
        .expect_error(Command::DeleteContainer { container: container() });
    assert!(!error.message.contains('1'), "{error}");
    let object = || "o".parse().unwrap();
    let version = model::Version(777);
    let mode = model::LockMode::Compliance;
    for reason in [
        Reason::ConditionOnEtag { object: object(), version, etag: "777".to_owned() },
        Reason::ConditionOnVersion { object: object(), version },
        Reason::ConditionOnDeletedObject { object: object(), version },
        Reason::TruncateBeyondEnd { object: object(), size: 777, requested: 1000 },
        Reason::LegalHold { object: object(), version },
        Reason::UnderRetention { object: object(), version, mode, seconds: 777 },
        Reason::RetentionEndedInJump { object: object(), version, seconds: 777 },
    ] {
        assert!(!reason.to_error().message.contains("777"), "{reason:?}");
    }
    let reason =
        Reason::ByteLimitExceeded { container: "c".parse().unwrap(), quota: 10, used: 8, size: 5 };
    let expected = "the write exceeds a quota: bucket c has a limit of 10 bytes; ";
    assert!(reason.to_error().message.starts_with(expected));
}
