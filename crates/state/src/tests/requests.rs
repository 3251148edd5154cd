//! Requests are applied at most once.

use super::harness::{TestPartition, create_container, delete};
use crate::{
    Command, CommandResponse,
    kv::{self, RecordKind},
    machine::request,
    read,
};
use model::{ErrorKind, RequestId, Versioning};

fn request_id(number: u64) -> RequestId {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&number.to_be_bytes());
    RequestId(bytes)
}

#[test]
fn a_retry_gets_the_first_reply() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    partition.put(&c, "o", 10);
    let first = partition.try_run(Some(request_id(1)), delete(&c, "o", None)).unwrap();
    let versions = partition.versions(&c, "o");
    let again = partition.try_run(Some(request_id(1)), delete(&c, "o", None)).unwrap();
    assert_eq!(again, first);
    assert_eq!(partition.versions(&c, "o"), versions);
    assert_eq!(read::recorded_reply(&partition.memory, &request_id(1)).unwrap(), Some(first));
    partition.check_hash();
}

#[test]
fn an_attempt_that_log_time_has_passed_changes_nothing_and_can_be_repeated() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let proposed = partition.time;
    partition.time += 2_000;
    partition.put(&c, "o", 10);
    let attempt = |partition: &mut TestPartition, lifetime: u64| {
        partition.time = proposed;
        partition.expires = Some(proposed + lifetime);
        partition.try_run(Some(request_id(1)), delete(&c, "o", None)).unwrap()
    };
    assert_eq!(attempt(&mut partition, 1_000).unwrap_err().kind, ErrorKind::Unavailable);
    assert_eq!(partition.versions(&c, "o").len(), 1);
    let applied = attempt(&mut partition, 3_000).unwrap();
    assert_eq!(partition.versions(&c, "o").len(), 2);
    assert_eq!(
        attempt(&mut partition, 1_000).unwrap(),
        applied,
        "a late retry gets the first reply"
    );
    partition.check_hash();
}

#[test]
fn a_retry_gets_the_first_rejection() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let first = partition.try_run(Some(request_id(1)), delete(&c, "o", None)).unwrap();
    assert_eq!(first.as_ref().unwrap_err().kind, ErrorKind::NotFound);
    partition.put(&c, "o", 10);
    assert_eq!(partition.try_run(Some(request_id(1)), delete(&c, "o", None)).unwrap(), first);
    assert_eq!(partition.versions(&c, "o").len(), 1);
}

#[test]
fn replies_are_kept_for_ten_minutes() {
    let mut partition = TestPartition::new();
    let run = |partition: &mut TestPartition, number| {
        let command = create_container("a", "c", Versioning::Suspended);
        partition.try_run(Some(request_id(number)), command).unwrap().unwrap()
    };
    assert_eq!(run(&mut partition, 1), CommandResponse::Created { created: true });
    partition.time += crate::micros(request::REPLY_TTL) - 2;
    assert_eq!(run(&mut partition, 1), CommandResponse::Created { created: true });
    for number in 10..30 {
        run(&mut partition, number);
    }
    assert_eq!(run(&mut partition, 1), CommandResponse::Created { created: false });
    partition.time += crate::micros(request::REPLY_TTL);
    // Each command removes a bounded number of expired replies.
    for _ in 0..3 {
        run(&mut partition, 99);
    }
    assert_eq!(read::status(&partition.memory).unwrap().requests, 1);
    let left = partition.count_records(&[RecordKind::Request, RecordKind::RequestExpiry]);
    assert_eq!(left, 2);
    partition.check_hash();
}

#[test]
fn at_most_a_hundred_thousand_old_replies_are_kept() {
    let mut partition = TestPartition::new();
    for number in 0..10 {
        let command = Command::RaiseFence { millis: 0 };
        partition.try_run(Some(request_id(number)), command).unwrap().unwrap();
    }
    // Pretend that the maximum number of replies is recorded.
    let mut record = kv::partition::PartitionRecord::read(&partition.memory).unwrap();
    record.requests = request::MAX_REPLIES;
    let mut txn = crate::txn::Txn::new(&partition.memory);
    record.write(&mut txn).unwrap();
    let changes = txn.into_changes().into_iter().collect();
    partition.memory.write(changes);
    let run = |number, partition: &mut TestPartition| {
        let fence = Command::RaiseFence { millis: 0 };
        partition.try_run(Some(request_id(number)), fence).unwrap().unwrap();
        read::status(&partition.memory).unwrap().requests
    };
    // None is removed while callers may still retry.
    assert_eq!(run(10, &mut partition), request::MAX_REPLIES + 1);
    assert!(read::recorded_reply(&partition.memory, &request_id(0)).unwrap().is_some());
    partition.time += crate::micros(request::MIN_REPLY_TTL);
    assert_eq!(run(11, &mut partition), request::MAX_REPLIES + 2 - 8);
    assert_eq!(read::recorded_reply(&partition.memory, &request_id(0)).unwrap(), None);
}
