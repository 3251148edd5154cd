//! Reads, listings, counters and the expiry index are those of the naive model, in a snapshot too.

use super::{
    Dice, Run,
    object::{Current, Object, Revision},
};
use crate::{
    Command, CreateSnapshot, DropImported, Failure, ImportBody, ImportObject, PublishSnapshot,
    kv::Kind,
    read,
    tests::{
        harness::{blob, extent, id},
        objects::{all_revisions, container},
    },
};
use model::{
    ContainerId, ErrorKind, JobId, ListQuery, Lock, Lookup, ObjectEntry, ObjectName, Properties,
    Rules, VersionId, Which,
};
use std::collections::BTreeSet;

const RULES: [Option<Rules>; 3] = [None, Some(Rules::S3), Some(Rules::Swift)];
const JOB: JobId = JobId([1; 16]);

impl Run {
    pub(super) fn compare(&self, id: &ContainerId, dice: &mut Dice) {
        self.compare_listing(id, all_revisions(None));
        let (versions, rules) = (dice.one_in(2), dice.pick(&RULES));
        let query = ListQuery {
            versions,
            rules,
            limit: 1 + dice.below(4) as u32,
            reverse: dice.one_in(2),
            properties: dice.one_in(2),
            tags: dice.one_in(2),
            deleted: rules.is_none() && dice.one_in(3),
            with_deleted: rules.is_none() && dice.one_in(3),
            ..Default::default()
        };
        self.compare_listing(id, query);
        for (name, object) in self.seen(rules) {
            let mut numbers = vec![Which::Null];
            let all = &self.naive.objects[name].revisions;
            numbers.extend(all.iter().map(|it| Which::Number(it.version)));
            for which in [Which::Current, Which::Null, dice.pick(&numbers)] {
                self.compare_read(
                    id,
                    name,
                    &object,
                    Lookup { which, rules, markers: dice.one_in(2) },
                );
            }
        }
        self.compare_counters(id);
        self.compare_expiry_index(id);
    }

    /// Readers with rules follow pointers. To others a pointer is an empty version.
    fn seen(&self, rules: Option<Rules>) -> impl Iterator<Item = (&ObjectName, Object)> {
        self.naive.objects.iter().map(move |(name, object)| {
            let mut object = object.clone();
            // In a container without ids, readers save the look at that property.
            let is_unread = object.id_by_property && !self.naive.versioning.has_ids();
            if let Some(newest) = object.revisions.last_mut().filter(|_| is_unread) {
                newest.null = !newest.marker;
            }
            if rules.is_some() {
                object.follow_pointer();
            }
            (name, object)
        })
    }

    fn compare_entry(&self, got: &ObjectEntry, object: &Object, want: &Revision) {
        let latest = object.named() == Some(want.version);
        let (since, until) = match object.current {
            Current::Chosen { since, until, .. } if latest => (Some(since), until),
            _ => (None, None),
        };
        let expected = ObjectEntry {
            version: want.version,
            id: self.naive.id(want),
            latest,
            current_since: since,
            current_until: until,
            marker: want.marker,
            drained: want.drained,
            content: want.blob.into(),
            size: want.size,
            mime_type: want.description.flat_media_type(),
            notes: want.description.notes.clone(),
            checksum: want.description.checksum.clone(),
            lock: want.lock,
            created: want.created,
            modified: want.modified,
            delete_at: want.delete_at,
            ..got.clone()
        };
        assert_eq!(*got, expected, "{}", self.told());
        assert_eq!((got.etag(), got.expires()), (want.etag.clone(), want.end()));
    }

    fn compare_listing(&self, id: &ContainerId, query: ListQuery) {
        let mut listed = self.machine.list(id, query.clone());
        if !query.reverse {
            listed.reverse();
        }
        for (name, object) in self.seen(query.rules) {
            let is_deleted = object.find(Which::Current, 0).is_none_or(|it| it.marker);
            let is_listed = match is_deleted {
                true => query.deleted || query.with_deleted || query.versions,
                false => !query.deleted,
            };
            let shown = object.revisions.iter().rev().filter(|it| {
                is_listed
                    && (query.versions || Some(it.version) == object.named().or(object.newest()))
                    && query.rules.is_none_or(|rules| it.is_shown(rules))
            });
            for want in shown {
                let got = listed.pop().filter(|got| got.name == *name);
                let got = got.unwrap_or_else(|| panic!("{query:?} lacks {want:?}{}", self.told()));
                self.compare_entry(&got, &object, want);
                let description = &want.description;
                assert_eq!(got.properties, query.properties.then(|| description.flat_properties()));
                assert_eq!(got.tags, query.tags.then(|| description.tags.clone()));
            }
        }
        assert_eq!(listed, [], "{query:?}{}", self.told());
    }

