//! The order in which a job gets the names of renamed objects.

use super::*;
use crate::{StoreObject, kv::RecordKind};
use model::{Lookup, MovedFrom, Rules, Which};

/// A source whose target has objects under these names.
fn source_with(names: &str) -> TestPartition {
    let mut source = TestPartition::source();
    names.split(' ').for_each(|name| source.put_named(name));
    source.rounds();
    source
}

impl TestPartition {
    fn build_named(&self, name: &str) -> StoreObject {
        StoreObject { object: name.parse().unwrap(), ..self.build_store(Rules::S3, 1) }
    }

    fn put_named(&mut self, name: &str) {
        self.audited(self.build_named(name));
    }

    /// Applies changes such as `a>b`, a rename, and `a`, a PUT.
    fn change_names(&mut self, changes: &str) {
        for change in changes.split(' ') {
            let Some((from, to)) = change.split_once('>') else {
                self.put_named(change);
                continue;
            };
            let object = from.parse().unwrap();
            let lookup = Lookup { which: Which::Current, rules: Some(Rules::S3), markers: false };
            let shown = read::show_object(&self.memory, &container(), &object, lookup).unwrap();
            let mut rename = self.build_named(to);
            let (version, modified) = (shown.entry.version, shown.entry.modified);
            rename.description = shown.description;
            rename.extras.moved_from = Some(MovedFrom { object, version, modified });
            self.audited(rename);
        }
    }

    /// The pending names, as the job gets them.
    fn to_send(&self, limit: u32) -> Vec<Change> {
        let query = ChangesQuery { holder: Some(HOLDER), limit, ..Default::default() };
        read::changes(&self.memory, &container(), &query).unwrap()
    }

    /// Sends all pending names. Returns those of each round.
    fn rounds(&mut self) -> String {
        let mut rounds = Vec::new();
        while let changes = self.to_send(100)
            && !changes.is_empty()
        {
            assert!(!changes.iter().any(|change| self.waits(change.name.as_str())));
            rounds.push(names_of(&changes));
            self.settle_all(&changes, None);
        }
        rounds.join(", ")
    }

    fn waits(&self, name: &str) -> bool {
        let names = vec![name.parse().unwrap()];
        let query = DetailsQuery { job: Some(HOLDER), names, ..Default::default() };
        !read::version_details(&self.memory, &container(), &query).unwrap().queued.is_empty()
    }
}

fn names_of(changes: &[Change]) -> String {
    let mut names = Vec::from_iter(changes.iter().map(|change| change.name.as_str()));
    names.sort();
    names.join(" ")
}

#[test]
fn an_old_name_is_sent_after_the_name_that_has_its_object() {
    for (changes, rounds) in [
        ("a>z", "z, a"),
        ("b>0", "0, b"),
        ("a>x x>y y>z", "x y z, a"),
        ("a>z a", "z, a"),
        ("b>c a>b a", "c, b, a"),
        ("a>t t>x b>t t>y", "t x y, a b"),
        ("a>z z>a a>z z>a a>z z>a a>z z>a a>z", "z, a"),
        ("a>z z>a", "a z"),
        // The first object is overwritten.
        ("a>z b>z", "a z, b"),
        // A swap has no safe order.
        ("a>t b>a t>b", "a t, b"),
    ] {
        let mut source = source_with("a b");
        source.change_names(changes);
        assert_eq!(source.rounds(), rounds, "{changes}");
        assert_eq!(source.replication().queued, 0, "{changes}");
    }
}

#[test]
fn a_new_name_takes_the_place_of_an_old_one_that_was_queued_earlier() {
    let mut source = source_with("a");
    source.change_names("a b c a>z");
    assert_eq!(names_of(&source.to_send(1)), "z");
    assert_eq!(names_of(&source.queue(false)), "a b c z", "operators see every name");
}

#[test]
fn transfers_that_began_before_a_rename_end_no_wait() {
    let mut source = source_with("a");
    source.change_names("a z");
    let earlier = source.to_send(100);
    source.change_names("a>z");
    assert!(source.waits("a"));
    source.settle_all(&earlier, None);
    assert_eq!(source.rounds(), "z, a");
}

#[test]
fn old_names_fail_and_return_with_their_new_name_and_hold_up_no_others() {
    let mut source = source_with("a b c");
    source.change_names("b>z a>b");
    source.settle_all(&source.to_send(100), failure());
    assert_eq!(names_of(&source.queue(true)), "a b z");
    source.change_names("c>y");
    assert_eq!(source.rounds(), "y, c");

    // A change makes a name pending, which brings the next attempt forward.
    source.change_names("a");
    let retried = source.to_send(100);
    assert_eq!(names_of(&retried), "z");
    source.settle_all(&retried, None);
    assert_eq!(source.rounds(), "b, a");
    assert_eq!(source.replication().failed, 0);
}

#[test]
fn a_temporary_name_that_is_renamed_in_every_round_does_not_starve() {
    let mut source = source_with("a");
    let start = source.time;
    for _ in 0..6 {
        source.change_names("t t>a");
        source.settle_all(&source.to_send(100), None);
    }
    assert!(source.replication().complete_up_to > Some(start + 1));
}

pub(in crate::tests) fn with_superseded_data() -> TestPartition {
    let mut source = source_with("a");
    source.change_names("a a");
    source
}

#[test]
fn superseded_data_is_removed_with_the_rule() {
    let mut source = with_superseded_data();
    assert_eq!(source.count_records(&[RecordKind::Superseded]), 1);
    source.audited(set_rule(ReplicationAction::Stop));
    assert_eq!(source.count_records(&[RecordKind::Superseded]), 0);
}

#[test]
fn the_status_has_the_data_that_queued_names_have_lost() {
    let mut source = source_with("a b");
    source.change_names("a>x b c");
    assert_eq!(source.replication().superseded().count, 0, "the target has these objects");
    source.change_names("x>y c a");
    let superseded = source.replication().superseded();
    assert_eq!(superseded.since(0).map(<[_]>::len), Some(2), "x and c");

    source.change_names(&["c"; 64].join(" "));
    let superseded = source.replication().superseded();
    assert_eq!(superseded.since(2).map(<[_]>::len), Some(64));
    assert_eq!(superseded.since(1), None, "too much");
    assert_eq!(superseded.since(67), None, "of an earlier rule");
}
