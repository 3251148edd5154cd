//! Compares renames with a copy and a deletion, which a second partition applies at the same time.

use super::*;
use crate::{Reply, tests::buckets::put_configuration};
use model::{DocumentKind, ObjectEntry};
use proptest::prelude::*;
use std::fmt::Debug;

const NAMES: [&str; 3] = ["a", "b", "c"];

const VERSIONING: [Versioning; 6] = [
    Versioning::Suspended,
    Versioning::Unlimited,
    Versioning::Paused,
    Versioning::Newest(1),
    Versioning::Newest(2),
    Versioning::Disabled,
];

struct Pair {
    renaming: TestPartition,
    copying: TestPartition,
    /// An object as a client has read it, perhaps before other steps.
    seen: Option<Object>,
}

impl Pair {
    fn run(&mut self, command: impl Into<Command>) {
        let command = command.into();
        assert_eq!(self.renaming.run(command.clone()), self.copying.run(command));
    }

    fn step(&mut self, (kind, first, second, bits): (u8, usize, usize, u8)) {
        let (object, size) = (NAMES[first], u64::from(bits % 3));
        let partition = &self.renaming;
        match kind {
            0 | 1 => {
                let delete_at = (bits > 200).then_some(NOW + 1000);
                self.run(Commit {
                    delete_at,
                    ..partition.build_commit(&container(), object, size)
                });
            }
            2 => self.run(partition.build_small_store(object, size as usize)),
            3 => self.run(partition.build_append(object)),
            4 => self.run(retag(object, &size.to_string())),
            5 => self.run(remove_current(&name(object))),
            6 => self.run(set_versioning(VERSIONING[usize::from(bits) % VERSIONING.len()])),
            7 => self.make_oldest_current(object, (bits > 127).then_some(NOW + 2000)),
            8 | 9 => self.seen = partition.current(object),
            _ => {
                let source = self.seen.take().or_else(|| self.renaming.current(object));
                let conditions = Vec::from_iter((bits > 200).then_some(Condition::Absent));
                if let Some(source) = source {
                    self.rename(&source, NAMES[second], ALL_DATA[size as usize], conditions);
                }
            }
        }
    }

    fn make_oldest_current(&mut self, object: &str, until: Option<u64>) {
        if let Some((version, _)) = self.renaming.versions(&container(), object).pop() {
            self.run(crate::MakeCurrent { object: name(object), ..make_current(version, until) });
        }
    }

    fn rename(&mut self, source: &Object, to: &str, data: Data, conditions: Vec<Condition>) {
        let from = &source.entry.name;
        let copy = self.renaming.build_copy((source, to), data, conditions.clone());
        assert_eq!(self.copying.build_copy((source, to), data, conditions), copy);
        let state = |object: &Object| {
            (moved_from(object), object.entry.size, object.description.clone(), expiry_of(object))
        };
        let is_unchanged =
            self.copying.current(from.as_str()).as_ref().map(state) == Some(state(source));

        let renamed: Reply = self.renaming.run(as_rename(copy.clone(), source));
        if !is_unchanged || from.as_str() == to {
            assert!(renamed.is_err());
        } else {
            assert_eq!(self.copying.run(copy), renamed);
            if renamed.is_ok() {
                self.copying.time -= 1;
                self.copying.apply_ok(remove_current(from));
            }
        }
        // Indexes make blobs unique, and must rise in both partitions.
        let index = self.renaming.index.max(self.copying.index);
        (self.renaming.index, self.copying.index) = (index, index);
        self.copying.time = self.renaming.time;
    }
}

/// All that users and workers can tell about the container.
fn observe(partition: &TestPartition) -> impl PartialEq + Debug + use<> {
    let (view, id) = (&partition.memory, container());
    let query = model::ListQuery { properties: true, tags: true, ..all_revisions(Some(Rules::S3)) };
    let revisions: Vec<ObjectEntry> = partition.list(&id, query);
    let events = read::events(view, &id, usize::MAX).unwrap();
    let events = events.into_iter().map(|event| (event.kind, event.object, event.version));
    let deleted_chunks = partition.deletions().len();
    let usage = read::account_usage(view, &"a".parse().unwrap()).unwrap();
    assert_eq!(read::audit_small(view).unwrap(), [""; 0]);
    (
        revisions,
        read::show_container(view, &id).unwrap(),
        Vec::from_iter(events),
        read::referenced_chunks(view).unwrap(),
        deleted_chunks,
        usage,
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn a_rename_equals_a_copy_and_a_deletion(
        steps in prop::collection::vec((0..15u8, 0..3usize, 0..3usize, any::<u8>()), 0..50)
    ) {
        let mut renaming = TestPartition::at_highest_level(Versioning::Suspended);
        renaming.apply_ok(put_configuration(DocumentKind::Notifications, Some(b"rules")));
        let mut pair = Pair { copying: renaming.clone(), renaming, seen: None };
        for step in steps {
            pair.step(step);
            prop_assert_eq!(observe(&pair.renaming), observe(&pair.copying));
        }
        pair.renaming.check_hash();
    }
}
