//! Reserves the number of each account that has users, identities or KMS keys. A number has only 40 bits, so a name
//! can be chosen to collide with another account's, whose grants in policies it would then get.

use crate::{
    Fatal,
    error::ApplyError,
    kv::{
        self,
        admin::{
            iam::{self, NumberedAccount},
            user,
        },
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{AccountName, AccountNumber};
use std::collections::BTreeSet;

/// Reserves the account's number unless another account has it, and returns the record after `change`.
pub(super) fn reserve(
    cx: &mut ApplyContext,
    account: &AccountName,
    change: fn(&mut NumberedAccount),
) -> Result<NumberedAccount, ApplyError> {
    let key = iam::numbers().u64(AccountNumber::of(account).get());
    let new =
        || NumberedAccount { name: account.clone(), identities: 0, kms_keys: 0, reserved: None };
    let mut record = kv::get(&cx.txn, key.as_bytes())?.unwrap_or_else(new);
    if record.name != *account {
        return Err(Reason::AccountNumberTaken { account: account.clone() }.into());
    }
    change(&mut record);
    kv::put(&mut cx.txn, key, &record)?;
    Ok(record)
}

/// Reserves the numbers for the users that predate the upgrade. The account of the oldest user wins a collision.
pub(super) fn reserve_all(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let mut accounts = BTreeSet::new();
    for pair in kv::scan(&cx.txn, &user::all()) {
        let (key, value) = pair?;
        let created = kv::decode::<user::UserRecord>(&key, &value)?.created;
        accounts.extend(user::name(&key)?.account().map(|account| (created, account.clone())));
    }
    for (_, account) in accounts {
        if let Err(ApplyError::Fatal(fatal)) = reserve(cx, &account, |_| ()) {
            return Err(fatal);
        }
    }
    Ok(())
}
