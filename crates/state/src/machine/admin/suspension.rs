//! Suspends users and accounts.

use super::{cluster, user};
use crate::{
    CommandResponse, Fatal, SetSuspended, SuspensionTarget,
    error::ApplyError,
    kv::{
        self,
        admin::{
            iam::{self, NumberedAccount},
            suspension::{self, SuspensionRecord},
        },
    },
    machine::ApplyContext,
};
use model::{AccountName, IdentityKind, IdentityName};

pub(crate) fn set(
    cx: &mut ApplyContext,
    command: &SetSuspended,
) -> Result<CommandResponse, ApplyError> {
    cluster::existing(cx)?;
    let key = match &command.target {
        SuspensionTarget::Account(account) => suspension::account_key(account),
        SuspensionTarget::Grants(account) => suspension::grants_key(account),
        SuspensionTarget::User(name) => {
            let record = user::existing(cx, name)?;
            if command.suspended {
                user::check_not_last_operator(cx, name, &record)?;
            }
            suspension::user_key(name)
        }
    };
    let mut record = suspension::read(&cx.txn, &key)?;
    if record.is_suspended == command.suspended {
        return Ok(CommandResponse::Done);
    }
    record.is_suspended = command.suspended;
    if command.suspended {
        record.count += 1;
        record.index = cx.index;
    }
    kv::put(&mut cx.txn, key, &record)?;
    Ok(CommandResponse::Done)
}

/// Earlier releases kept no record of an account's deletion, but its number stayed. So an account that has a number, and
/// has no users and IAM roles left, counts as deleted.
pub(crate) fn suspend_grants_of_former_accounts(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let mut accounts = Vec::new();
    for pair in kv::scan(&cx.txn, &iam::numbers()) {
        let (key, value) = pair?;
        accounts.push(kv::decode::<NumberedAccount>(&key, &value)?.name);
    }
    suspend_unused_grants(cx, &accounts)
}

/// Suspends the grants to those of the accounts that have no users and IAM roles.
pub(crate) fn suspend_unused_grants(
    cx: &mut ApplyContext,
    accounts: &[AccountName],
) -> Result<(), Fatal> {
    let record = SuspensionRecord { is_suspended: true, count: 1, index: cx.index, reserved: None };
    for account in accounts {
        let users = kv::admin::user::account_prefix(Some(account));
        let roles =
            iam::same_kind(&IdentityName::new(Some(account.clone()), IdentityKind::Role, ""));
        let holder = kv::scan(&cx.txn, &users).chain(kv::scan(&cx.txn, &roles)).next();
        if holder.transpose()?.is_none() {
            kv::put(&mut cx.txn, suspension::grants_key(account), &record)?;
        }
    }
    Ok(())
}
