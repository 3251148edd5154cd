//! Accounts and their containers.

use super::{
    MAX_PAGE_ENTRIES,
    list::{self, ListDecision, ListSource, RemainingRecords},
};
use crate::{
    Failure, Fatal,
    error::ApplyError,
    kv::{
        self,
        accounts::{
            account, listing,
            quota_mark::{self, MarkedPartition},
            usage,
        },
        key::{KeyParser, RecordKey},
        properties,
    },
    reason::Reason,
};
use kvstore::Read;
use model::{Account, AccountName, ContainerEntry, ListQuery, Listing, PartitionId, Quota, Usage};
use std::{borrow::Cow, ops::Bound};

/// An account with its properties.
pub fn show_account(view: &dyn Read, name: &AccountName) -> Result<Account, Failure> {
    let record = existing(view, name)?;
    Ok(Account {
        name: name.clone(),
        containers: record.totals.containers,
        objects: record.totals.objects,
        bytes: record.totals.bytes,
        live_objects: record.totals.live_objects,
        live_bytes: record.totals.live_bytes,
        created: record.created.as_micros(),
        properties: properties::read(view, &properties::account_key(name))?,
        // Only the directory knows of suspensions.
        suspended: false,
    })
}

/// The quota of an account in this partition, if it has one.
pub fn account_quota(view: &dyn Read, name: &AccountName) -> Result<Option<Quota>, Failure> {
    let properties = properties::read(view, &properties::account_key(name))?;
    Ok(Quota::of(&properties, Quota::ACCOUNT_PROPERTIES))
}

/// Whether the directory has marked an account as one with a quota.
pub fn has_quota_mark(directory: &dyn Read, name: &AccountName) -> Result<bool, Failure> {
    Ok(quota_mark::read(directory, name)?.has_quota)
}

/// Whether the directory has marked all quotas of a partition, so that an account without a mark has none.
pub fn are_quotas_marked(directory: &dyn Read, partition: PartitionId) -> Result<bool, Failure> {
    let key = quota_mark::partition_key(partition);
    let marked: Option<MarkedPartition> = kv::get(directory, key.as_bytes())?;
    Ok(marked == Some(MarkedPartition::current(directory)?))
}

/// The usage of the containers that an account has in this partition, unfinished snapshots included.
pub fn account_usage(view: &dyn Read, name: &AccountName) -> Result<Usage, Failure> {
    Ok(usage::read(view, name)?)
}

/// The account, or *not found*.
pub(crate) fn existing(
    view: &dyn Read,
    name: &AccountName,
) -> Result<account::AccountRecord, ApplyError> {
    let missing = || Reason::NoSuchAccount { account: name.clone() };
    Ok(kv::get(view, account::key(name).as_bytes())?.ok_or_else(missing)?)
}

/// The accounts of this partition after `marker` in byte order, at most `limit` (and at most 10,000), and whether there
/// are more.
pub fn list_accounts(
    view: &dyn Read,
    marker: &str,
    limit: u32,
) -> Result<(Vec<AccountName>, bool), Failure> {
    let all = RecordKey::new(kv::RecordKind::Account);
    let end = all.clone().successor();
    let from = if marker.is_empty() { all.into_bytes() } else { all.name(marker).successor() };
    let mut accounts = Vec::new();
    for pair in view.range(Bound::Included(&from), Bound::Excluded(&end), false) {
        let (key, _) = pair?;
        if accounts.len() as u32 >= limit.min(MAX_PAGE_ENTRIES) {
            return Ok((accounts, true));
        }
        let name = KeyParser::of(&key).name().ok_or_else(|| kv::malformed_key(&key))?;
        accounts.push(name.parse().map_err(|_| kv::malformed_key(&key))?);
    }
    Ok((accounts, false))
}

/// A page of an account's containers.
pub fn list_containers(
    view: &dyn Read,
    account: &AccountName,
    query: &ListQuery,
) -> Result<Listing<ContainerEntry>, Failure> {
    existing(view, account)?;
    list::page(view, query, ContainerListSource { base: listing::all(account) })
}

struct ContainerListSource {
    base: RecordKey,
}

impl ListSource for ContainerListSource {
    type Entry = ContainerEntry;

    fn base(&self) -> &RecordKey {
        &self.base
    }

    fn name<'k>(&self, key: &'k [u8]) -> Result<Cow<'k, str>, Fatal> {
        listing::name(key).map(Cow::Owned)
    }

    fn decide(
        &mut self,
        key: &[u8],
        value: &[u8],
        _prefix_only: bool,
    ) -> Result<ListDecision<ContainerEntry>, Fatal> {
        let listing::ListedContainer { counters, created } = kv::decode(key, value)?;
        let name = listing::name(key)?.parse().map_err(|_| kv::malformed_key(key))?;
        let entry = ContainerEntry {
            name,
            objects: counters.objects,
            bytes: counters.bytes,
            live_objects: counters.live_objects,
            live_bytes: counters.live_bytes,
            modified: counters.modified,
            created,
        };
        Ok(ListDecision {
            bytes: key.len(),
            entry: Some(entry),
            version: None,
            rest: RemainingRecords::Skip,
        })
    }
}
