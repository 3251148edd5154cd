//! Why a goal cannot be set, and which change of the request would help.

use super::goal_flags;
use model::{Error, ErrorKind, Failures, PolicyName, Subject};

/// The refusal of a goal. As an [`Error`], it names the remedy by the flags of `cairn redundancy set`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GoalRefusal {
    /// The reason, in words for every reader.
    pub error: Error,
    /// The change of the request that would help, if there is one.
    pub remedy: Option<GoalRemedy>,
}

/// A change of a refused request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GoalRemedy {
    /// Ask for the nearest possible goal.
    Nearest {
        /// The goal's policy.
        policy: PolicyName,
        /// The failures that it survives.
        failures: Failures,
        /// Whether it must count volumes as disks.
        force: bool,
    },
    /// Count volumes as disks.
    Force,
    /// Ask to survive the loss of more disks.
    MoreDiskFailures,
}

impl GoalRefusal {
    pub(super) fn conflict(message: String, remedy: Option<GoalRemedy>) -> Self {
        Self { error: Error::new(ErrorKind::Conflict, Subject::Policy, message), remedy }
    }
}

impl From<Error> for GoalRefusal {
    fn from(error: Error) -> Self {
        Self { error, remedy: None }
    }
}

impl From<GoalRefusal> for Error {
    fn from(GoalRefusal { mut error, remedy }: GoalRefusal) -> Self {
        error.message += &match remedy {
            Some(GoalRemedy::Nearest { policy, failures, force }) => {
                format!(". Possible now: {}", goal_flags(&policy, failures, force))
            }
            Some(GoalRemedy::Force) => ", or pass --force to count volumes as disks".to_owned(),
            Some(GoalRemedy::MoreDiskFailures) => ", or raise --disk-failures".to_owned(),
            None => String::new(),
        };
        error
    }
}
