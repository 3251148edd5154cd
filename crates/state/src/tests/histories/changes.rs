//! Commands of the naive model that change the metadata, the expiry or the lock of a version.

use super::{
    commands::Naive,
    object::{Object, Revision, reject_if},
};
use crate::{CommandResponse, DescribeObject, LockObject, UpdateObject, tests::naive::Outcome};
use model::{Description, ErrorKind, Lock, Retention, Rules, Which};

impl Naive {
    fn change(
        &self,
        object: &mut Object,
        (which, rules): (Which, Rules),
        revision: &mut Revision,
        new: Description,
        delete_at: Option<Option<u64>>,
    ) -> Result<(), ErrorKind> {
        revision.description.tags.clone_from(&new.tags);
        if revision.description != new {
            revision.check_unlocked(self.clock, false)?;
            (revision.description, revision.modified) = (new, self.time);
        }
        let only_stops_being_current =
            rules == Rules::Swift && !revision.null && self.versioning.has_ids()
                || which == Which::Current && object.current_until().is_some();
        let own_expiry =
            delete_at.map_or(revision.delete_at, |at| at.filter(|_| !only_stops_being_current));
        if own_expiry != revision.delete_at {
            (revision.delete_at, revision.modified) = (own_expiry, self.time);
        }
        object.save(revision);
        if let Some(until) = delete_at.filter(|_| only_stops_being_current) {
            let current = object.find(Which::Current, self.clock);
            if current.is_none_or(|current| current.version != revision.version) {
                reject_if(until.is_some(), ErrorKind::Invalid)?;
            } else if until != object.current_until() {
                object.set_until(revision.version, until, self.time);
            }
        }
        Ok(())
    }

    pub(super) fn update(&self, object: &mut Object, command: &UpdateObject) -> Outcome {
        let mut revision = object.version(command.version.into(), self.clock)?;
        if command.is_empty() {
            revision.check_unlocked(self.clock, false)?;
            revision.modified = self.time;
        }
        let old = revision.description.clone();
        let media_type = command.mime_type.clone().unwrap_or(old.flat_media_type());
        let properties = command.properties.apply_to(old.flat_properties());
        let new = Description::from_flat(&media_type, properties);
        let new = Description { checksum: old.checksum, tags: old.tags, ..new };
        let target = (command.version.into(), Rules::S3);
        self.change(object, target, &mut revision, new, command.delete_at)?;
        Ok(CommandResponse::Done)
    }

    pub(super) fn update_metadata(&self, object: &mut Object, command: &DescribeObject) -> Outcome {
        let mut revision = object.unexpired(command.which, self.clock)?;
        let new = command.changes.clone().apply_to(revision.description.clone());
        self.change(object, (command.which, command.rules), &mut revision, new, command.delete_at)?;
        Ok(CommandResponse::Stored(self.stored_response(&revision, 0)))
    }

    pub(super) fn check_lock(&self, retention: Option<Retention>) -> Result<(), ErrorKind> {
        let is_past = retention.is_some_and(|requested| requested.until <= self.clock);
        reject_if(self.lock.is_none() || is_past, ErrorKind::Invalid)
    }

    pub(super) fn lock(&self, object: &mut Object, command: &LockObject) -> Outcome {
        let mut revision = object.unexpired(command.which, self.clock)?;
        let retention = command.retention.unwrap_or(revision.lock.retention);
        if revision.is_retained(self.clock, command.bypass) {
            let (old, new) = revision.lock.retention.zip(retention).ok_or(ErrorKind::Denied)?;
            reject_if(new.mode != old.mode || new.until < old.until, ErrorKind::Denied)?;
        }
        revision.lock = Lock { retention, hold: command.hold.unwrap_or(revision.lock.hold) };
        object.save(&revision);
        Ok(CommandResponse::Stored(self.stored_response(&revision, 0)))
    }
}
