//! Compares reads, listings, counters and the expiry index with the naive model, also in a snapshot.

use super::{
    Dice, Run,
    object::{Current, Object, Revision},
};
use crate::{
    Command, CreateSnapshot, DropImported, Failure, ImportBody, ImportObject, PublishSnapshot,
    kv::RecordKind,
    read,
    tests::{
        harness::{blob, container_id, extent},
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
        for (name, object) in self.visible_objects(rules) {
            let mut numbers = vec![Which::Null];
            let all = &self.naive.objects[name].revisions;
            numbers.extend(all.iter().map(|revision| Which::Number(revision.version)));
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

    /// The objects as a reader sees them. A reader with protocol rules follows release 0.1 pointers; without rules, a
    /// pointer is an empty version.
    fn visible_objects(&self, rules: Option<Rules>) -> impl Iterator<Item = (&ObjectName, Object)> {
        self.naive.objects.iter().map(move |(name, object)| {
            let mut object = object.clone();
            // In a container without version ids, readers ignore the `swift:versioned` property.
            let ignores_property = object.id_by_property && !self.naive.versioning.has_ids();
            if let Some(newest) = object.revisions.last_mut().filter(|_| ignores_property) {
                newest.null = !newest.marker;
            }
            if rules.is_some() {
                object.follow_pointer();
            }
            (name, object)
        })
    }

    fn compare_entry(&self, got: &ObjectEntry, object: &Object, want: &Revision) {
        let latest = object.marked_current() == Some(want.version);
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
        assert_eq!(*got, expected, "{}", self.transcript());
        assert_eq!((got.etag(), got.expires()), (want.etag.clone(), want.expires_at()));
    }

    fn compare_listing(&self, id: &ContainerId, query: ListQuery) {
        let mut listed = self.partition.list(id, query.clone());
        if !query.reverse {
            listed.reverse();
        }
        for (name, object) in self.visible_objects(query.rules) {
            let is_deleted = object.find(Which::Current, 0).is_none_or(|revision| revision.marker);
            let is_listed = match is_deleted {
                true => query.deleted || query.with_deleted || query.versions,
                false => !query.deleted,
            };
            let visible = object.revisions.iter().rev().filter(|revision| {
                is_listed
                    && (query.versions
                        || Some(revision.version) == object.marked_current().or(object.newest()))
                    && query.rules.is_none_or(|rules| revision.is_visible(rules))
            });
            for want in visible {
                let got = listed.pop().filter(|got| got.name == *name);
                let got =
                    got.unwrap_or_else(|| panic!("{query:?} lacks {want:?}{}", self.transcript()));
                self.compare_entry(&got, &object, want);
                let description = &want.description;
                assert_eq!(got.properties, query.properties.then(|| description.flat_properties()));
                assert_eq!(got.tags, query.tags.then(|| description.tags.clone()));
            }
        }
        assert_eq!(listed, [], "{query:?}{}", self.transcript());
    }

    fn compare_read(&self, id: &ContainerId, name: &ObjectName, object: &Object, lookup: Lookup) {
        let want = object.find(lookup.which, 0).filter(|revision| {
            lookup.rules.is_none_or(|rules| revision.is_visible(rules))
                && (!revision.marker || lookup.markers || lookup.which != Which::Current)
        });
        match (read::show_object(&self.partition.memory, id, name, lookup), want) {
            (Ok(got), Some(want)) => {
                self.compare_entry(&got.entry, object, want);
                assert_eq!(got.description, want.description);
                assert_eq!(got.properties, want.description.flat_properties());
            }
            (Err(Failure::Rejected(error)), None) if error.kind == ErrorKind::NotFound => {}
            (got, want) => panic!("{lookup:?} finds {got:?}, not {want:?}{}", self.transcript()),
        }
    }

    fn compare_counters(&self, id: &ContainerId) {
        let (view, objects) = (&self.partition.memory, self.naive.objects.values());
        let count = |all: Vec<&Revision>| {
            let versions = all.iter().filter(|revision| !revision.marker);
            versions.fold((0, 0), |(count, bytes), revision| (count + 1, bytes + revision.size))
        };
        let all = count(objects.clone().flat_map(|object| &object.revisions).collect());
        let live = count(objects.filter_map(|object| object.find(Which::Current, 0)).collect());
        let got = read::show_container(view, id).unwrap();
        let counters = [(got.objects, got.bytes), (got.live_objects, got.live_bytes)];
        assert_eq!(counters, [all, live], "{}", self.transcript());
        assert_eq!((got.versioning, got.lock), (self.naive.versioning, self.naive.lock));
        let mut recount = read::ContainerRecount::default();
        while !recount.step(view, id).unwrap() {}
        assert_eq!(recount.correction(view, id).unwrap(), None);
        let is_content_index =
            |key: &&Vec<u8>| key[0] == RecordKind::Content as u8 && key[1..33] == id.0;
        assert_eq!(view.0.keys().filter(is_content_index).count() as u64, got.objects);
    }

    fn compare_expiry_index(&self, id: &ContainerId) {
        let mut want = BTreeSet::new();
        for (name, object) in &self.naive.objects {
            for revision in &object.revisions {
                let until =
                    object.current_until().filter(|_| object.newest() == Some(revision.version));
                let due = revision.expires_at().into_iter().chain(until).min();
                want.extend(due.map(|due| (due, *id, name.clone(), revision.version)));
            }
        }
        let got = read::expiry_entries(&self.partition.memory).unwrap().into_iter();
        let got: BTreeSet<_> = got.filter(|entry| entry.1 == *id).collect();
        assert_eq!(got, want, "{}", self.transcript());
    }

    /// Imports the revisions in a random order; some are dropped and imported again, as by a job that
    /// resumes. The copy is the source without its locks.
    pub(super) fn compare_snapshot(&mut self, dice: &mut Dice) {
        let source = read::show_container(&self.partition.memory, &container()).unwrap();
        let (container, job) = (container_id("a", "s"), JOB);
        self.partition.apply_ok(Command::CreateSnapshot(CreateSnapshot {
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
        let mut pending = self.partition.list(&source.id, all_revisions(None));
        let mut imported = Vec::new();
        while !pending.is_empty() {
            let entry = pending.swap_remove(dice.below(pending.len() as u64) as usize);
            self.partition.run(self.import(container, &entry)).unwrap();
            imported.push(entry);
            if dice.one_in(4) {
                let entry = imported.swap_remove(dice.below(imported.len() as u64) as usize);
                let versions = vec![(entry.name.clone(), entry.version)];
                let command = DropImported { container, job, versions, delete_grace: 1000 };
                self.partition.run(Command::DropImported(command)).unwrap();
                pending.push(entry);
            }
        }
        let (objects, bytes) = (source.objects, source.bytes);
        self.partition.apply_ok(Command::PublishSnapshot(PublishSnapshot {
            container,
            job,
            objects,
            bytes,
        }));
        self.naive.lock = None;
        for revision in self.naive.objects.values_mut().flat_map(|object| &mut object.revisions) {
            revision.lock = Lock::default();
        }
        self.compare(&container, dice);
        self.compare_listing(&container, all_revisions(Some(Rules::Swift)));
    }

    fn import(&self, target: ContainerId, entry: &ObjectEntry) -> Command {
        let ObjectEntry { version, content, size, hash, md5, .. } = *entry;
        let source =
            read::show_object(&self.partition.memory, &container(), &entry.name, Some(version));
        let blob = blob(&target, self.partition.index as u32 + 1);
        let extent = (size > 0).then(|| extent(blob, size, 1, self.partition.time).into());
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
            description: source.unwrap().description,
            delete_at: entry.delete_at,
            extras: crate::ImportExtras::default(),
        }))
    }
}
