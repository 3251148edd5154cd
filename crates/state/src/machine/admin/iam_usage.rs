//! Limits the bytes that an account stores in identities and access keys. Every metadata node has them all.

use crate::{
    Fatal,
    error::ApplyError,
    kv::{
        self,
        admin::{
            access_key::{self, AccessKeyRecord},
            iam::{self, IamBytes, IdentityRecord},
        },
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{AccountName, Identity};
use std::collections::BTreeMap;

/// The most that one account can store.
const MAX_BYTES: u64 = 64 << 20;

/// An existing identity may grow to this size in a full account too, so that it can get a Deny.
pub(super) const GUARANTEED_BYTES: u64 = 4096;

/// What an access key counts without its policy.
const KEY_BYTES: u64 = 256;

/// Whether a change must stay within [`MAX_BYTES`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StorageLimit {
    Enforced,
    Waived,
}

/// The bytes of an identity's texts. Names, links and settings are free, so a full account can still attach a policy.
pub(super) fn of_identity(identity: &Identity) -> u64 {
    let documents = identity.versions.values().map(|version| &version.document);
    let texts = documents
        .chain(identity.inline_policies.values())
        .chain(&identity.trust_policy)
        .chain(identity.tags.iter().flat_map(|(key, value)| [key, value]))
        .chain(&identity.audiences)
        .chain([&identity.description]);
    texts.map(|text| text.len() as u64).sum()
}

/// The bytes of an access key.
pub(super) fn of_key(key: &AccessKeyRecord) -> u64 {
    KEY_BYTES + key.policy.as_ref().map_or(0, |policy| policy.len() as u64)
}

/// Counts a record that changes its size. An account above the limit can still shrink and delete records.
pub(super) fn resize(
    cx: &mut ApplyContext,
    account: Option<&AccountName>,
    before: u64,
    after: u64,
    limit: StorageLimit,
) -> Result<(), ApplyError> {
    let Some(account) = account else { return Ok(()) };
    let total = update(cx, account, before, after)?;
    let grows_beyond_limit = after > before && total > MAX_BYTES;
    if grows_beyond_limit && limit == StorageLimit::Enforced {
        let account = account.clone();
        return Err(Reason::IamStorageFull { account, max_mib: MAX_BYTES >> 20 }.into());
    }
    Ok(())
}

/// Counts the removal of a record.
pub(super) fn release(
    cx: &mut ApplyContext,
    account: Option<&AccountName>,
    bytes: u64,
) -> Result<(), Fatal> {
    if let Some(account) = account {
        update(cx, account, bytes, 0)?;
    }
    Ok(())
}

/// Returns the account's new total, which is 0 below the feature level of the limit.
fn update(
    cx: &mut ApplyContext,
    account: &AccountName,
    removed: u64,
    added: u64,
) -> Result<u64, Fatal> {
    if !cx.features().has_iam_usage() {
        return Ok(0);
    }
    let key = iam::bytes_key(account);
    let mut total = kv::get::<IamBytes>(&cx.txn, key.as_bytes())?.map_or(0, |record| record.0);
    cx.txn.decrease("account.iam_bytes", &mut total, removed);
    total += added;
    if total == 0 {
        cx.txn.delete(key.into_bytes());
    } else {
        kv::put(&mut cx.txn, key, &IamBytes(total))?;
    }
    Ok(total)
}

/// Counts the records that predate the upgrade.
pub(crate) fn count_all(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let mut totals = BTreeMap::<AccountName, u64>::new();
    for pair in kv::scan(&cx.txn, &iam::all()) {
        let (key, value) = pair?;
        let identity = kv::decode::<IdentityRecord>(&key, &value)?.0;
        if let Some(account) = &identity.name.account {
            *totals.entry(account.clone()).or_default() += of_identity(&identity);
        }
    }
    for pair in kv::scan(&cx.txn, &access_key::index()) {
        let (index_key, _) = pair?;
        let id = access_key::parse_index_key(&index_key)?;
        let Some(key) = access_key::read(&cx.txn, &id)? else { continue };
        if let Some(account) = key.user.account() {
            *totals.entry(account.clone()).or_default() += of_key(&key);
        }
    }
    for (account, bytes) in totals {
        update(cx, &account, 0, bytes)?;
    }
    Ok(())
}
