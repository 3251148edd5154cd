//! The rules of versions: requests of S3 and of Swift to one object, compared with a plain model of
//! each. Half of the histories begin with versions that were stored below feature level 2.

use super::{
    harness::{Machine, create_container, delete, id, properties},
    objects::{SECOND, make_current, remove},
};
use crate::{
    Command, CommitMode, Expire, Flush, PropertyChanges, Purge, RemoveObject, StoreObject,
    UpdateContainer, UpdateObject,
    kv::head::{self, Head},
    read,
};
use model::{ContainerId, Precondition, Rules, Version, VersionId as Id, Versioning, Which};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A revision as clients see it: its id, its size or that it is a delete marker, whether it is
/// current. The size tells contents apart.
type Listed = (Id, Option<u64>, bool);

/// S3 keeps a list of versions, here the oldest first, and the last one is current.
#[derive(Default)]
struct S3(Vec<(Id, Option<u64>)>);

impl S3 {
    fn store(&mut self, state: Versioning, number: Version, size: Option<u64>) {
        if state.keeps_versions() {
            self.0.push((Id::Number(number), size));
        } else {
            self.remove(Id::Null);
            self.0.push((Id::Null, size));
        }
    }

    fn append(&mut self, state: Versioning, number: Version, more: u64) {
        match self.0.last_mut() {
            Some((_, Some(size))) => *size += more,
            _ => self.store(state, number, Some(more)),
        }
    }

    fn remove(&mut self, id: Id) {
        self.0.retain(|(other, _)| *other != id);
    }

    fn listed(&self) -> Vec<Listed> {
        let newest_first = self.0.iter().rev().enumerate();
        newest_first.map(|(place, (id, size))| (*id, *size, place == 0)).collect()
    }
}

/// Swift has an object in the container, with a content of its own or as a link to a version in a
/// hidden container.
#[derive(Default)]
struct Swift {
    /// The size, or that it is a delete marker; when it expires.
    versions: BTreeMap<Version, (Option<u64>, Option<u64>)>,
    slot: Option<Slot>,
}

#[derive(Clone)]
struct Slot {
    is_link: bool,
    number: Version,
    size: u64,
    until: Option<u64>,
}

impl Swift {
    fn keep_null(&mut self) {
        if let Some(slot) = self.slot.as_ref().filter(|slot| !slot.is_link) {
            self.versions.insert(slot.number, (Some(slot.size), slot.until));
        }
    }

    fn store(&mut self, state: Versioning, number: Version, size: u64, until: Option<u64>) {
        let is_link = state.keeps_versions();
        if is_link {
            self.keep_null();
            self.versions.insert(number, (Some(size), None));
        }
        self.slot = Some(Slot { is_link, number, size, until });
    }

    fn append(&mut self, state: Versioning, number: Version, more: u64) {
        let Some(slot) = &mut self.slot else { return self.store(state, number, more, None) };
        slot.size += more;
        if slot.is_link
            && let Some((size, _)) = self.versions.get_mut(&slot.number)
        {
            *size = Some(slot.size);
        }
    }

    fn delete(&mut self, state: Versioning, number: Version) {
        if state.keeps_versions() {
            self.keep_null();
            self.versions.insert(number, (None, None));
        }
        self.slot = None;
    }

    fn remove(&mut self, number: Version) {
        if self.slot.as_ref().is_some_and(|slot| slot.is_link && slot.number == number) {
            self.slot = None;
        }
        self.versions.remove(&number);
    }

    fn make_current(&mut self, number: Version, until: Option<u64>) {
        let Some((Some(size), _)) = self.versions.get(&number).copied() else { return };
        // Swift itself loses the version without a number here.
        self.keep_null();
        self.slot = Some(Slot { is_link: true, number, size, until });
    }

