//! Commands of the naive model that change the description, the expiry or the lock of a version.

use super::{
    commands::Naive,
    object::{Object, Revision, refuse},
};
use crate::{Answer, DescribeObject, LockObject, UpdateObject, tests::naive::Outcome};
use model::{Description, ErrorKind, Lock, Retention, Rules, Which};

impl Naive {
    fn change(
        &self,
        object: &mut Object,
        (which, rules): (Which, Rules),
        it: &mut Revision,
        new: Description,
        delete_at: Option<Option<u64>>,
    ) -> Result<(), ErrorKind> {
        it.description.tags.clone_from(&new.tags);
        if it.description != new {
            it.permit(self.clock, false)?;
            (it.description, it.modified) = (new, self.time);
        }
        let stays = rules == Rules::Swift && !it.null && self.versioning.has_ids()
            || which == Which::Current && object.until().is_some();
        let own = delete_at.map_or(it.delete_at, |at| at.filter(|_| !stays));
        if own != it.delete_at {
            (it.delete_at, it.modified) = (own, self.time);
        }
        object.save(it);
        if let Some(until) = delete_at.filter(|_| stays) {
            let current = object.find(Which::Current, self.clock);
            if current.is_none_or(|current| current.version != it.version) {
                refuse(until.is_some(), ErrorKind::Invalid)?;
            } else if until != object.until() {
                object.set_until(it.version, until, self.time);
            }
        }
        Ok(())
    }

    pub(super) fn update(&self, object: &mut Object, command: &UpdateObject) -> Outcome {
        let mut found = object.version(command.version.into(), self.clock)?;
        if command.is_empty() {
            found.permit(self.clock, false)?;
            found.modified = self.time;
        }
        let old = found.description.clone();
        let media_type = command.mime_type.clone().unwrap_or(old.flat_media_type());
        let properties = command.properties.apply_to(old.flat_properties());
        let new = Description::from_flat(&media_type, properties);
        let new = Description { checksum: old.checksum, tags: old.tags, ..new };
        let about = (command.version.into(), Rules::S3);
        self.change(object, about, &mut found, new, command.delete_at)?;
        Ok(Answer::Done)
    }

    pub(super) fn describe(&self, object: &mut Object, command: &DescribeObject) -> Outcome {
        let mut found = object.unexpired(command.which, self.clock)?;
        let new = command.changes.clone().apply_to(found.description.clone());
        self.change(object, (command.which, command.rules), &mut found, new, command.delete_at)?;
        Ok(Answer::Stored(self.stored(&found, 0)))
    }

    pub(super) fn check_lock(&self, retention: Option<Retention>) -> Result<(), ErrorKind> {
        let is_past = retention.is_some_and(|it| it.until <= self.clock);
        refuse(self.lock.is_none() || is_past, ErrorKind::Invalid)
    }

    pub(super) fn lock(&self, object: &mut Object, command: &LockObject) -> Outcome {
        let mut found = object.unexpired(command.which, self.clock)?;
        let retention = command.retention.unwrap_or(found.lock.retention);
        if found.is_retained(self.clock, command.bypass) {
            let (old, new) = found.lock.retention.zip(retention).ok_or(ErrorKind::Denied)?;
            refuse(new.mode != old.mode || new.until < old.until, ErrorKind::Denied)?;
        }
        found.lock = Lock { retention, hold: command.hold.unwrap_or(found.lock.hold) };
        object.save(&found);
        Ok(Answer::Stored(self.stored(&found, 0)))
    }
}
