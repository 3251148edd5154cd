//! Counters may lag, but are eventually correct: part of invariant 8.
//!
//! When the cluster is idle, a container's counters match its listing: the number and size of all versions, and of the
//! live ones. The account lists the container with the same counters, and the account's totals are the sums of that
//! list. Expired versions are no longer included.

use crate::{
    invariant::{convergence::partitions, expiry_index},
    machine::{HORIZON_SECONDS, Machine},
    sites::LATE_BUCKETS,
    version_records::ContainerRecords,
    workload::{ACCOUNT, containers},
};
use kvstore::Store;
use model::{
    AccountName, ContainerEntry, ContainerId, ContainerName, ListQuery, ListedName, Listing,
};
use state::{Failure, read};
use std::collections::BTreeMap;

/// The number and size of all versions, then of the live versions.
type Sum = [u64; 4];

fn add(one: Sum, other: Sum) -> Sum {
    std::array::from_fn(|n| one[n] + other[n])
}

/// Describes the first wrong counter, if any.
pub fn check(machines: &[Machine]) -> Option<String> {
    count(machines).unwrap_or_else(|error| Some(format!("cannot read the metadata: {error}")))
}

fn count(machines: &[Machine]) -> Result<Option<String>, Failure> {
    let account: AccountName = ACCOUNT.parse()?;
    let mut actual: BTreeMap<ContainerName, Sum> = BTreeMap::new();
    let mut reported: BTreeMap<ContainerName, Sum> = BTreeMap::new();
    let mut account_totals = None;
    for replicas in partitions(machines).values() {
        let view = replicas[0].1.snapshot();
        for name in containers().chain(LATE_BUCKETS) {
            let name: ContainerName = name.parse()?;
            let id = ContainerId::of(&account, &name);
            let Some(records) = ContainerRecords::read(&*view, &id)? else { continue };
            let is_due = |at| at < HORIZON_SECONDS;
            if let Some(overdue) =
                records.revisions.iter().find(|o| o.expires().is_some_and(is_due))
            {
                return Ok(Some(format!(
                    "{name}/{} should have expired: {overdue:?}",
                    overdue.name
                )));
            }
            if let Some(fault) = expiry_index::check_counters(&records) {
                return Ok(Some(format!("container {name}: {fault}")));
            }
            let container = records.container;
            actual.insert(
                name,
                [container.objects, container.bytes, container.live_objects, container.live_bytes],
            );
        }
        // Only one partition has the account.
        let Ok(info) = read::show_account(&*view, &account) else { continue };
        let totals = [info.objects, info.bytes, info.live_objects, info.live_bytes];
        account_totals = Some((info.containers, totals));
        let listed = collect_pages(|query| read::list_containers(&*view, &account, &query))?;
        let counters = |c: ContainerEntry| [c.objects, c.bytes, c.live_objects, c.live_bytes];
        reported = listed.into_iter().map(|c| (c.name.clone(), counters(c))).collect();
    }
    if actual != reported {
        return Ok(Some(format!("containers hold {actual:?}, their account lists {reported:?}")));
    }
    let sum = Some((reported.len() as u64, reported.values().copied().fold([0; 4], add)));
    let wrong =
        || format!("the account's totals are {account_totals:?}, but its list adds up to {sum:?}");
    Ok((account_totals != sum).then(wrong))
}

/// Collects all entries of a paged listing.
pub fn collect_pages<T>(
    page: impl Fn(ListQuery) -> Result<Listing<T>, Failure>,
) -> Result<Vec<T>, Failure> {
    let mut collected = Vec::new();
    let mut query = ListQuery { limit: 100, ..ListQuery::default() };
    loop {
        let page = page(query.clone())?;
        collected.extend(page.items.into_iter().filter_map(|item| match item {
            ListedName::Entry(entry) => Some(entry),
            ListedName::Prefix(_) => None,
        }));
        match page.next {
            Some((marker, version)) => {
                (query.marker, query.marker_version) = (marker, version);
            }
            None => return Ok(collected),
        }
    }
}
