//! Builds commands from random choices and the existing revisions.

use super::{Dice, Run, object::Revision};
use crate::{
    Command, Commit, CommitMode, DeleteObject, DescribeObject, Drain, LockObject, MakeCurrent,
    PropertyChanges, RemoveObject, StoreObject, UpdateObject,
    tests::{harness::properties, objects::*},
};
use model::{
    Checksum, ChecksumAlgorithm, Condition, DefaultRetention, Description, DescriptionChanges,
    Header, Lock, LockMode, Notes, ObjectName, Period, Precondition, Retention, Rules, Version,
    Versioning, Which,
};

const MODES: [LockMode; 2] = [LockMode::Governance, LockMode::Compliance];

impl Run {
    /// One write of release 0.1. Its gateway needed several for a request and could crash between them, so any order is
    /// possible: pointers may be stacked, covered, or reference a version that is gone.
    pub(super) fn legacy_command(&self, dice: &mut Dice) -> Command {
        let object = name(dice);
        let picked = self.pick_revision(&object, dice);
        match (dice.below(16), self.naive.versions_enabled) {
            (0, None) => {
                set_versioning(dice.pick(&[Versioning::Unlimited, Versioning::Suspended])).into()
            }
            (0, _) | (1..4, None) => legacy_versions_enabled(!dice.one_in(4)).into(),
            (1..6, Some(_)) => {
                let to = picked
                    .filter(|revision| revision.size > 0)
                    .map_or(Version(10), |revision| revision.version);
                Commit { object, ..self.partition.build_legacy_pointer(to, self.pick_expiry(dice)) }
                    .into()
            }
            (6..9, _) => self.delete(object, Precondition::None, dice),
            (9, _) => self.partition.build_expire(),
            (_, Some(true)) => {
                Commit { object, ..self.partition.build_legacy_version(1 + dice.below(9)) }.into()
            }
            _ => self.commit(object, dice).into(),
        }
    }

    pub(super) fn command(&self, dice: &mut Dice) -> Command {
        let object = name(dice);
        let rules = dice.pick(&[Rules::S3, Rules::Swift]);
        let version = self.pick_version(&object, dice);
        let number = Which::Number(version);
        let which = dice.pick(&[Which::Current, Which::Current, Which::Null, number, number]);
        let count = dice.pick(&[0, 0, 0, 0, 0, 1, 1, 2]);
        let conditions = (0..count).map(|_| self.condition(&object, dice)).collect();
        let precondition = self.precondition(&object, dice);
        let uses_locks = self.naive.lock.is_some() || dice.one_in(12);
        let bypass = uses_locks && dice.one_in(3);
        let delete_at = dice.one_in(2).then(|| self.pick_expiry(dice));
        match dice.below(100) {
            0..8 => {
                use Versioning::*;
                let newest = Newest(1 + dice.below(3) as u32);
                let choices =
                    [Disabled, Suspended, Paused, Paused, Unlimited, Keep(2), newest, newest];
                set_versioning(dice.pick(&choices)).into()
            }
            8..11 => {
                let default = DefaultRetention { mode: dice.pick(&MODES), period: Period::Days(1) };
                lock_container(dice.one_in(4).then_some(default))
            }
            11..19 => {
                let mode = dice.pick(&[CommitMode::Create, CommitMode::Append, CommitMode::Keep]);
                Commit { mode, precondition, ..self.commit(object, dice) }.into()
            }
            19..24 => self.delete(object, precondition, dice),
            24..27 => {
                let mut update =
                    UpdateObject { object, precondition, delete_at, ..touch(which.number()) };
                let new = random_metadata(dice);
                update.mime_type = dice.one_in(3).then(|| new.flat_media_type());
                let (clear, set) = (dice.one_in(4), new.flat_properties());
                update.properties = PropertyChanges { clear, remove: Vec::new(), set };
                update.into()
            }
            27..29 => Drain { object, precondition, ..discard_data(which.number()) }.into(),
            29..31 => purge(1 + dice.below(2) as u32, dice.one_in(2).then_some(u64::MAX)).into(),
            31 => empty_container(1 + dice.below(8) as u32).into(),
            32..38 => self.partition.build_expire(),
            38 => expire(vec![(object, version)]),
            39..56 => {
                let marker_policy = dice.one_in(2).then(|| "EC22".parse().unwrap());
                RemoveObject {
                    object,
                    conditions,
                    marker_policy_if_missing: marker_policy,
                    bypass,
                    ..remove(rules, which)
                }
                .into()
            }
            56..65 => {
                MakeCurrent { object, conditions, ..make_current(version, self.pick_expiry(dice)) }
                    .into()
            }
            65..73 => {
                let changes = changes(dice);
                DescribeObject {
                    object,
                    conditions,
                    changes,
                    delete_at,
                    ..update_metadata(rules, which)
                }
                .into()
            }
            73..83 if uses_locks => {
                let retention = (!dice.one_in(3)).then(|| self.retention(dice));
                let hold = dice.one_in(3).then(|| dice.one_in(2));
                LockObject { object, conditions, retention, hold, bypass, ..lock_object(which) }
                    .into()
            }
            _ => {
                let mut store = StoreObject::from(self.commit(object, dice));
                if dice.one_in(6) {
                    store.mode = dice.pick(&[CommitMode::Keep, CommitMode::Version]);
                }
                if uses_locks {
                    store.lock = Lock { retention: self.retention(dice), hold: dice.one_in(6) };
                }
                StoreObject { rules, conditions, description: random_metadata(dice), ..store }
                    .into()
            }
        }
    }

