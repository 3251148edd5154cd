//! The usage of accounts, and the quotas in the properties of containers and accounts.

use super::bucket_name;
use crate::{
    Command, CommandResponse, Fatal, MarkQuotas, WithinQuota,
    error::ApplyError,
    kv::{
        self, RecordKind,
        accounts::{
            quota_mark::{self, MarkedPartition, QuotaMark},
            usage,
        },
        containers::container::ContainerRecord,
        key::RecordKey,
        properties,
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{AccountName, ContainerId, Quota, QuotaScope, Usage};
use std::collections::BTreeMap;

/// Runs after every command: adds the changes of containers to the usage of their accounts, and rejects a write that
/// exceeds a quota. It compares the records before and after, so no command can bypass it. The same
/// comparison updates the index of container names.
pub(crate) fn update_usage(cx: &mut ApplyContext, command: &Command) -> Result<(), ApplyError> {
    if !cx.features().has_quotas() {
        return Ok(());
    }
    for key in cx.txn.changed_keys(RecordKind::Container as u8) {
        let old: Option<ContainerRecord> = kv::get(cx.txn.unchanged(), &key)?;
        let new: Option<ContainerRecord> = kv::get(&cx.txn, &key)?;
        bucket_name::update_index(cx, old.as_ref(), new.as_ref())?;

        let before = old.as_ref().map(ContainerRecord::usage).unwrap_or_default();
        let after = new.as_ref().map(ContainerRecord::usage).unwrap_or_default();
        // A deleted container has only its old record.
        let Some(container) = new.or(old) else { continue };
        if before != after {
            count_change(cx, command, &container, before, after)?;
        }
    }
    Ok(())
}

/// Adds the change of a container's usage to its account, and checks the quotas of both.
fn count_change(
    cx: &mut ApplyContext,
    command: &Command,
    container: &ContainerRecord,
    before: Usage,
    after: Usage,
) -> Result<(), ApplyError> {
    let account = &container.account;
    let account_before = usage::read(&cx.txn, account)?;
    let mut others = account_before;
    cx.txn.decrease("usage.objects", &mut others.objects, before.objects);
    cx.txn.decrease("usage.bytes", &mut others.bytes, before.bytes);
    let account_after = others + after;
    usage::write(&mut cx.txn, account, account_after)?;

    let is_write = command.growth().is_some();
    // A hidden container is an unfinished snapshot, which copies all of its source, even a source over its own quota.
    if is_write && !container.is_hidden() {
        check_container_quota(cx, container, before, after)?;
    }
    if let Command::WithinQuota(within) = command {
        check_account_quota(within, account, account_before, account_after)?;
    }
    Ok(())
}

fn check_container_quota(
    cx: &ApplyContext,
    container: &ContainerRecord,
    before: Usage,
    after: Usage,
) -> Result<(), ApplyError> {
    let ContainerRecord { account, name, .. } = container;
    let key = properties::container_key(&ContainerId::of(account, name));
    let properties = properties::read(&cx.txn, &key)?;
    let Some(quota) = Quota::of(&properties, Quota::CONTAINER_PROPERTIES) else { return Ok(()) };
    if quota.check(QuotaScope::Bucket(name.clone()), before, after).is_err() {
        let container = name.clone();
        return Err(Reason::ContainerQuotaExceeded { container, quota, before, after }.into());
    }
    Ok(())
}

/// Checks the sum of the account's usage in this partition and its usage in the others, which the command carries.
fn check_account_quota(
    within: &WithinQuota,
    account: &AccountName,
    local_before: Usage,
    local_after: Usage,
) -> Result<(), Reason> {
    let quota = within.quota;
    let before = local_before + within.elsewhere;
    let after = local_after + within.elsewhere;
    if quota.check(QuotaScope::Account(account.clone()), before, after).is_err() {
        let account = account.clone();
        return Err(Reason::AccountQuotaExceeded { account, quota, before, after });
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
    for (account, sum) in sums {
        usage::write(&mut cx.txn, &account, sum)?;
    }
    Ok(())
}

/// Records in the directory which accounts of a partition have a quota. Each such *mark* has the log index at which
/// that partition was read. Marks may arrive out of order, so the higher index wins. A removed quota leaves a mark
/// without `has_quota`, whose index keeps a delayed older mark from bringing the quota back.
pub(crate) fn mark(
    cx: &mut ApplyContext,
    command: &MarkQuotas,
) -> Result<CommandResponse, ApplyError> {
    for (account, &has_quota) in &command.accounts {
        let mark = QuotaMark { index: command.index, has_quota };
        // Marks compare by index first. At the same index, the one with a quota wins.
        if mark > quota_mark::read(&cx.txn, account)? {
            kv::put(&mut cx.txn, quota_mark::key(account), &mark)?;
        }
    }
    // The last command records that every quota of the partition is marked.
    if command.completes {
        let marked = MarkedPartition::current(&cx.txn)?;
        kv::put(&mut cx.txn, quota_mark::partition_key(command.partition), &marked)?;
    }
    Ok(CommandResponse::Done)
}
