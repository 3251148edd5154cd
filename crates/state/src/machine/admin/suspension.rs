//! Suspends users, accounts, and the grants that policies give to an account.

use super::{cluster, has_records, user};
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

/// Begins or lifts a suspension. The record outlasts the suspension, and counts how often the target was suspended.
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
                user::end_tokens(cx, &record)?;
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

/// Suspends the grants to the accounts that were deleted before the upgrade. Earlier releases kept no record of a
/// deletion, but the account's number stayed. So an account with a number, but without users or IAM roles, counts as
/// deleted.
pub(crate) fn suspend_grants_of_former_accounts(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let mut accounts = Vec::new();
    for pair in kv::scan(&cx.txn, &iam::numbers()) {
        let (key, value) = pair?;
        accounts.push(kv::decode::<NumberedAccount>(&key, &value)?.name);
    }
    suspend_unused_grants(cx, &accounts)
}

/// Suspends the grants to each of the accounts that has neither users nor IAM roles.
pub(crate) fn suspend_unused_grants(
    cx: &mut ApplyContext,
    accounts: &[AccountName],
) -> Result<(), Fatal> {
    let record = SuspensionRecord { is_suspended: true, count: 1, index: cx.index, reserved: None };
    for account in accounts {
        if !has_users_or_roles(cx, account)? {
            kv::put(&mut cx.txn, suspension::grants_key(account), &record)?;
        }
    }
    Ok(())
}

fn has_users_or_roles(cx: &ApplyContext, account: &AccountName) -> Result<bool, Fatal> {
    let users = kv::admin::user::account_prefix(Some(account));
    let any_role = IdentityName::new(Some(account.clone()), IdentityKind::Role, "");
    let roles = iam::same_kind(&any_role);
    Ok(has_records(cx, &users)? || has_records(cx, &roles)?)
}
