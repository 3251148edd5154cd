//! Commands out of random choices and the revisions that exist.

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
    /// One write of the first release. Its gateway needed several for a request and could die between
    /// them, so any order is possible: pointers are stacked, covered, or name a version that is gone.
    pub(super) fn old_command(&self, dice: &mut Dice) -> Command {
        let object = name(dice);
        let some = self.some(&object, dice);
        match (dice.below(16), self.naive.enabled) {
            (0, None) => {
                set_versioning(dice.pick(&[Versioning::Unlimited, Versioning::Suspended])).into()
            }
            (0, _) | (1..4, None) => old_versions_enabled(!dice.one_in(4)).into(),
            (1..6, Some(_)) => {
                let to = some.filter(|it| it.size > 0).map_or(Version(10), |it| it.version);
                Commit { object, ..self.machine.old_pointer(to, self.end(dice)) }.into()
            }
            (6..9, _) => self.delete(object, Precondition::None, dice),
            (9, _) => self.machine.expiry(),
            (_, Some(true)) => {
                Commit { object, ..self.machine.old_version(1 + dice.below(9)) }.into()
            }
            _ => self.commit(object, dice).into(),
        }
    }

    pub(super) fn command(&self, dice: &mut Dice) -> Command {
        let object = name(dice);
        let rules = dice.pick(&[Rules::S3, Rules::Swift]);
        let version = self.number(&object, dice);
        let number = Which::Number(version);
        let which = dice.pick(&[Which::Current, Which::Current, Which::Null, number, number]);
        let count = dice.pick(&[0, 0, 0, 0, 0, 1, 1, 2]);
        let conditions = (0..count).map(|_| self.condition(&object, dice)).collect();
        let precondition = self.precondition(&object, dice);
        let locks = self.naive.lock.is_some() || dice.one_in(12);
        let bypass = locks && dice.one_in(3);
        let delete_at = dice.one_in(2).then(|| self.end(dice));
        match dice.below(100) {
            0..8 => {
                use Versioning::*;
                let newest = Newest(1 + dice.below(3) as u32);
                let all = [Disabled, Suspended, Paused, Paused, Unlimited, Keep(2), newest, newest];
                set_versioning(dice.pick(&all)).into()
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
                let new = description(dice);
                update.mime_type = dice.one_in(3).then(|| new.flat_media_type());
                let (clear, set) = (dice.one_in(4), new.flat_properties());
                update.properties = PropertyChanges { clear, remove: Vec::new(), set };
                update.into()
            }
            27..29 => Drain { object, precondition, ..drain(which.number()) }.into(),
            29..31 => purge(1 + dice.below(2) as u32, dice.one_in(2).then_some(u64::MAX)).into(),
            31 => flush(1 + dice.below(8) as u32).into(),
            32..38 => self.machine.expiry(),
            38 => expire(vec![(object, version)]),
            39..56 => {
                let missing = dice.one_in(2).then(|| "EC22".parse().unwrap());
                RemoveObject { object, conditions, missing, bypass, ..remove(rules, which) }.into()
            }
            56..65 => {
                MakeCurrent { object, conditions, ..make_current(version, self.end(dice)) }.into()
            }
            65..73 => {
                let changes = changes(dice);
                DescribeObject { object, conditions, changes, delete_at, ..describe(rules, which) }
                    .into()
            }
            73..83 if locks => {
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
                if locks {
                    store.lock = Lock { retention: self.retention(dice), hold: dice.one_in(6) };
                }
                StoreObject { rules, conditions, description: description(dice), ..store }.into()
            }
        }
    }

    fn commit(&self, object: ObjectName, dice: &mut Dice) -> Commit {
        let description = description(dice);
        Commit {
            object,
            md5: dice.one_in(2).then_some([3; 16]),
            mime_type: description.flat_media_type(),
            properties: description.flat_properties(),
            delete_at: self.end(dice),
            ..self.machine.commit(&container(), "o", 1 + dice.below(9))
        }
    }

    fn delete(&self, object: ObjectName, precondition: Precondition, dice: &mut Dice) -> Command {
        Command::DeleteObject(DeleteObject {
            container: container(),
            version: dice.one_in(2).then(|| self.number(&object, dice)),
            object,
            silent: dice.one_in(2),
            missing: dice.one_in(2).then(|| "EC22".parse().unwrap()),
            precondition,
            delete_grace: 1000,
        })
    }

    /// Often the newest revision.
    fn some(&self, name: &ObjectName, dice: &mut Dice) -> Option<&Revision> {
        let all = &self.naive.objects.get(name)?.revisions;
        all.get(dice.below(all.len() as u64 * 3 / 2 + 1) as usize).or(all.last())
    }

    fn number(&self, name: &ObjectName, dice: &mut Dice) -> Version {
        self.some(name, dice).filter(|_| !dice.one_in(20)).map_or(Version(10), |it| it.version)
    }

    fn end(&self, dice: &mut Dice) -> Option<u64> {
        dice.one_in(3).then(|| self.machine.time / SECOND + dice.below(5))
    }

    fn retention(&self, dice: &mut Dice) -> Option<Retention> {
        let until = self.machine.time / SECOND + dice.below(9);
        dice.one_in(2).then(|| Retention { mode: dice.pick(&MODES), until })
    }

    fn precondition(&self, name: &ObjectName, dice: &mut Dice) -> Precondition {
        match dice.below(12) {
            0 => Precondition::Absent,
            1 => Precondition::Version(self.number(name, dice)),
            2 => Precondition::Etag(etag(dice)),
            _ => Precondition::None,
        }
    }

    fn condition(&self, name: &ObjectName, dice: &mut Dice) -> Condition {
        let some = self.some(name, dice);
        let until = self.naive.objects.get(name).and_then(|object| object.until());
        match dice.below(10) {
            0 => Condition::Absent,
            1 => Condition::Present,
            2 => Condition::Version(self.number(name, dice)),
            3 => Condition::Etag(etag(dice)),
            4 => Condition::NotEtag(etag(dice)),
            5 => Condition::Modified(some.map_or(0, |it| it.modified / SECOND)),
            6 => Condition::Size(some.map_or(0, |it| it.size)),
            7 => Condition::EndsAt(some.and_then(|it| it.delete_at).or(until).unwrap_or(0)),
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

fn description(dice: &mut Dice) -> Description {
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
    let new = description(dice);
    DescriptionChanges {
        media_type: dice.one_in(5).then_some(new.media_type),
        notes: dice.one_in(5).then_some(new.notes),
        headers: dice.one_in(5).then_some(new.headers),
        tags: dice.one_in(2).then_some(new.tags),
        properties: dice.one_in(5).then_some(new.properties),
    }
}
