//! The rules of versioning: S3 and Swift requests to one object, compared with a simple model of each protocol. Some
//! histories begin with versions that were stored below feature level 2.
//! In these tests `Versioning::Suspended` is versioning off, `Paused` is S3's *Suspended*, and `Unlimited` is enabled.

use super::{
    harness::{TestPartition, container_id, create_container, delete, properties},
    level,
    objects::{SECOND, make_current, remove},
};
use crate::{
    Command, CommitMode, Date, Expire, Flush, LogTime, PropertyChanges, Purge, RemoveObject,
    StoreObject, UpdateContainer, UpdateObject,
    kv::{
        RecordKind,
        objects::version::{self, VersionRecord},
    },
    read,
};
use model::{ContainerId, Precondition, Rules, Version, VersionId as Id, Versioning, Which};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A revision as clients see it: its id, its size (`None` for a delete marker), and whether it is current. The size
/// identifies the data.
type Listed = (Id, Option<u64>, bool);

/// S3 keeps a list of versions, here the oldest first, and the last one is current.
#[derive(Default)]
struct S3(Vec<(Id, Option<u64>)>);

impl S3 {
    fn store(&mut self, versioning: Versioning, number: Version, size: Option<u64>) {
        if versioning.keeps_versions() {
            self.0.push((Id::Number(number), size));
        } else {
            self.remove(Id::Null);
            self.0.push((Id::Null, size));
        }
    }

    fn append(&mut self, versioning: Versioning, number: Version, more: u64) {
        match self.0.last_mut() {
            Some((_, Some(size))) => *size += more,
            _ => self.store(versioning, number, Some(more)),
        }
    }

    fn remove(&mut self, id: Id) {
        self.0.retain(|(other, _)| *other != id);
    }

    fn listed(&self) -> Vec<Listed> {
        let newest_first = self.0.iter().rev().enumerate();
        newest_first.map(|(index, (id, size))| (*id, *size, index == 0)).collect()
    }
}

/// Swift has an object in the container, either with its own data or as a link to a version in a hidden container.
#[derive(Default)]
struct Swift {
    /// The size (`None` for a delete marker), and the expiry time.
    versions: BTreeMap<Version, (Option<u64>, Option<u64>)>,
    current: Option<CurrentObject>,
}

#[derive(Clone)]
struct CurrentObject {
    is_link: bool,
    number: Version,
    size: u64,
    delete_at: Option<u64>,
}

impl Swift {
    fn archive_null_version(&mut self) {
        if let Some(current) = self.current.as_ref().filter(|current| !current.is_link) {
            self.versions.insert(current.number, (Some(current.size), current.delete_at));
        }
    }

    fn store(&mut self, versioning: Versioning, number: Version, size: u64, until: Option<u64>) {
        let is_link = versioning.keeps_versions();
        if is_link {
            self.archive_null_version();
            self.versions.insert(number, (Some(size), None));
        }
        self.current = Some(CurrentObject { is_link, number, size, delete_at: until });
    }

    fn append(&mut self, versioning: Versioning, number: Version, more: u64) {
        let Some(current) = &mut self.current else {
            return self.store(versioning, number, more, None);
        };
        current.size += more;
        if current.is_link
            && let Some((size, _)) = self.versions.get_mut(&current.number)
        {
            *size = Some(current.size);
        }
    }

    fn delete(&mut self, versioning: Versioning, number: Version) {
        if versioning.keeps_versions() {
            self.archive_null_version();
            self.versions.insert(number, (None, None));
        }
        self.current = None;
    }

    fn remove(&mut self, number: Version) {
        if self.current.as_ref().is_some_and(|current| current.is_link && current.number == number)
        {
            self.current = None;
        }
        self.versions.remove(&number);
    }

    fn make_current(&mut self, number: Version, until: Option<u64>) {
        let Some((Some(size), _)) = self.versions.get(&number).copied() else { return };
        // OpenStack Swift discards the null version here; Cairn keeps it.
        self.archive_null_version();
        self.current = Some(CurrentObject { is_link: true, number, size, delete_at: until });
    }

