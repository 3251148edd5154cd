//! Locks as the command line takes and shows them.

use super::{given, session};
use crate::{
    arguments::{ContainerLockArgs, RetentionMode, VersionLockArgs},
    output::{size, time},
};
use client::Client;
use model::{ContainerLock, DefaultRetention, Lock, LockMode, Period, Retention};

impl From<RetentionMode> for LockMode {
    fn from(mode: RetentionMode) -> Self {
        match mode {
            RetentionMode::Governance => Self::Governance,
            RetentionMode::Compliance => Self::Compliance,
        }
    }
}

/// The lock that a container is to get, if any.
pub fn of_container(args: &ContainerLockArgs) -> anyhow::Result<Option<ContainerLock>> {
    let period = args.retention_days.map(Period::Days).or(args.retention_years.map(Period::Years));
    period.map(Period::check).transpose()?;
    let mode = args.retention_mode.map(LockMode::from);
    let default = mode.zip(period).map(|(mode, period)| DefaultRetention { mode, period });
    Ok(args.lock.then_some(ContainerLock { default }))
}

/// The lock that a version is to get, if any.
pub async fn of_version(args: &VersionLockArgs, client: &Client) -> anyhow::Result<Option<Lock>> {
    let mut lock = Lock { retention: None, hold: args.legal_hold };
    if let (Some(mode), Some(until)) = (args.retention_mode, &args.retain_until) {
        let until = given::time_to_come(until, session::now(client).await?)?;
        lock.retention = Some(Retention { mode: mode.into(), until });
    }
    Ok((!lock.is_empty()).then_some(lock))
}

/// The lock of a container, for people.
pub fn container_text(lock: ContainerLock) -> String {
    let Some(DefaultRetention { mode, period }) = lock.default else {
        return "on, no default retention".to_owned();
    };
    let period = match period {
        Period::Days(days) => size::count(days.into(), "day"),
        Period::Years(years) => size::count(years.into(), "year"),
    };
    format!("on, by default {mode} for {period}")
}

/// The retention and the hold of a version, for people: a phrase each.
pub fn version_phrases(lock: Lock) -> Vec<String> {
    let retention = lock.retention.map(|r| format!("{} until {}", r.mode, time::second(r.until)));
    retention.into_iter().chain(lock.hold.then(|| "legal hold".to_owned())).collect()
}