    fn expire(&mut self, now: u64) {
        if self.slot.as_ref().is_some_and(|slot| slot.until.is_some_and(|until| until <= now)) {
            self.slot = None;
        }
        let over = |until: Option<u64>| until.is_some_and(|until| until <= now);
        let gone = self.versions.iter().filter(|(_, (_, until))| over(*until));
        for number in gone.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.remove(number);
        }
    }

    fn listed(&self) -> Vec<Listed> {
        let all = self.versions.iter().map(|(number, (size, _))| (*number, (false, *size)));
        let mut all: BTreeMap<_, _> = all.collect();
        let null = self.slot.iter().filter(|slot| !slot.is_link);
        all.extend(null.map(|slot| (slot.number, (true, Some(slot.size)))));
        let current = self.slot.as_ref().map(|slot| slot.number);
        let newest_first = all.into_iter().rev();
        newest_first
            .map(|(number, (null, size))| {
                (if null { Id::Null } else { Id::Number(number) }, size, current == Some(number))
            })
            .collect()
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Kind {
    S3,
    Swift,
    /// Requests of both to one object; only the invariants are checked.
    Mixed,
}

#[derive(Debug, Clone)]
struct Step {
    what: u8,
    pick: usize,
    swift: bool,
    /// Seconds until the end.
    until: Option<u64>,
}

prop_compose! {
    fn steps()(
        what in 0..100u8,
        pick in 0..60usize,
        swift: bool,
        until in prop::option::weighted(0.3, 1..7u64),
    ) -> Step {
        Step { what, pick, swift, until }
    }
}

struct Run {
    machine: Machine,
    container: ContainerId,
    kind: Kind,
    state: Versioning,
    s3: S3,
    swift: Swift,
    /// The size of the next content.
    size: u64,
}

impl Run {
    /// An object that was stored below level 2: versions and delete markers, some of them marked by
    /// the Swift gateway as versions of their own.
    fn new(kind: Kind, of_swift: bool, old: &[(bool, bool)]) -> Self {
        let state = if old.is_empty() { Versioning::Suspended } else { Versioning::Unlimited };
        let mut machine = Machine::new();
        let Command::CreateContainer(mut create) = create_container("a", "c", state) else {
            unreachable!()
        };
        if of_swift && !old.is_empty() {
            create.properties = properties(&[("swift:x-versions-enabled", "true")]);
        }
        machine.ok(Command::CreateContainer(create));
        let container = id("a", "c");
        let (s3, swift, size) = (S3::default(), Swift::default(), 1);
        let mut run = Self { machine, container, kind, state, s3, swift, size };
        for (number, (is_marker, is_marked)) in old.iter().enumerate() {
            let mut commit = run.commit();
            let is_marked = of_swift && *is_marked;
            if is_marked {
                commit.properties = properties(&[("swift:versioned", "1")]);
            }
            let size = (!is_marker).then_some(commit.size);
            match is_marker {
                true => {
                    let Command::DeleteObject(mut delete) = delete(&container, "o", None) else {
                        unreachable!()
                    };
                    delete.missing = Some(commit.policy);
                    run.machine.ok(Command::DeleteObject(delete))
                }
                false => run.machine.ok(Command::Commit(Box::new(commit))),
            };
            let version = run.heads()[0].0;
            run.s3.0.push((Id::Number(version), size));
            let is_null = of_swift && !is_marked && number + 1 == old.len();
            if !is_null || *is_marker {
                run.swift.versions.insert(version, (size, None));
            }
            run.swift.slot =
                size.map(|size| Slot { is_link: !is_null, number: version, size, until: None });
        }
        run.machine.ok(Command::RaiseFeatureLevel { level: 2 });
        // The first change says what the old version is. There is none behind a delete marker.
        let _ = run.machine.run(Command::UpdateObject(UpdateObject {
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
        self.machine.commit(&self.container, "o", self.size)
    }

    /// All revisions, the newest first.
    fn heads(&self) -> Vec<(Version, Head)> {
        let object = "o".parse().unwrap();
        head::newest(&self.machine.memory, &self.container, &object, 1000).unwrap()
    }

    fn step(&mut self, step: &Step) {
        let now = self.machine.time / SECOND + 1;
        self.machine.time = now * SECOND;
        if self.kind != Kind::S3 {
            self.expire();
            self.swift.expire(now);
        }
        let rules = match self.kind {
            Kind::S3 => Rules::S3,
            Kind::Mixed if !step.swift => Rules::S3,
            Kind::Swift | Kind::Mixed => Rules::Swift,
        };
        let until = step.until.filter(|_| self.kind != Kind::S3).map(|seconds| now + seconds);
        let heads = self.heads();
        let version = heads.get(step.pick % (heads.len() + 1)).map_or(Version(999), |(v, _)| *v);
        let numbered = heads.iter().filter(|(version, head)| !head.is_null(*version));
        let numbered: Vec<_> = numbered.map(|(version, _)| *version).collect();
        let is_null = self.null() == Some(version);
        match step.what {
            0..12 => {
                // Neither S3 nor Swift goes back to one version of each object.
                let states = [Versioning::Unlimited, Versioning::Paused, Versioning::Suspended];
                self.state = states[step.pick % if self.kind == Kind::Mixed { 3 } else { 2 }];
                self.machine.ok(Command::UpdateContainer(UpdateContainer {
                    container: self.container,
                    properties: PropertyChanges::default(),
                    policy: None,
                    versioning: Some(self.state),
                    quota: None,
                }));
            }
            12..52 => {
                let mut commit = self.commit();
                let size = commit.size;
                if step.what >= 45 {
                    commit.mode = CommitMode::Append;
                } else {
                    commit.delete_at = until;
                }
                if commit.mode == CommitMode::Append {
                    let version = self.machine.put_commit(commit);
                    self.s3.append(self.state, version, size);
                    self.swift.append(self.state, version, size);
                } else {
                    let version = self.machine.stored(StoreObject { rules, ..commit.into() });
                    self.s3.store(self.state, version, Some(size));
                    self.swift.store(self.state, version, size, until);
                }
            }
            52..68 => {
                self.remove(Which::Current, rules);
                let newest = self.heads().first().map_or(Version(0), |(version, _)| *version);
                match self.state {
                    Versioning::Suspended => self.s3.remove(Id::Null),
                    state => self.s3.store(state, newest, None),
                }
                self.swift.delete(self.state, newest);
            }
            _ if self.state == Versioning::Suspended && self.kind != Kind::Mixed => {}
            68..85 => {
                let named = if is_null { Id::Null } else { Id::Number(version) };
                self.remove(if is_null { Which::Null } else { Which::Number(version) }, rules);
                self.s3.remove(named);
                match is_null {
                    true => self.swift.slot = None,
                    false => self.swift.remove(version),
                }
            }
            92.. if self.kind == Kind::Mixed => self.sweep(step),
            _ if self.kind != Kind::S3 && !is_null => {
                let command = make_current(version, until);
                let is_version = heads.iter().any(|(v, head)| *v == version && !head.is_marker());
                assert_eq!(self.machine.run(command).is_ok(), is_version);
                self.swift.make_current(version, until);
            }
            _ => {}
        }
        if step.what < 68 && self.state != Versioning::Suspended {
            let left = self.heads();
            let stays = |version: &Version| left.iter().any(|(other, _)| other == version);
            assert!(numbered.iter().all(stays), "a version that is kept is gone");
        }
        self.check();
    }

    fn remove(&mut self, which: Which, rules: Rules) {
        let missing = Some("EC22".parse().unwrap());
        self.machine.ok(RemoveObject { missing, ..remove(rules, which) });
    }

    /// Flushes a part of the container, or purges it, which leaves the current version.
    fn sweep(&mut self, step: &Step) {
        let (container, limit) = (self.container, 1 + step.pick as u32 % 4);
        if step.swift {
            let incarnation = self.machine.incarnation(&container);
            let flush = Flush { container, incarnation, limit, delete_grace: 1000 };
            self.machine.ok(Command::Flush(flush));
            return;
        }
        let before =
            self.listed().into_iter().find(|(_, size, current)| size.is_some() && *current);
        self.machine.ok(Command::Purge(Purge {
            container,
            object: None,
            keep: 1,
            markers_before: step.until.map(|_| self.machine.time),
            after: None,
            limit,
            delete_grace: 1000,
        }));
        assert!(before.is_none_or(|current| self.listed().contains(&current)));
    }

    /// Does what is due, until nothing is.
    fn expire(&mut self) {
        let time = self.machine.time;
        for _ in 0..20 {
            let page = read::expired(&self.machine.memory, None, time, time, 100).unwrap();
            if page.versions.is_empty() {
                return;
            }
            let versions = page.versions.into_iter().map(|(_, name, version)| (name, version));
            self.machine.ok(Command::Expire(Expire {
                container: self.container,
                versions: versions.collect(),
                delete_grace: 1000,
            }));
        }
        panic!("an entry stays in the index of what expires");
    }

    /// The number of the null revision.
    fn null(&self) -> Option<Version> {
        let heads = self.heads();
        let named = heads.first().and_then(|(_, newest)| newest.links?.null_revision)?;
        heads.iter().find(|(v, head)| *v == named && head.is_null(named)).map(|(v, _)| *v)
    }

    /// What clients see: no markers of what has expired.
    fn listed(&self) -> Vec<Listed> {
        let (heads, null) = (self.heads(), self.null());
        let newest = heads.first();
        let current = newest.and_then(|(version, newest)| {
            newest.current().map_or(Some(*version), |current| current.version)
        });
        let seen = heads.iter().filter(|(_, head)| !head.is_marker() || head.delete_at.is_none());
        seen.map(|(version, head)| {
            let id = if null == Some(*version) { Id::Null } else { Id::Number(*version) };
            (id, (!head.is_marker()).then_some(head.size), current == Some(*version))
        })
        .collect()
    }

    fn check(&self) {
        let heads = self.heads();
        let nulls: Vec<_> = heads.iter().filter(|(version, head)| head.is_null(*version)).collect();
        assert!(nulls.len() <= 1, "two null revisions");
        assert_eq!(self.null(), nulls.first().map(|(version, _)| *version));
        assert!(heads.iter().skip(1).all(|(_, head)| head.current().is_none()));
        let current = heads.first().and_then(|(_, newest)| newest.current()?.version);
        assert!(current.is_none_or(|current| heads.iter().any(|(v, _)| *v == current)));
        let entries = self.machine.memory.0.keys().filter(|key| key[0] == 0x28).count();
        assert_eq!(entries, heads.iter().filter(|(_, head)| head.due().is_some()).count());
        let (view, mut recount) = (&self.machine.memory, read::Recount::default());
        while !recount.step(view, &self.container).unwrap() {}
        assert_eq!(recount.correction(view, &self.container).unwrap(), None);
        let listed = self.listed();
        let shown = listed.iter().find(|(_, size, is_current)| size.is_some() && *is_current);
        let shown = shown.and_then(|(_, size, _)| *size);
        let object = "o".parse().unwrap();
        let read = read::show_object(view, &self.container, &object, None);
        assert_eq!(read.ok().map(|object| object.entry.size), shown);
        let query = model::ListQuery { limit: 10, ..Default::default() };
        let page = read::list_objects(view, &self.container, &query).unwrap();
        let sizes = page.items.iter().map(|item| match item {
            model::ListedName::Entry(entry) => entry.size,
            model::ListedName::Prefix(_) => unreachable!(),
        });
        assert_eq!(sizes.collect::<Vec<_>>(), shown.into_iter().collect::<Vec<_>>());
        match self.kind {
            Kind::S3 => assert_eq!(listed, self.s3.listed()),
            Kind::Swift => {
                // Of a delete marker Swift does not say that it is current.
                let listed = listed.into_iter();
                let listed = listed.map(|(id, size, latest)| (id, size, latest && size.is_some()));
                assert_eq!(listed.collect::<Vec<_>>(), self.swift.listed());
            }
            Kind::Mixed => {}
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn versions_follow_the_rules_of_s3_and_swift(
        kind in prop::sample::select(vec![Kind::S3, Kind::Swift, Kind::Mixed]),
        of_swift: bool,
        old in prop::collection::vec((prop::bool::weighted(0.2), prop::bool::weighted(0.7)), 0..5),
        steps in prop::collection::vec(steps(), 1..40),
    ) {
        let of_swift = match kind {
            Kind::S3 => false,
            Kind::Swift => true,
            Kind::Mixed => of_swift,
        };
        let mut run = Run::new(kind, of_swift, &old);
        for step in &steps {
            run.step(step);
        }
    }
}