    fn commit(&self, object: ObjectName, dice: &mut Dice) -> Commit {
        let description = random_metadata(dice);
        Commit {
            object,
            md5: dice.one_in(2).then_some([3; 16]),
            mime_type: description.flat_media_type(),
            properties: description.flat_properties(),
            delete_at: self.pick_expiry(dice),
            ..self.partition.build_commit(&container(), "o", 1 + dice.below(9))
        }
    }

    fn delete(&self, object: ObjectName, precondition: Precondition, dice: &mut Dice) -> Command {
        Command::DeleteObject(DeleteObject {
            container: container(),
            version: dice.one_in(2).then(|| self.pick_version(&object, dice)),
            object,
            is_expiry: dice.one_in(2),
            marker_policy_if_missing: dice.one_in(2).then(|| "EC22".parse().unwrap()),
            precondition,
            delete_grace: 1000,
        })
    }

    /// A random revision of the object, with a bias towards the newest.
    fn pick_revision(&self, name: &ObjectName, dice: &mut Dice) -> Option<&Revision> {
        let choices = &self.naive.objects.get(name)?.revisions;
        choices.get(dice.below(choices.len() as u64 * 3 / 2 + 1) as usize).or(choices.last())
    }

    fn pick_version(&self, name: &ObjectName, dice: &mut Dice) -> Version {
        self.pick_revision(name, dice)
            .filter(|_| !dice.one_in(20))
            .map_or(Version(10), |revision| revision.version)
    }

    fn pick_expiry(&self, dice: &mut Dice) -> Option<u64> {
        dice.one_in(3).then(|| self.partition.time / SECOND + dice.below(5))
    }

    fn retention(&self, dice: &mut Dice) -> Option<Retention> {
        let until = self.partition.time / SECOND + dice.below(9);
        dice.one_in(2).then(|| Retention { mode: dice.pick(&MODES), until })
    }

    fn precondition(&self, name: &ObjectName, dice: &mut Dice) -> Precondition {
        match dice.below(12) {
            0 => Precondition::Absent,
            1 => Precondition::Version(self.pick_version(name, dice)),
            2 => Precondition::Etag(etag(dice)),
            _ => Precondition::None,
        }
    }

    fn condition(&self, name: &ObjectName, dice: &mut Dice) -> Condition {
        let picked = self.pick_revision(name, dice);
        let until = self.naive.objects.get(name).and_then(|object| object.current_until());
        match dice.below(10) {
            0 => Condition::Absent,
            1 => Condition::Present,
            2 => Condition::Version(self.pick_version(name, dice)),
            3 => Condition::Etag(etag(dice)),
            4 => Condition::NotEtag(etag(dice)),
            5 => Condition::Modified(picked.map_or(0, |revision| revision.modified / SECOND)),
            6 => Condition::Size(picked.map_or(0, |revision| revision.size)),
            7 => Condition::EndsAt(
                picked.and_then(|revision| revision.delete_at).or(until).unwrap_or(0),
            ),
            8 => Condition::Covered,
            _ => Condition::Latest(self.precondition(name, dice)),
        }
    }
}

fn name(dice: &mut Dice) -> ObjectName {
    dice.pick(&["o", "o", "o", "o", "o", "n", "o/p"]).parse().unwrap()
}

fn etag(dice: &mut Dice) -> String {
    dice.pick(&["03".repeat(16), "07".repeat(32), "noted".into()])
}

fn random_metadata(dice: &mut Dice) -> Description {
    let mut pairs = || properties(dice.pick(&[&[][..], &[], &[("k", "1")], &[("l", "2")]]));
    let (tags, properties) = (pairs(), pairs());
    let algorithm = dice.pick(&ChecksumAlgorithm::ALL);
    Description {
        media_type: dice.pick(&["text/plain", "text/html; charset=utf-8"]).into(),
        notes: Notes {
            bytes: dice.one_in(4).then_some(77),
            etag: dice.one_in(4).then(|| "noted".into()),
            link: dice.one_in(4),
        },
        checksum: dice.one_in(2).then(|| Checksum { algorithm, composite: false, value: vec![1] }),
        headers: dice
            .one_in(3)
            .then(|| (dice.pick(&Header::ALL), "h".into()))
            .into_iter()
            .collect(),
        tags,
        properties,
    }
}

fn changes(dice: &mut Dice) -> DescriptionChanges {
    let new = random_metadata(dice);
    DescriptionChanges {
        media_type: dice.one_in(5).then_some(new.media_type),
        notes: dice.one_in(5).then_some(new.notes),
        headers: dice.one_in(5).then_some(new.headers),
        tags: dice.one_in(2).then_some(new.tags),
        properties: dice.one_in(5).then_some(new.properties),
    }
}
