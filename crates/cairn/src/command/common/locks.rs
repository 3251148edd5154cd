//! Parses and formats object locks for the command line.

use super::{session, timestamp};
use crate::{
    arguments::{ContainerLockArgs, RetentionMode, VersionLockArgs},
    output::{Output, time, words},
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

/// The container lock that the arguments request, if any.
pub fn requested_container_lock(args: &ContainerLockArgs) -> anyhow::Result<Option<ContainerLock>> {
    let period = args.retention_days.map(Period::Days).or(args.retention_years.map(Period::Years));
    period.map(Period::check).transpose()?;
    let mode = args.retention_mode.map(LockMode::from);
    let default = mode.zip(period).map(|(mode, period)| DefaultRetention { mode, period });
    Ok(args.lock.then_some(ContainerLock { default }))
}

/// The version lock that the arguments request, if any.
pub async fn requested_version_lock(
    args: &VersionLockArgs,
    client: &Client,
    output: Output,
) -> anyhow::Result<Option<Lock>> {
    let mut lock = Lock { retention: None, hold: args.legal_hold };
    if let (Some(mode), Some(until)) = (args.retention_mode, &args.retain_until) {
        let now = session::now(client).await?;
        let until = timestamp::parse_future(until, now, output)?;
        lock.retention = Some(Retention { mode: mode.into(), until }.check_typed(now)?);
    }
    Ok((!lock.is_empty()).then_some(lock))
}

/// Formats a container's lock.
pub fn container_text(lock: ContainerLock) -> String {
    let Some(DefaultRetention { mode, period }) = lock.default else {
        return "on, no default retention".to_owned();
    };
    format!("on, by default {mode} for {}", words::format_period(period))
}

/// Formats a version's retention and legal hold, as one phrase each.
pub fn version_phrases(lock: Lock) -> Vec<String> {
    let retention =
        lock.retention.map(|r| format!("{} until {}", r.mode, time::rfc3339_from_seconds(r.until)));
    retention.into_iter().chain(lock.hold.then(|| "legal hold".to_owned())).collect()
}

/// Formats a version's lock as indented lines to append to a message.
pub fn version_lines(lock: Option<Lock>) -> String {
    lock.into_iter()
        .flat_map(version_phrases)
        .flat_map(|phrase| ["\n  ".to_owned(), phrase])
        .collect()
}
