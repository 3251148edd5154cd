//! Commits that also delete their source.

mod random;

use super::{
    harness::{TestPartition, properties},
    level,
    objects::*,
    samples, uploads,
};
use crate::{
    Command, Commit, CommitMode, CompleteUpload, CreateUpload, DescribeObject, LockObject,
    RemoveObject, StoreObject, UpdateContainer, UpdateObject, WithinQuota, read,
};
use model::{
    Condition, Description, DescriptionChanges, ErrorKind, Lookup, MovedFrom, Object, ObjectName,
    Quota, Rules, UploadsQuery, Usage, Versioning, Which,
};

/// How the target gets its data.
#[derive(Debug, Clone, Copy)]
enum Data {
    Chunks,
    Inline,
    Parts,
}

const ALL_DATA: [Data; 3] = [Data::Chunks, Data::Inline, Data::Parts];

fn name(text: &str) -> ObjectName {
    text.parse().unwrap()
}

fn moved_from(source: &Object) -> Option<MovedFrom> {
    let entry = &source.entry;
    Some(MovedFrom { object: entry.name.clone(), version: entry.version, modified: entry.modified })
}

fn expiry_of(object: &Object) -> Option<u64> {
    object.entry.current_until.or(object.entry.delete_at)
}

/// Turns the commit of a copy of `source` into that of a rename.
fn as_rename(mut command: Command, source: &Object) -> Command {
    match &mut command {
        Command::StoreObject(store) => store.extras.moved_from = moved_from(source),
        Command::CompleteUpload(upload) => upload.moved_from = moved_from(source),
        other => panic!("{other:?}"),
    }
    command
}

fn retag(object: &str, value: &str) -> DescribeObject {
    let tags = Some(properties(&[("t", value)]));
    let changes = DescriptionChanges { tags, ..DescriptionChanges::default() };
    DescribeObject { object: name(object), changes, ..update_metadata(Rules::S3, Which::Current) }
}

fn remove_current(object: &ObjectName) -> RemoveObject {
    RemoveObject { object: object.clone(), ..remove(Rules::S3, Which::Current) }
}

impl TestPartition {
    fn current(&self, object: &str) -> Option<Object> {
        let lookup = Lookup { which: Which::Current, rules: Some(Rules::S3), markers: false };
        read::show_object(&self.memory, &container(), &name(object), lookup).ok()
    }

    fn current_names(&self) -> Vec<String> {
        let query = model::ListQuery { versions: false, ..all_revisions(Some(Rules::S3)) };
        self.list(&container(), query).iter().map(|entry| entry.name.to_string()).collect()
    }

    /// Builds the commit of a copy. For parts, applies the commands before it.
    fn build_copy(
        &mut self,
        (source, to): (&Object, &str),
        data: Data,
        conditions: Vec<Condition>,
    ) -> Command {
        let (object, size, delete_at) = (name(to), source.entry.size, expiry_of(source));
        let description = Description { notes: Default::default(), ..source.description.clone() };
        let store = match data {
            Data::Chunks => self.build_store(Rules::S3, size),
            Data::Inline => self.build_small_store(to, size as usize),
            Data::Parts => {
                let create =
                    CreateUpload { object: object.clone(), description, ..uploads::create() };
                let upload = self.begin_upload(create.clone());
                let part = self.build_part_for(create, upload, 1, size);
                self.run(part.clone()).unwrap();
                let complete = uploads::complete(upload, &[(1, part.blob)]);
                return CompleteUpload { object, conditions, delete_at, ..complete }.into();
            }
        };
        StoreObject { object, conditions, description, delete_at, ..store }.into()
    }

    fn build_rename(&mut self, from: &str, to: &str, data: Data) -> Command {
        let source = self.current(from).unwrap();
        as_rename(self.build_copy((&source, to), data, Vec::new()), &source)
    }

    fn build_append(&self, object: &str) -> Commit {
        Commit { mode: CommitMode::Append, ..self.build_commit(&container(), object, 1) }
    }
}

/// The samples need two sources, and an upload with the size and the metadata of the second.
pub(super) fn prepare_samples(partition: &mut TestPartition) {
    for source in ["first", "second"] {
        partition.put(&container(), source, 5);
    }
    partition.build_rename("second", "parts", Data::Parts);
}

pub(super) fn samples() -> Vec<Command> {
    let mut partition = samples::partition_at(level::RENAMES);
    let (view, object) = (&partition.memory, name("parts"));
    let query = UploadsQuery { limit: 1, ..UploadsQuery::default() };
    let page = read::list_uploads(view, &container(), &query).unwrap();
    let upload = page.items.into_iter().find_map(model::ListedName::entry).unwrap().id;
    let parts = read::list_parts(view, &container(), &object, &upload, 0, 1).unwrap().parts;
    let complete = CompleteUpload { object, ..uploads::complete(upload, &[(1, parts[0].blob)]) };
    vec![
        as_rename(complete.into(), &partition.current("second").unwrap()),
        partition.build_rename("first", "chunks", Data::Chunks),
    ]
}

