//! Bucket names, creation times and bucket configurations.

use super::{
    harness::{START, TestPartition, create_container},
    level,
    objects::{SECOND, container},
};
use crate::{ClaimBucket, Command, CommandResponse, PutDocument, kv::RecordKind, read};
use model::{
    Claim, DocumentKind, ErrorKind, ListQuery, MAX_DOCUMENT_BYTES, PartitionId, Versioning,
};

pub(super) fn claim(account: &str, replacing: Option<&Claim>) -> Command {
    let (bucket, account) = ("c".parse().unwrap(), account.parse().unwrap());
    Command::ClaimBucket(ClaimBucket { bucket, account, replacing: replacing.cloned() })
}

pub(super) fn release(claim: &Claim) -> Command {
    Command::ReleaseBucket { bucket: "c".parse().unwrap(), claim: claim.clone() }
}

pub(super) fn put_configuration(kind: DocumentKind, bytes: Option<&[u8]>) -> Command {
    let bytes = bytes.map(Vec::from);
    Command::PutDocument(PutDocument { container: container(), incarnation: 1, kind, bytes })
}

impl TestPartition {
    fn claim(&mut self, account: &str, replacing: Option<&Claim>) -> Claim {
        let CommandResponse::Claim(claim) = self.apply_ok(claim(account, replacing)) else {
            panic!("no claim")
        };
        claim
    }

    /// Whether any record of a bucket configuration, an event or a job remains.
    pub(super) fn has_bucket_records(&self) -> bool {
        let kinds = RecordKind::Document as u8..=RecordKind::JobDue as u8;
        let mut keys = self.memory.0.keys();
        keys.any(|key| kinds.contains(&key[0]) || key[0] == RecordKind::FormerRules as u8)
    }
}

#[test]
fn only_an_old_unrenewed_reservation_is_replaced() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let first = partition.claim("a", None);
    assert_eq!(partition.claim("b", Some(&first)), first, "the reservation is too recent");
    let renewed = partition.claim("a", None);
    partition.time += 60 * SECOND;
    assert_eq!(partition.claim("b", None), renewed);
    assert_eq!(partition.claim("b", Some(&first)), renewed);
    assert_eq!(partition.claim("b", Some(&renewed)).account.as_str(), "b");
}

#[test]
fn a_renewed_reservation_survives_the_release_of_the_earlier_one() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let first = partition.claim("a", None);
    // Renew the reservation within the same microsecond.
    partition.time -= 1;
    let renewed = partition.claim("a", None);
    partition.apply_ok(release(&first));
    assert_eq!(partition.claim("b", None), renewed);
    partition.apply_ok(release(&renewed));
    assert_eq!(partition.claim("b", None).account.as_str(), "b");
}

#[test]
fn listings_have_creation_times_from_level_5_on() {
    for (source, created) in [(4, None), (5, Some(START + 1))] {
        let (mut partition, id) =
            TestPartition::with_container_at(level::FIRST, Versioning::Suspended);
        partition.apply_ok(Command::RaiseFeatureLevel { level: source });
        partition.put(&id, "o", 1);
        let states = read::outbox(&partition.memory, 0, 9).unwrap().states;
        let (mut account_partition, account) =
            (TestPartition::new(), states[0].state.account.clone());
        account_partition.apply_ok(Command::TakeOverContainers { source: PartitionId(1), states });
        account_partition.apply_ok(Command::RefreshAccount { account: account.clone() });
        let query = ListQuery { limit: 9, ..Default::default() };
        let mut page = read::list_containers(&account_partition.memory, &account, &query).unwrap();
        assert_eq!(page.items.remove(0).entry().unwrap().created, created);
    }
}

#[test]
fn configurations_have_revisions_and_are_deleted_with_their_container() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    for kind in DocumentKind::ALL {
        partition.apply_ok(put_configuration(kind, Some(b"one")));
        partition.apply_ok(put_configuration(kind, Some(b"two")));
        let configuration =
            read::bucket_configuration(&partition.memory, &container(), kind).unwrap();
        assert_eq!(configuration, Some((partition.index, b"two".to_vec())));
    }
    let policy = |length| put_configuration(DocumentKind::Policy, Some(&vec![0; length]));
    assert_eq!(partition.expect_error_kind(policy(MAX_DOCUMENT_BYTES + 1)), ErrorKind::Invalid);
    partition.apply_ok(policy(MAX_DOCUMENT_BYTES));
    partition.apply_ok(put_configuration(DocumentKind::Policy, None));
    let configurations = read::show_container(&partition.memory, &container()).unwrap().documents;
    assert_eq!(configurations.len(), DocumentKind::ALL.len() - 1);

    partition.apply_ok(Command::DeleteContainer { container: container() });
    assert!(!partition.has_bucket_records());
    partition.apply_ok(create_container("a", "c", Versioning::Suspended));
    assert_eq!(partition.expect_error_kind(policy(1)), ErrorKind::Conflict, "another incarnation");
}

#[test]
fn only_a_new_container_gets_the_default_block() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let block = |partition: &TestPartition| {
        let kind = DocumentKind::PublicAccess;
        let stored = read::bucket_configuration(&partition.memory, &container(), kind).unwrap();
        let shown = read::show_container(&partition.memory, &container()).unwrap();
        assert_eq!(shown.has_initial_block(), stored.is_some());
        stored.map(|(_, bytes)| bytes)
    };
    partition.apply_ok(create_container("a", "c", Versioning::Suspended));
    assert_eq!(block(&partition), None, "the container is older than the feature level");

    partition.apply_ok(Command::DeleteContainer { container: container() });
    partition.apply_ok(create_container("a", "c", Versioning::Suspended));
    assert_eq!(block(&partition).as_deref(), Some(model::DEFAULT_BLOCK));
    partition.apply_ok(Command::DeleteContainer { container: container() });
    assert!(!partition.has_bucket_records());
}
