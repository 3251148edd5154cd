//! A site's roles for mirrored accounts, and copies that nothing keeps or checks.

use super::{DAY, HOUR, SECOND, uptime};
use crate::{Finding, Survey};
use model::{
    ReplicationStatus,
    sites::{AccountMirror, MirrorRole},
};

/// A replica records the calls of its source every 30 seconds.
const MAX_SILENCE: u64 = 90 * SECOND;

/// A bucket is compared with its target daily, or after this many times the duration of its last comparison.
const REST_FACTOR: u64 = 20;
const MAX_UNCOMPARED: u64 = 3 * DAY;

/// One finding for each role in which a mirror works.
pub(super) fn roles(mirrors: &[AccountMirror], now: u64) -> impl Iterator<Item = Finding> {
    [MirrorRole::Source, MirrorRole::Preparing, MirrorRole::Replica].into_iter().filter_map(
        move |role| {
            let in_role = mirrors.iter().filter(|mirror| mirror.role == role);
            let accounts = Vec::from_iter(in_role.clone().map(|mirror| mirror.account.clone()));
            // `None` sorts first, so one replica without a contact makes the result `None`.
            let contact = in_role.map(|mirror| mirror.contact).min()?;
            let silent_seconds = contact.map(|date| now.saturating_sub(date) / SECOND);
            Some(Finding::SiteRole { role, accounts, silent_seconds })
        },
    )
}

pub(super) fn mirror_trouble(survey: &Survey, mirror: &AccountMirror) -> Option<Finding> {
    let (account, remote, role) = (mirror.account.clone(), mirror.remote.clone(), mirror.role);
    if role.stops_writes() || role == MirrorRole::Drill {
        return Some(Finding::MirrorStopped { account, remote, role });
    }
    let silence = survey.time.saturating_sub(mirror.contact?);
    let is_silent = role == MirrorRole::Replica && silence.min(uptime(survey)) > MAX_SILENCE;
    is_silent.then_some(Finding::SourceSilent { account, remote, seconds: silence / SECOND })
}

pub(super) fn not_compared(survey: &Survey, status: &ReplicationStatus) -> Option<Finding> {
    let last = status.compared.as_ref().and_then(|last| Some((last.started, last.ended?)));
    let (started, ended) = last.unwrap_or((status.started, status.started));
    let age = status.time.saturating_sub(ended);
    let max_age = MAX_UNCOMPARED.max(ended.saturating_sub(started).saturating_mul(REST_FACTOR));
    // A pause and a failure have findings of their own.
    let is_running = status.paused.is_none() && status.error.is_none() && !status.worker_paused;
    let is_overdue = age > max_age && status.comparison.is_none() && uptime(survey) > HOUR;
    (is_running && is_overdue).then(|| Finding::ReplicationNotCompared {
        account: status.account.clone(),
        bucket: status.container.clone(),
        seconds: age / SECOND,
    })
}
