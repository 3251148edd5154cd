//! Remotes, account mirrors and the marks of shared items (only in the directory), and what a container keeps about the
//! other site.

use crate::{
    Fatal, Reserved,
    kv::{self, Record, RecordKey, RecordKind},
    txn::Txn,
};
use kvstore::Read;
use model::{
    AccountName, AccountNumber, ContainerId,
    sites::{
        AccountMirror, BucketSite, Remote, SharedItem, SharedMark, SharedName,
        restriction::Restriction,
    },
};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(crate) struct RemoteRecord(pub(crate) Remote, pub(crate) Option<Reserved>);

#[derive(Serialize, Deserialize)]
pub(crate) struct MirrorRecord(
    pub(crate) AccountMirror,
    #[serde(with = "crate::added")] pub(crate) MirroredSuspension,
);

/// Who has suspended a mirrored account, as of the source's last word on it. Feature level 14.
#[derive(Default, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct MirroredSuspension {
    pub(crate) by_source: bool,
    pub(crate) by_this_site: bool,
}

impl MirroredSuspension {
    /// Whether this site has suspended the account, which `is_suspended` now.
    pub(crate) fn is_local(self, is_suspended: bool) -> bool {
        is_suspended && (self.by_this_site || !self.by_source)
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct MarkRecord {
    pub(crate) name: SharedName,
    pub(crate) mark: SharedMark,
    /// The copy: the item as the source had it.
    pub(crate) source: SharedItem,
    /// What this site had added to the copy when the copy was written. Feature level 14.
    #[serde(with = "crate::added")]
    pub(crate) restrictions: Vec<Restriction>,
}

#[derive(Serialize, Deserialize)]
struct BucketRecord(BucketSite, Option<Reserved>);

impl Record for RemoteRecord {}
impl Record for MirrorRecord {}
impl Record for MarkRecord {}
impl Record for BucketRecord {}

pub(crate) fn remotes() -> RecordKey {
    RecordKey::new(RecordKind::Remote)
}

pub(crate) fn remote_key(name: &str) -> RecordKey {
    remotes().name(name)
}

pub(crate) fn mirrors() -> RecordKey {
    RecordKey::new(RecordKind::AccountMirror)
}

/// The other site names the account by its number, which fits into an access key ID.
pub(crate) fn mirror_key(account: AccountNumber) -> RecordKey {
    mirrors().u64(account.get())
}

pub(crate) fn mirror(
    view: &dyn Read,
    account: &AccountName,
) -> Result<Option<AccountMirror>, Fatal> {
    Ok(mirror_record(view, account)?.map(|record| record.0))
}

pub(crate) fn mirror_record(
    view: &dyn Read,
    account: &AccountName,
) -> Result<Option<MirrorRecord>, Fatal> {
    let record = kv::get::<MirrorRecord>(view, mirror_key(AccountNumber::of(account)).as_bytes())?;
    Ok(record.filter(|record| record.0.account == *account))
}

pub(crate) fn mark(
    view: &dyn Read,
    account: &AccountName,
    name: &SharedName,
) -> Result<Option<MarkRecord>, Fatal> {
    kv::get(view, mark_key(account, name).as_bytes())
}

pub(crate) fn marks(account: &AccountName) -> RecordKey {
    RecordKey::new(RecordKind::SharedMark).name(account.as_str())
}

pub(crate) fn mark_key(account: &AccountName, name: &SharedName) -> RecordKey {
    match name {
        SharedName::Identity(kind, name) => marks(account).u8(0).u8(*kind as u8).name(name),
        SharedName::Key(id) => marks(account).u8(1).name(id.as_str()),
    }
}

fn bucket_key(id: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::BucketSite).bytes(&id.0)
}

pub(crate) fn bucket(view: &dyn Read, id: &ContainerId) -> Result<BucketSite, Fatal> {
    let record = kv::get::<BucketRecord>(view, bucket_key(id).as_bytes())?;
    Ok(record.map(|record| record.0).unwrap_or_default())
}

/// Changes a container's record. An empty one is not stored.
pub(crate) fn update_bucket(
    txn: &mut Txn,
    id: &ContainerId,
    change: impl FnOnce(&mut BucketSite),
) -> Result<(), Fatal> {
    let before = bucket(txn, id)?;
    let mut site = before.clone();
    change(&mut site);
    if site == before {
        return Ok(());
    }
    if site == BucketSite::default() {
        txn.delete(bucket_key(id).into_bytes());
        return Ok(());
    }
    kv::put(txn, bucket_key(id), &BucketRecord(site, None))
}
