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
    txn::Txn,
};
use model::{AccountName, AccountNumber};
use std::collections::BTreeSet;

/// Reserves the account's number. Rejected if another account has it.
pub(super) fn reserve(cx: &mut ApplyContext, account: &AccountName) -> Result<(), ApplyError> {
    update_counts(cx, account, |_, _| {})?;
    Ok(())
}

/// Changes the counts of identities and KMS keys that are stored with the account's number, and returns the new record.
/// Reserves the number if it is free, and is rejected if another account has it.
pub(super) fn update_counts(
    cx: &mut ApplyContext,
    account: &AccountName,
    change: fn(&mut Txn, &mut NumberedAccount),
) -> Result<NumberedAccount, ApplyError> {
    let key = iam::numbers().u64(AccountNumber::of(account).get());
    let mut record = match kv::get::<NumberedAccount>(&cx.txn, key.as_bytes())? {
        Some(record) if record.name == *account => record,
        Some(_) => return Err(Reason::AccountNumberTaken { account: account.clone() }.into()),
        None => {
            NumberedAccount { name: account.clone(), identities: 0, kms_keys: 0, reserved: None }
        }
    };
    change(&mut cx.txn, &mut record);
    kv::put(&mut cx.txn, key, &record)?;
    Ok(record)
}

/// Reserves the numbers for the users that predate the upgrade. The account of the oldest user wins a collision.
pub(super) fn reserve_all(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let mut oldest_first = BTreeSet::new();
    for pair in kv::scan(&cx.txn, &user::all()) {
        let (key, value) = pair?;
        let record: user::UserRecord = kv::decode(&key, &value)?;
        let name = user::name(&key)?;
        if let Some(account) = name.account() {
            oldest_first.insert((record.created, account.clone()));
        }
    }
    for (_, account) in oldest_first {
        // The loser of a collision is rejected, which must not fail the upgrade.
        if let Err(ApplyError::Fatal(fatal)) = reserve(cx, &account) {
            return Err(fatal);
        }
    }
    Ok(())
}
