//! Object lock: retention and legal holds, which keep a version from being removed or changed.

use crate::Error;
use serde::{Deserialize, Serialize};
use std::fmt;

const DAY_SECONDS: u64 = 24 * 3600;

/// The longest default retention, as in S3.
const MAX_YEARS: u32 = 100;

/// The retention mode, as in S3.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LockMode {
    /// A request with the bypass flag can shorten the retention or remove the version.
    Governance,
    /// The retention can only be extended.
    Compliance,
}

impl fmt::Display for LockMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Governance => "governance",
            Self::Compliance => "compliance",
        })
    }
}

/// Protects a version until a given time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// The retention mode.
    pub mode: LockMode,
    /// The retain-until time, in seconds since 1970.
    pub until: u64,
}

impl Retention {
    /// Validates a retention that a user typed: rejects an end more than 100 years after `now`. That is probably a
    /// typo, which compliance mode would make permanent.
    pub fn check_typed(self, now: u64) -> Result<Self, Error> {
        if self.until.saturating_sub(now) > Period::Years(MAX_YEARS).seconds() {
            let message = format!(
                "a retention can last at most {MAX_YEARS} years; write its end as a date, \
                 such as 2027-01-31"
            );
            return Err(Error::invalid(message));
        }
        Ok(self)
    }
}

/// The lock of a version. The default locks nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lock {
    /// The retention, which may have expired.
    pub retention: Option<Retention>,
    /// A legal hold keeps the version until the hold is released. Nothing bypasses it.
    pub hold: bool,
}

impl Lock {
    /// Whether it has neither a retention nor a hold.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether it protects its version at `now`, in microseconds since 1970.
    pub fn binds(self, now: u64) -> bool {
        self.hold || self.retention.is_some_and(|it| it.until.saturating_mul(1_000_000) > now)
    }

    /// When a version with this lock and `delete_at` expires, in seconds since 1970: not before its retention
    /// ends, and never under a legal hold.
    pub fn expiry(self, delete_at: Option<u64>) -> Option<u64> {
        let retained = self.retention.map_or(0, |retention| retention.until);
        delete_at.filter(|_| !self.hold).map(|at| at.max(retained))
    }
}

/// The length of a default retention, in the unit that it was set in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Period {
    /// Days of 24 hours.
    Days(u32),
    /// Years of 365 days, plus the maximum possible number of leap days.
    Years(u32),
}

impl Period {
    /// Its length in seconds.
    pub fn seconds(self) -> u64 {
        DAY_SECONDS
            * match self {
                Self::Days(days) => u64::from(days),
                Self::Years(years) => u64::from(years) * 365 + u64::from(years.div_ceil(4)),
            }
    }

    /// Rejects less than a day and more than 100 years.
    pub fn check(self) -> Result<(), Error> {
        if (DAY_SECONDS..=Self::Years(MAX_YEARS).seconds()).contains(&self.seconds()) {
            return Ok(());
        }
        Err(Error::invalid(format!("a default retention lasts from 1 day to {MAX_YEARS} years")))
    }
}

/// The retention of new versions that specify none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DefaultRetention {
    /// The retention mode.
    pub mode: LockMode,
    /// The duration, counted from the creation of a version.
    pub period: Period,
}

/// Object lock of a container. Once it is on, it stays on, and the container keeps versions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerLock {
    /// The default retention. Without one, versions are locked only on request.
    pub default: Option<DefaultRetention>,
}
