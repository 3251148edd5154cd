//! Commands that depend on whether an object has expired, below feature level 2. Later entries carry the leader's clock
//! instead.
//!
//! An object expires at a wall-clock time, which the state machine compares with log time. After a clock has run fast,
//! log time can stay ahead for hours, and objects would expire early. So the leader checks these commands against its
//! own clock before it proposes them: an object expires only when both clocks agree.

use crate::{Command, Date, Fatal, kv::objects::version, machine::objects::condition::is_absent};
use kvstore::Read;
use model::{ContainerId, ObjectName, Precondition, Version};

/// No version has this number.
const NONE: Version = Version(0);

impl Command {
    /// Whether the effect of the command depends on the expiry of an object.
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

    /// Rewrites the command so that it treats an object as expired only if it has expired by `clock`.
    /// `view` must include the effects of all earlier entries.
    pub fn spare_unexpired(&mut self, view: &dyn Read, clock: Date) -> Result<(), Fatal> {
        if let Self::Expire(command) = self {
            let mut expired = Vec::new();
            for (name, version) in command.versions.drain(..) {
                let record = version::exact(view, &command.container, &name, version)?;
                if record.is_some_and(|record| record.is_due(clock)) {
                    expired.push((name, version));
                }
            }
            command.versions = expired;
        } else if let Some((container, object, condition)) = self.condition()
            && *condition == Precondition::Absent
            && !is_absent(version::latest(view, container, object)?.as_ref(), clock)
        {
            // Let the state machine reject the command, so that a retry of the request is rejected too.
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
