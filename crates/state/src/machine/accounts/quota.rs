//! The usage of accounts, and the quotas in the properties of containers and accounts.

use super::bucket_name;
use crate::{
    Command, Fatal,
    error::ApplyError,
    kv::{
        self, RecordKind, accounts::usage, containers::container::ContainerRecord, key::RecordKey,
        properties,
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{AccountName, ContainerId, Quota, Subject, Usage};
use std::collections::BTreeMap;

/// Runs after every command: adds the changes of containers to the usage of their accounts, and rejects a write that
/// exceeds a quota. It compares the records before and after, so no command can bypass it. The same
/// comparison updates the index of container names.
pub(crate) fn update_usage(cx: &mut ApplyContext, command: &Command) -> Result<(), ApplyError> {
    if !cx.has_quotas() {
        return Ok(());
    }
    for key in cx.txn.changed_keys(RecordKind::Container as u8) {
        let old: Option<ContainerRecord> = kv::get(cx.txn.unchanged(), &key)?;
        let new: Option<ContainerRecord> = kv::get(&cx.txn, &key)?;
        bucket_name::update_index(cx, old.as_ref(), new.as_ref())?;
        let [before, after] = [&old, &new]
            .map(|record| record.as_ref().map(ContainerRecord::usage).unwrap_or_default());
        let Some(container) = new.or(old).filter(|_| before != after) else { continue };
        let ContainerRecord { account, name, .. } = &container;
        let old_usage = usage::read(&cx.txn, account)?;
        let new_usage = old_usage - before + after;
        usage::write(&mut cx.txn, account, new_usage)?;
        // A snapshot copies all of its source, even if the source is over its own quota.
        if command.growth().is_some() && !container.is_hidden() {
            let key = properties::container_key(&ContainerId::of(account, name));
            if let Some(quota) =
                Quota::of(&properties::read(&cx.txn, &key)?, Quota::CONTAINER_PROPERTIES)
                && quota.check((Subject::Container, name), before, after).is_err()
            {
                let container = name.clone();
                return Err(
                    Reason::ContainerQuotaExceeded { container, quota, before, after }.into()
                );
            }
        }
        if let Command::WithinQuota(within) = command {
            let [before, after] = [old_usage, new_usage].map(|local| local + within.elsewhere);
            if within.quota.check((Subject::Account, account), before, after).is_err() {
                let (account, quota) = (account.clone(), within.quota);
                return Err(Reason::AccountQuotaExceeded { account, quota, before, after }.into());
            }
        }
    }
    Ok(())
}

/// Computes the usage of the existing containers when the partition is upgraded to feature level 12.
pub(crate) fn count_all(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let mut sums = BTreeMap::<AccountName, Usage>::new();
    for pair in kv::scan(&cx.txn, &RecordKey::new(RecordKind::Container)) {
        let (key, value) = pair?;
        let container: ContainerRecord = kv::decode(&key, &value)?;
        let sum = sums.entry(container.account.clone()).or_default();
        *sum = *sum + container.usage();
    }
    sums.into_iter().try_for_each(|(account, sum)| usage::write(&mut cx.txn, &account, sum))
}