    fn expire(&mut self, now: u64) {
        if self
            .current
            .as_ref()
            .is_some_and(|current| current.delete_at.is_some_and(|until| until <= now))
        {
            self.current = None;
        }
        let is_reached = |until: Option<u64>| until.is_some_and(|until| until <= now);
        let expired = self.versions.iter().filter(|(_, (_, until))| is_reached(*until));
        for number in expired.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.remove(number);
        }
    }

    fn listed(&self) -> Vec<Listed> {
        let all = self.versions.iter().map(|(number, (size, _))| (*number, (false, *size)));
        let mut all: BTreeMap<_, _> = all.collect();
        let null = self.current.iter().filter(|object| !object.is_link);
        all.extend(null.map(|object| (object.number, (true, Some(object.size)))));
        let current = self.current.as_ref().map(|object| object.number);
        let newest_first = all.into_iter().rev();
        newest_first
            .map(|(number, (null, size))| {
                (if null { Id::Null } else { Id::Number(number) }, size, current == Some(number))
            })
            .collect()
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Protocols {
    S3,
    Swift,
    /// Requests of both protocols to one object; only the invariants are checked.
    Mixed,
}

#[derive(Debug, Clone)]
struct Step {
    /// Selects the operation; see the ranges in `Run::step`.
    operation: u8,
    pick: usize,
    /// A coin flip: Swift or S3 in a mixed history, and emptying or purging.
    coin: bool,
    /// Seconds until the expiry.
    expires_in: Option<u64>,
}

prop_compose! {
    fn steps()(
        operation in 0..100u8,
        pick in 0..60usize,
        coin: bool,
        expires_in in prop::option::weighted(0.3, 1..7u64),
    ) -> Step {
        Step { operation, pick, coin, expires_in }
    }
}

struct Run {
    partition: TestPartition,
    container: ContainerId,
    kind: Protocols,
    versioning: Versioning,
    s3: S3,
    swift: Swift,
    /// The size of the next write.
    size: u64,
}

impl Run {
    /// Starts with an object that was stored below feature level 2. `legacy_versions` says for each revision whether it
    /// is a delete marker, and whether the Swift gateway gave it the property `swift:versioned`.
    fn new(kind: Protocols, written_by_swift: bool, legacy_versions: &[(bool, bool)]) -> Self {
        let versioning =
            if legacy_versions.is_empty() { Versioning::Suspended } else { Versioning::Unlimited };
        let mut partition = TestPartition::at(level::FIRST);
        let Command::CreateContainer(mut create) = create_container("a", "c", versioning) else {
            unreachable!()
        };
        if written_by_swift && !legacy_versions.is_empty() {
            create.properties = properties(&[("swift:x-versions-enabled", "true")]);
        }
        partition.apply_ok(Command::CreateContainer(create));
        let container = container_id("a", "c");
        let (s3, swift, size) = (S3::default(), Swift::default(), 1);
        let mut run = Self { partition, container, kind, versioning, s3, swift, size };
        for (number, (is_marker, has_versioned_property)) in legacy_versions.iter().enumerate() {
            let mut commit = run.commit();
            let has_versioned_property = written_by_swift && *has_versioned_property;
            if has_versioned_property {
                commit.properties = properties(&[("swift:versioned", "1")]);
            }
            let size = (!is_marker).then_some(commit.size);
            match is_marker {
                true => {
                    let Command::DeleteObject(mut delete) = delete(&container, "o", None) else {
                        unreachable!()
                    };
                    delete.marker_policy_if_missing = Some(commit.policy);
                    run.partition.apply_ok(Command::DeleteObject(delete))
                }
                false => run.partition.apply_ok(Command::Commit(Box::new(commit))),
            };
            let version = run.version_records()[0].0;
            run.s3.0.push((Id::Number(version), size));
            let is_null =
                written_by_swift && !has_versioned_property && number + 1 == legacy_versions.len();
            if !is_null || *is_marker {
                run.swift.versions.insert(version, (size, None));
            }
            run.swift.current = size.map(|size| CurrentObject {
                is_link: !is_null,
                number: version,
                size,
                delete_at: None,
            });
        }
        run.partition.apply_ok(Command::RaiseFeatureLevel { level: 2 });
        // The first update fixes the id of the newest legacy version. It fails if there is no current version, so the
        // result is ignored.
        let _ = run.partition.run(Command::UpdateObject(UpdateObject {
            container,
            object: "o".parse().unwrap(),
            version: None,
            precondition: Precondition::None,
            properties: PropertyChanges::default(),
            mime_type: None,
            delete_at: None,
        }));
        run
    }

    fn commit(&mut self) -> crate::Commit {
        self.size += 1;
        self.partition.build_commit(&self.container, "o", self.size)
    }

    /// The version records of the object, the newest first.
    fn version_records(&self) -> Vec<(Version, VersionRecord)> {
        let object = "o".parse().unwrap();
        version::newest(&self.partition.memory, &self.container, &object, 1000).unwrap()
    }

    fn step(&mut self, step: &Step) {
        let now = self.partition.time / SECOND + 1;
        self.partition.time = now * SECOND;
        if self.kind != Protocols::S3 {
            self.expire();
            self.swift.expire(now);
        }
        let rules = match self.kind {
            Protocols::S3 => Rules::S3,
            Protocols::Mixed if !step.coin => Rules::S3,
            Protocols::Swift | Protocols::Mixed => Rules::Swift,
        };
        let until =
            step.expires_in.filter(|_| self.kind != Protocols::S3).map(|seconds| now + seconds);
        let records = self.version_records();
        let version =
            records.get(step.pick % (records.len() + 1)).map_or(Version(999), |(v, _)| *v);
        let numbered = records.iter().filter(|(version, record)| !record.is_null(*version));
        let numbered: Vec<_> = numbered.map(|(version, _)| *version).collect();
        let is_null = self.null_revision() == Some(version);
        match step.operation {
            // Change the versioning.
            0..12 => {
                // Neither S3 nor Swift can turn versioning off once it was enabled.
                let choices = [Versioning::Unlimited, Versioning::Paused, Versioning::Suspended];
                self.versioning =
                    choices[step.pick % if self.kind == Protocols::Mixed { 3 } else { 2 }];
                self.partition.apply_ok(Command::UpdateContainer(UpdateContainer {
                    container: self.container,
                    properties: PropertyChanges::default(),
                    policy: None,
                    versioning: Some(self.versioning),
                    quota: None,
                }));
            }
            // Put, or from 45 on, append.
            12..52 => {
                let mut commit = self.commit();
                let size = commit.size;
                if step.operation >= 45 {
                    commit.mode = CommitMode::Append;
                } else {
                    commit.delete_at = until;
                }
                if commit.mode == CommitMode::Append {
                    let version = self.partition.put_commit(commit);
                    self.s3.append(self.versioning, version, size);
                    self.swift.append(self.versioning, version, size);
                } else {
                    let version =
                        self.partition.apply_store(StoreObject { rules, ..commit.into() });
                    self.s3.store(self.versioning, version, Some(size));
                    self.swift.store(self.versioning, version, size, until);
                }
            }
            // Delete the object.
            52..68 => {
                self.remove(Which::Current, rules);
                let newest =
                    self.version_records().first().map_or(Version(0), |(version, _)| *version);
                match self.versioning {
                    Versioning::Suspended => self.s3.remove(Id::Null),
                    versioning => self.s3.store(versioning, newest, None),
                }
                self.swift.delete(self.versioning, newest);
            }
            // The remaining operations need version ids.
            _ if self.versioning == Versioning::Suspended && self.kind != Protocols::Mixed => {}
            // Delete one revision by its id.
            68..85 => {
                let addressed = if is_null { Id::Null } else { Id::Number(version) };
                self.remove(if is_null { Which::Null } else { Which::Number(version) }, rules);
                self.s3.remove(addressed);
                match is_null {
                    // The null revision may be the hidden marker of an expired object.
                    true => drop(self.swift.current.take_if(|current| !current.is_link)),
                    false => self.swift.remove(version),
                }
            }
            // Empty or purge.
            92.. if self.kind == Protocols::Mixed => self.empty_or_purge(step),
            // Make a version current, which only Swift can do.
            _ if self.kind != Protocols::S3 && !is_null => {
                let command = make_current(version, until);
                let is_version =
                    records.iter().any(|(v, record)| *v == version && !record.is_marker());
                assert_eq!(self.partition.run(command).is_ok(), is_version);
                self.swift.make_current(version, until);
            }
            _ => {}
        }
        // Only the operations from 68 on may remove a numbered version.
        if step.operation < 68 && self.versioning != Versioning::Suspended {
            let left = self.version_records();
            let stays = |version: &Version| left.iter().any(|(other, _)| other == version);
            assert!(numbered.iter().all(stays), "a numbered version was removed");
        }
        self.check();
    }

    fn remove(&mut self, which: Which, rules: Rules) {
        let marker_policy = Some("EC22".parse().unwrap());
        self.partition.apply_ok(RemoveObject {
            marker_policy_if_missing: marker_policy,
            ..remove(rules, which)
        });
    }

    /// Deletes some revisions with `Flush` (a step of emptying the container), or old ones with `Purge`, which must
    /// keep the current version.
    fn empty_or_purge(&mut self, step: &Step) {
        let (container, limit) = (self.container, 1 + step.pick as u32 % 4);
        if step.coin {
            let incarnation = self.partition.incarnation(&container);
            let flush = Flush { container, incarnation, limit, delete_grace: 1000 };
            self.partition.apply_ok(Command::Flush(flush));
            return;
        }
        let before =
            self.listed().into_iter().find(|(_, size, current)| size.is_some() && *current);
        self.partition.apply_ok(Command::Purge(Purge {
            container,
            object: None,
            keep: 1,
            markers_before: step.expires_in.map(|_| self.partition.time),
            after: None,
            limit,
            delete_grace: 1000,
        }));
        assert!(before.is_none_or(|current| self.listed().contains(&current)));
    }

    /// Expires versions until none is due.
    fn expire(&mut self) {
        let time = self.partition.time;
        for _ in 0..20 {
            let page = read::expired(
                &self.partition.memory,
                None,
                Date::from_micros(time),
                LogTime::from_micros(time),
                100,
            )
            .unwrap();
            if page.versions.is_empty() {
                return;
            }
            let versions = page.versions.into_iter().map(|(_, name, version)| (name, version));
            self.partition.apply_ok(Command::Expire(Expire {
                container: self.container,
                versions: versions.collect(),
                delete_grace: 1000,
            }));
        }
        panic!("an entry remains in the expiry index");
    }

    /// The number of the null revision.
    fn null_revision(&self) -> Option<Version> {
        let records = self.version_records();
        let addressed = records.first().and_then(|(_, newest)| newest.links?.null_revision)?;
        records
            .iter()
            .find(|(v, record)| *v == addressed && record.is_null(addressed))
            .map(|(v, _)| *v)
    }

    /// The revisions that clients see: without the markers of expired versions.
    fn listed(&self) -> Vec<Listed> {
        let (records, null) = (self.version_records(), self.null_revision());
        let newest = records.first();
        let current = newest.and_then(|(version, newest)| {
            newest.current().map_or(Some(*version), |current| current.version)
        });
        let visible =
            records.iter().filter(|(_, record)| !record.is_marker() || record.delete_at.is_none());
        visible
            .map(|(version, record)| {
                let id = if null == Some(*version) { Id::Null } else { Id::Number(*version) };
                (id, (!record.is_marker()).then_some(record.size), current == Some(*version))
            })
            .collect()
    }

    fn check(&self) {
        let records = self.version_records();
        let nulls: Vec<_> =
            records.iter().filter(|(version, record)| record.is_null(*version)).collect();
        assert!(nulls.len() <= 1, "two null revisions");
        assert_eq!(self.null_revision(), nulls.first().map(|(version, _)| *version));
        assert!(records.iter().skip(1).all(|(_, record)| record.current().is_none()));
        let current = records.first().and_then(|(_, newest)| newest.current()?.version);
        assert!(current.is_none_or(|current| records.iter().any(|(v, _)| *v == current)));
        let expiry_entries = self.partition.count_records(&[RecordKind::Expiry]);
        assert_eq!(
            expiry_entries,
            records.iter().filter(|(_, record)| record.due().is_some()).count()
        );
        let (view, mut recount) = (&self.partition.memory, read::ContainerRecount::default());
        while !recount.step(view, &self.container).unwrap() {}
        assert_eq!(recount.correction(view, &self.container).unwrap(), None);
        let listed = self.listed();
        let current_size =
            listed.iter().find(|(_, size, is_current)| size.is_some() && *is_current);
        let current_size = current_size.and_then(|(_, size, _)| *size);
        let object = "o".parse().unwrap();
        let read = read::show_object(view, &self.container, &object, None);
        assert_eq!(read.ok().map(|object| object.entry.size), current_size);
        let query = model::ListQuery { limit: 10, ..Default::default() };
        let page = read::list_objects(view, &self.container, &query).unwrap();
        let sizes = page.items.iter().map(|item| match item {
            model::ListedName::Entry(entry) => entry.size,
            model::ListedName::Prefix(_) => unreachable!(),
        });
        assert_eq!(sizes.collect::<Vec<_>>(), current_size.into_iter().collect::<Vec<_>>());
        match self.kind {
            Protocols::S3 => assert_eq!(listed, self.s3.listed()),
            Protocols::Swift => {
                // Swift does not report a delete marker as current.
                let listed = listed.into_iter();
                let listed = listed.map(|(id, size, latest)| (id, size, latest && size.is_some()));
                assert_eq!(listed.collect::<Vec<_>>(), self.swift.listed());
            }
            Protocols::Mixed => {}
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn versions_follow_the_rules_of_s3_and_swift(
        kind in prop::sample::select(vec![Protocols::S3, Protocols::Swift, Protocols::Mixed]),
        written_by_swift: bool,
        legacy_versions in
            prop::collection::vec((prop::bool::weighted(0.2), prop::bool::weighted(0.7)), 0..5),
        steps in prop::collection::vec(steps(), 1..40),
    ) {
        let written_by_swift = match kind {
            Protocols::S3 => false,
            Protocols::Swift => true,
            Protocols::Mixed => written_by_swift,
        };
        let mut run = Run::new(kind, written_by_swift, &legacy_versions);
        for step in &steps {
            run.step(step);
        }
    }
}
