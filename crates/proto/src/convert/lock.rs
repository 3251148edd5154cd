//! Locks of versions and of containers.

use super::{missing, unknown};
use crate::v1::{self, default_retention};
use model::{ContainerLock, DefaultRetention, Error, Lock, LockMode, Period, Retention};

fn mode_from(number: i32) -> Result<LockMode, Error> {
    match v1::LockMode::try_from(number).map_err(|_| unknown("lock mode", number))? {
        v1::LockMode::Unspecified => Err(missing("lock mode")),
        v1::LockMode::Governance => Ok(LockMode::Governance),
        v1::LockMode::Compliance => Ok(LockMode::Compliance),
    }
}

fn mode_to(mode: LockMode) -> i32 {
    i32::from(match mode {
        LockMode::Governance => v1::LockMode::Governance,
        LockMode::Compliance => v1::LockMode::Compliance,
    })
}

/// Decodes a version's lock. An absent message means no lock.
pub fn lock_from(message: Option<v1::Lock>) -> Result<Lock, Error> {
    let v1::Lock { retention, hold } = message.unwrap_or_default();
    Ok(Lock { retention: retention.map(TryInto::try_into).transpose()?, hold })
}

/// Encodes a version's lock; `None` if it is empty.
pub fn lock_to(lock: Lock) -> Option<v1::Lock> {
    (!lock.is_empty())
        .then(|| v1::Lock { retention: lock.retention.map(Into::into), hold: lock.hold })
}

/// Decodes a change of retention: `None` keeps the old one, `Some(None)` removes it.
pub fn retention_change_from(
    message: Option<v1::RetentionChange>,
) -> Result<Option<Option<Retention>>, Error> {
    message.map(|v1::RetentionChange { to }| to.map(TryInto::try_into).transpose()).transpose()
}

/// The reverse of [`retention_change_from`].
pub fn retention_change_to(change: Option<Option<Retention>>) -> Option<v1::RetentionChange> {
    change.map(|to| v1::RetentionChange { to: to.map(Into::into) })
}

convert!(Retention <=> v1::Retention { mode: (mode_from, mode_to), until });

fn period_from(message: Option<default_retention::Period>) -> Result<Period, Error> {
    let period = match message.ok_or_else(|| missing("period"))? {
        default_retention::Period::Days(days) => Period::Days(days),
        default_retention::Period::Years(years) => Period::Years(years),
    };
    period.check()?;
    Ok(period)
}

fn period_to(period: Period) -> Option<default_retention::Period> {
    Some(match period {
        Period::Days(days) => default_retention::Period::Days(days),
        Period::Years(years) => default_retention::Period::Years(years),
    })
}

convert!(DefaultRetention <=> v1::DefaultRetention {
    period: (period_from, period_to),
    mode: (mode_from, mode_to),
});

convert!(ContainerLock <=> v1::ContainerLock { default as retention });