fn with_source(versioning: Versioning) -> TestPartition {
    let mut partition = TestPartition::at_highest_level(versioning);
    partition.store(Rules::S3, 10);
    partition
}

#[test]
fn every_change_of_the_source_rejects_the_rename() {
    for data in ALL_DATA {
        let mut initial = with_source(Versioning::Unlimited);
        initial.apply_ok(retag("o", "old"));
        let rename = initial.build_rename("o", "p", data);
        // The rename's blob is not used again.
        initial.index += 1;
        let version = initial.current("o").unwrap().entry.version;
        let changes: [(Command, ErrorKind); 7] = [
            (initial.build_store(Rules::S3, 10).into(), ErrorKind::Conflict),
            (initial.build_append("o").into(), ErrorKind::Conflict),
            (retag("o", "new").into(), ErrorKind::Conflict),
            (touch(None).into(), ErrorKind::Conflict),
            (
                UpdateObject { delete_at: Some(Some(NOW + 9)), ..touch(None) }.into(),
                ErrorKind::Conflict,
            ),
            (make_current(version, Some(NOW + 9)).into(), ErrorKind::Conflict),
            (remove_current(&object()).into(), ErrorKind::NotFound),
        ];
        for (change, kind) in changes {
            let mut partition = initial.clone();
            partition.apply_ok(change.clone());
            assert_eq!(partition.expect_error_kind(rename.clone()), kind, "{change:?}");
        }
        initial.apply_ok(rename);
        assert_eq!(initial.current_names(), ["p"]);
    }
}

#[test]
fn an_append_at_the_date_of_the_version_rejects_the_rename() {
    let mut partition = with_source(Versioning::Suspended);
    let source = partition.current("o").unwrap();
    partition.time -= 1;
    partition.apply_ok(partition.build_append("o"));
    assert_eq!(moved_from(&partition.current("o").unwrap()), moved_from(&source));
    let copy = partition.build_copy((&source, "p"), Data::Chunks, Vec::new());
    assert_eq!(partition.expect_error_kind(as_rename(copy, &source)), ErrorKind::Conflict);
}

#[test]
fn a_rename_onto_itself_is_rejected() {
    for versioning in [Versioning::Suspended, Versioning::Unlimited] {
        let mut partition = with_source(versioning);
        let rename = partition.build_rename("o", "o", Data::Chunks);
        assert_eq!(partition.expect_error_kind(rename), ErrorKind::Conflict);
    }
}

#[test]
fn a_repeated_completion_deletes_no_new_source() {
    let mut partition = with_source(Versioning::Suspended);
    let rename = partition.build_rename("o", "p", Data::Parts);
    partition.apply_ok(rename.clone());
    partition.store(Rules::S3, 10);
    partition.apply_ok(rename);
    assert_eq!(partition.current_names(), ["o", "p"]);
}

#[test]
fn a_full_container_renames_unless_it_keeps_the_source() {
    type Limit = fn(&mut TestPartition, Versioning, Command) -> Command;
    let limits: [Limit; 3] = [
        |partition, versioning, command| {
            let update = UpdateContainer { quota: Some(Some(9)), ..set_versioning(versioning) };
            partition.apply_ok(update);
            command
        },
        |partition, versioning, command| {
            let mut update = set_versioning(versioning);
            update.properties.set = properties(&[("quota-bytes", "10"), ("quota-count", "1")]);
            partition.apply_ok(update);
            command
        },
        |_, _, command| {
            let (quota, elsewhere) = (Quota(Usage { bytes: 10, objects: 1 }), Usage::default());
            Command::WithinQuota(Box::new(WithinQuota { quota, elsewhere, command }))
        },
    ];
    for limit in limits {
        for data in [Data::Chunks, Data::Inline] {
            for (versioning, error) in
                [(Versioning::Suspended, None), (Versioning::Unlimited, Some(ErrorKind::Exhausted))]
            {
                let mut partition = with_source(versioning);
                let rename = partition.build_rename("o", "p", data);
                let rename = limit(&mut partition, versioning, rename);
                assert_eq!(partition.dry_run_error(rename), error);
            }
        }
    }
}

#[test]
fn a_locked_source_stays_below_its_delete_marker() {
    let mut partition = with_source(Versioning::Unlimited);
    partition.apply_ok(lock_container(None));
    partition.apply_ok(LockObject { hold: Some(true), ..lock_object(Which::Current) });
    let version = partition.current("o").unwrap().entry.version;
    let rename = partition.build_rename("o", "p", Data::Chunks);
    partition.apply_ok(rename);
    assert_eq!(partition.version_summary(), "[x] 10 [10]");
    assert!(partition.head_object(Which::Number(version)).entry.lock.hold);
    assert!(partition.current("p").unwrap().entry.lock.is_empty());
}

#[test]
fn the_version_behind_a_pointer_of_release_0_1_is_renamed() {
    let mut partition = samples::partition_at(level::RENAMES);
    let rename = partition.build_rename("o", "p", Data::Chunks);
    partition.apply_ok(rename);
    assert_eq!(partition.current("o"), None);
    assert_eq!(partition.current("p").unwrap().entry.delete_at, Some(NOW + 50));
}