    fn compare_read(&self, id: &ContainerId, name: &ObjectName, object: &Object, lookup: Lookup) {
        let want = object.find(lookup.which, 0).filter(|it| {
            lookup.rules.is_none_or(|rules| it.is_shown(rules))
                && (!it.marker || lookup.markers || lookup.which != Which::Current)
        });
        match (read::show_object(&self.machine.memory, id, name, lookup), want) {
            (Ok(got), Some(want)) => {
                self.compare_entry(&got.entry, object, want);
                assert_eq!(got.description, want.description);
                assert_eq!(got.properties, want.description.flat_properties());
            }
            (Err(Failure::Refused(error)), None) if error.kind == ErrorKind::NotFound => {}
            (got, want) => panic!("{lookup:?} finds {got:?}, not {want:?}{}", self.told()),
        }
    }

    fn compare_counters(&self, id: &ContainerId) {
        let (view, objects) = (&self.machine.memory, self.naive.objects.values());
        let count = |all: Vec<&Revision>| {
            let versions = all.iter().filter(|it| !it.marker);
            versions.fold((0, 0), |(count, bytes), it| (count + 1, bytes + it.size))
        };
        let all = count(objects.clone().flat_map(|it| &it.revisions).collect());
        let live = count(objects.filter_map(|it| it.find(Which::Current, 0)).collect());
        let got = read::show_container(view, id).unwrap();
        let counters = [(got.objects, got.bytes), (got.live_objects, got.live_bytes)];
        assert_eq!(counters, [all, live], "{}", self.told());
        assert_eq!((got.versioning, got.lock), (self.naive.versioning, self.naive.lock));
        let mut recount = read::Recount::default();
        while !recount.step(view, id).unwrap() {}
        assert_eq!(recount.correction(view, id).unwrap(), None);
        let of_content = |key: &&Vec<u8>| key[0] == Kind::Content as u8 && key[1..33] == id.0;
        assert_eq!(view.0.keys().filter(of_content).count() as u64, got.objects);
    }

    fn compare_expiry_index(&self, id: &ContainerId) {
        let mut want = BTreeSet::new();
        for (name, object) in &self.naive.objects {
            for it in &object.revisions {
                let until = object.until().filter(|_| object.newest() == Some(it.version));
                let due = it.end().into_iter().chain(until).min();
                want.extend(due.map(|due| (due, *id, name.clone(), it.version)));
            }
        }
        let got = read::expiry_entries(&self.machine.memory).unwrap().into_iter();
        let got: BTreeSet<_> = got.filter(|entry| entry.1 == *id).collect();
        assert_eq!(got, want, "{}", self.told());
    }

    /// Imports the revisions in a random order; some are dropped and imported again, as by a job that
    /// resumes. The copy is the source without its locks.
    pub(super) fn compare_snapshot(&mut self, dice: &mut Dice) {
        let source = read::show_container(&self.machine.memory, &container()).unwrap();
        let (container, job) = (id("a", "s"), JOB);
        self.machine.ok(Command::CreateSnapshot(CreateSnapshot {
            account: source.account,
            container: "s".parse().unwrap(),
            source: source.id,
            source_incarnation: source.incarnation,
            job,
            policy: None,
            versioning: source.versioning,
            quota: None,
            properties: Properties::new(),
        }));
        let mut waiting = self.machine.list(&source.id, all_revisions(None));
        let mut done = Vec::new();
        while !waiting.is_empty() {
            let entry = waiting.swap_remove(dice.below(waiting.len() as u64) as usize);
            self.machine.run(self.import(container, &entry)).unwrap();
            done.push(entry);
            if dice.one_in(4) {
                let entry = done.swap_remove(dice.below(done.len() as u64) as usize);
                let versions = vec![(entry.name.clone(), entry.version)];
                let command = DropImported { container, job, versions, delete_grace: 1000 };
                self.machine.run(Command::DropImported(command)).unwrap();
                waiting.push(entry);
            }
        }
        let (objects, bytes) = (source.objects, source.bytes);
        self.machine.ok(Command::PublishSnapshot(PublishSnapshot {
            container,
            job,
            objects,
            bytes,
        }));
        self.naive.lock = None;
        for it in self.naive.objects.values_mut().flat_map(|object| &mut object.revisions) {
            it.lock = Lock::default();
        }
        self.compare(&container, dice);
        self.compare_listing(&container, all_revisions(Some(Rules::Swift)));
    }

    fn import(&self, target: ContainerId, entry: &ObjectEntry) -> Command {
        let ObjectEntry { version, content, size, hash, md5, .. } = *entry;
        let shown =
            read::show_object(&self.machine.memory, &container(), &entry.name, Some(version));
        let blob = blob(&target, self.machine.index as u32 + 1);
        let extent = (size > 0).then(|| extent(blob, size, 1, self.machine.time).into());
        let extents = (!entry.drained).then(|| Vec::from_iter(extent));
        let content = ImportBody::Content { content, blob, size, hash, md5, extents };
        Command::ImportObject(Box::new(ImportObject {
            container: target,
            job: JOB,
            object: entry.name.clone(),
            version,
            id: entry.id.or(Some(VersionId::Null)),
            latest: entry.latest,
            current_since: entry.current_since,
            current_until: entry.current_until,
            body: if entry.marker { ImportBody::Marker } else { content },
            created: entry.created,
            modified: entry.modified,
            policy: entry.policy.clone(),
            description: shown.unwrap().description,
            delete_at: entry.delete_at,
            protection: model::Protection::default(),
        }))
    }
}
