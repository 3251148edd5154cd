//! A scan for the accounts that own a version or an upload, or that its ACL names.

use crate::{
    Failure, Fatal,
    kv::{
        self, RecordKind,
        key::RecordKey,
        multipart::upload::UploadRecord,
        objects::{metadata, version::VersionRecord},
    },
};
use kvstore::Read;
use model::{AccountName, Grant, Grantee};
use std::{collections::BTreeSet, ops::Bound};

/// The kinds of records that have an owner or an ACL, in the order of their keys.
const KINDS: [RecordKind; 3] = [RecordKind::Head, RecordKind::ObjectProperties, RecordKind::Upload];

/// The number of records in a page.
const PAGE_RECORDS: usize = 1000;

/// Adds the accounts in one page of records after the key `after`, which is empty at the start. Returns the key after
/// which the next page starts, if there may be more.
pub fn collect_object_grantees(
    view: &dyn Read,
    after: &[u8],
    accounts: &mut BTreeSet<AccountName>,
) -> Result<Option<Vec<u8>>, Failure> {
    let mut visited = 0;
    for kind in KINDS {
        let first = RecordKey::new(kind).into_bytes();
        let end = RecordKey::new(kind).successor();
        if after >= end.as_slice() {
            continue;
        }
        let from = after.max(first.as_slice());
        for pair in view.range(Bound::Excluded(from), Bound::Excluded(&end), false) {
            let (key, value) = pair?;
            add_accounts_of_record(kind, &key, &value, accounts)?;
            visited += 1;
            if visited == PAGE_RECORDS {
                return Ok(Some(key));
            }
        }
    }
    Ok(None)
}

fn add_accounts_of_record(
    kind: RecordKind,
    key: &[u8],
    value: &[u8],
    accounts: &mut BTreeSet<AccountName>,
) -> Result<(), Fatal> {
    match kind {
        RecordKind::Head => {
            let version: VersionRecord = kv::decode(key, value)?;
            accounts.extend(version.owner);
        }
        RecordKind::Upload => {
            let upload: UploadRecord = kv::decode(key, value)?;
            accounts.extend(upload.protection.owner);
            add_grantees(upload.protection.grants, accounts);
        }
        // The ACL of a version is stored with its properties.
        _ => {
            let access = metadata::decode_access(key, value)?;
            add_grantees(access.grants, accounts);
            // A rewind can restore an earlier ACL.
            for earlier in access.earlier {
                add_grantees(earlier.attributes.grants, accounts);
            }
        }
    }
    Ok(())
}

fn add_grantees(acl: Option<Vec<Grant>>, accounts: &mut BTreeSet<AccountName>) {
    for grant in acl.unwrap_or_default() {
        if let Grantee::Account(account) = grant.grantee {
            accounts.insert(account);
        }
    }
}
