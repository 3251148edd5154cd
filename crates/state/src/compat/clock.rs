//! Commands that depend on whether an object has expired, below level 2. Later entries carry the
//! leader's clock instead.
//!
//! An object expires at a time of day, and the state machine compares that with log time. Log time
//! stays ahead of the clock for hours after the clock was ahead, and would end objects early. So a
//! leader checks these commands against its clock before it proposes them: an object expires when
//! both times have come.

use super::condition::is_absent;
use crate::{Command, Fatal, kv::head};
use model::{ContainerId, ObjectName, Precondition, Version};
use store::Read;

/// No version has this number.
const NONE: Version = Version(0);

impl Command {
    /// Whether the command does something else where an object has expired.
    pub fn depends_on_expiry(&self) -> bool {
        match self {
            Self::Expire(_) => true,
            Self::Commit(command) => command.precondition == Precondition::Absent,
            Self::DeleteObject(command) => command.precondition == Precondition::Absent,
            Self::UpdateObject(command) => command.precondition == Precondition::Absent,
            Self::Drain(command) => command.precondition == Precondition::Absent,
            _ => false,
        }
    }

    /// Changes the command so that it treats no object as expired that is not by `clock`, in
    /// microseconds since 1970. `view` must show what all entries before the command did.
    pub fn spare_unexpired(&mut self, view: &dyn Read, clock: u64) -> Result<(), Fatal> {
        if let Self::Expire(command) = self {
            let mut expired = Vec::new();
            for (name, version) in command.versions.drain(..) {
                let head = head::exact(view, &command.container, &name, version)?;
                if head.is_some_and(|head| head.is_due(clock)) {
                    expired.push((name, version));
                }
            }
            command.versions = expired;
        } else if let Some((container, object, condition)) = self.condition()
            && *condition == Precondition::Absent
            && !is_absent(head::latest(view, container, object)?.as_ref(), clock)
        {
            // Refused by the state machine, so that a repetition of the request is refused too.
            *condition = Precondition::Version(NONE);
        }
        Ok(())
    }

    /// The object that must meet a condition, and the condition.
    fn condition(&mut self) -> Option<(&ContainerId, &ObjectName, &mut Precondition)> {
        match self {
            Self::Commit(c) => Some((&c.container, &c.object, &mut c.precondition)),
            Self::DeleteObject(c) => Some((&c.container, &c.object, &mut c.precondition)),
            Self::UpdateObject(c) => Some((&c.container, &c.object, &mut c.precondition)),
            Self::Drain(c) => Some((&c.container, &c.object, &mut c.precondition)),
            _ => None,
        }
    }
}
