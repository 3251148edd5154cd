//! Rules of bucket names, creation times and documents.

use super::{
    harness::{Machine, START, create_container},
    objects::{SECOND, container},
};
use crate::{Answer, ClaimBucket, Command, PutDocument, kv::Kind, read};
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

pub(super) fn put_document(kind: DocumentKind, bytes: Option<&[u8]>) -> Command {
    let bytes = bytes.map(Vec::from);
    Command::PutDocument(PutDocument { container: container(), incarnation: 1, kind, bytes })
}

impl Machine {
    fn claim(&mut self, account: &str, replacing: Option<&Claim>) -> Claim {
        let Answer::Claim(claim) = self.ok(claim(account, replacing)) else { panic!("no claim") };
        claim
    }

    /// Whether a record of a document, an event or a job is left.
    pub(super) fn has_bucket_records(&self) -> bool {
        self.memory
            .0
            .keys()
            .any(|key| (Kind::Document as u8..=Kind::JobDue as u8).contains(&key[0]))
    }
}

#[test]
fn only_an_old_claim_that_was_not_renewed_is_replaced() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let first = machine.claim("a", None);
    assert_eq!(machine.claim("b", Some(&first)), first, "it is too young");
    let renewed = machine.claim("a", None);
    machine.time += 60 * SECOND;
    assert_eq!(machine.claim("b", None), renewed);
    assert_eq!(machine.claim("b", Some(&first)), renewed);
    assert_eq!(machine.claim("b", Some(&renewed)).account.as_str(), "b");
}

#[test]
fn a_renewed_claim_survives_the_release_of_the_earlier_one() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let first = machine.claim("a", None);
    // Within the same microsecond.
    machine.time -= 1;
    let renewed = machine.claim("a", None);
    machine.ok(release(&first));
    assert_eq!(machine.claim("b", None), renewed);
    machine.ok(release(&renewed));
    assert_eq!(machine.claim("b", None).account.as_str(), "b");
}

#[test]
fn listings_tell_the_creation_once_both_partitions_are_raised() {
    for (source, destination, created) in [(4, 5, None), (5, 4, None), (5, 5, Some(START + 1))] {
        let (mut machine, id) = Machine::with_container(Versioning::Suspended);
        machine.ok(Command::RaiseFeatureLevel { level: source });
        machine.put(&id, "o", 1);
        let states = read::outbox(&machine.memory, 0, 9).unwrap().states;
        let (mut other, account) = (Machine::new(), states[0].state.account.clone());
        other.ok(Command::RaiseFeatureLevel { level: destination });
        other.ok(Command::take_over(destination, PartitionId(1), states));
        other.ok(Command::RefreshAccount { account: account.clone() });
        let query = ListQuery { limit: 9, ..Default::default() };
        let mut page = read::list_containers(&other.memory, &account, &query).unwrap();
        assert_eq!(page.items.remove(0).entry().unwrap().created, created);
    }
}

#[test]
fn documents_have_revisions_and_go_with_their_container() {
    let mut machine = Machine::raised(Versioning::Suspended);
    for kind in DocumentKind::ALL {
        machine.ok(put_document(kind, Some(b"one")));
        machine.ok(put_document(kind, Some(b"two")));
        let found = read::document(&machine.memory, &container(), kind).unwrap();
        assert_eq!(found, Some((machine.index, b"two".to_vec())));
    }
    let policy = |length| put_document(DocumentKind::Policy, Some(&vec![0; length]));
    assert_eq!(machine.refused_as(policy(MAX_DOCUMENT_BYTES + 1)), ErrorKind::Invalid);
    machine.ok(policy(MAX_DOCUMENT_BYTES));
    machine.ok(put_document(DocumentKind::Policy, None));
    let documents = read::show_container(&machine.memory, &container()).unwrap().documents;
    assert_eq!(documents.len(), DocumentKind::ALL.len() - 1);

    machine.ok(Command::DeleteContainer { container: container() });
    assert!(!machine.has_bucket_records());
    machine.ok(create_container("a", "c", Versioning::Suspended));
    assert_eq!(machine.refused_as(policy(1)), ErrorKind::Conflict, "another incarnation");
}
