//! The quotas, keys and jobs of accounts and buckets. The records hold only what the caller may read.

use super::{DAY, SECOND};
use crate::{Finding, MAX_ACCOUNT_EVENTS};
use model::{AccessKey, AccountName, ContainerName, Job, JobKind, Sizes, UsageReport};
use std::collections::BTreeMap;

/// How long before and after its expiry a key is reported, and how recent its last use must be.
const KEY_NOTICE_SECONDS: u64 = 7 * DAY / SECOND;

pub(super) fn near_quotas(usage: &UsageReport) -> impl Iterator<Item = Finding> {
    let accounts = usage.accounts.iter().filter_map(|row| {
        near_quota(&row.account, None, row.sizes, (row.quota_bytes, row.quota_objects))
    });
    let buckets = usage.buckets.iter().filter_map(|row| {
        near_quota(&row.account, Some(&row.bucket), row.sizes, (row.quota_bytes, row.quota_objects))
    });
    accounts.chain(buckets)
}

fn near_quota(
    account: &AccountName,
    bucket: Option<&ContainerName>,
    sizes: Sizes,
    (bytes, objects): (Option<u64>, Option<u64>),
) -> Option<Finding> {
    let (used, quota, of_objects) = if sizes.is_near_quota(bytes, None) {
        (sizes.total_bytes(), bytes?, false)
    } else if sizes.is_near_quota(None, objects) {
        (sizes.current_objects, objects?, true)
    } else {
        return None;
    };
    let (account, bucket) = (account.clone(), bucket.cloned());
    Some(Finding::NearQuota { account, bucket, used, quota, of_objects })
}

pub(super) fn expiring_keys(keys: &[AccessKey], time: u64) -> impl Iterator<Item = Finding> {
    let now = time / SECOND;
    keys.iter().filter(|key| key.enabled).filter_map(move |key| {
        let expires = key.expires.filter(|at| at.abs_diff(now) < KEY_NOTICE_SECONDS)?;
        let is_in_use = now.saturating_sub(key.last_used?) < KEY_NOTICE_SECONDS;
        // A key for a few days is meant to end.
        let is_lasting = expires.saturating_sub(key.created / SECOND) > 2 * KEY_NOTICE_SECONDS;
        (is_in_use && is_lasting).then(|| Finding::KeyExpiring {
            key: key.id.to_string(),
            user: key.user.to_string(),
            seconds: expires.saturating_sub(now),
            account: key.user.account().cloned(),
        })
    })
}

pub(super) fn failing_lifecycles(jobs: &[Job]) -> impl Iterator<Item = Finding> {
    // The rules of a replica are never due.
    let active = jobs.iter().filter(|job| job.kind == JobKind::Lifecycle && job.due.is_some());
    active.filter_map(|job| {
        let failed = job.last?.counts.failed;
        let (account, bucket) = (job.account.clone(), job.container.clone());
        (failed > 0).then_some(Finding::LifecycleFailing { account, bucket, failed })
    })
}

pub(super) fn full_event_queues(jobs: &[Job]) -> impl Iterator<Item = Finding> {
    let mut waiting = BTreeMap::<&AccountName, u64>::new();
    for job in jobs {
        *waiting.entry(&job.account).or_default() += job.waiting;
    }
    let full = waiting.into_iter().filter(|(_, events)| *events >= MAX_ACCOUNT_EVENTS);
    full.map(|(account, _)| Finding::EventsBlocking { account: account.clone() })
}

/// While a webhook fails, [`Finding::EventsFailing`] has the number.
pub(super) fn dropped_events(jobs: &[Job]) -> impl Iterator<Item = Finding> {
    jobs.iter().filter(|job| job.dropped > 0 && !job.is_failing()).map(|job| {
        let (account, bucket) = (job.account.clone(), job.container.clone());
        Finding::EventsDropped { account, bucket, dropped: job.dropped }
    })
}
