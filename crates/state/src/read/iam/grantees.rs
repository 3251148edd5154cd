//! A scan for the accounts that own a version or an upload, or that its ACL names.

use crate::{
    Failure,
    kv::{
        self, RecordKind,
        key::RecordKey,
        multipart::upload::UploadRecord,
        objects::{metadata, version::VersionRecord},
    },
};
use kvstore::Read;
use model::{AccountName, Grantee};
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
        let (first, end) = (RecordKey::new(kind).into_bytes(), RecordKey::new(kind).successor());
        if after >= end.as_slice() {
            continue;
        }
        let from = after.max(first.as_slice());
        for pair in view.range(Bound::Excluded(from), Bound::Excluded(&end), false) {
            let (key, value) = pair?;
            let (owner, grants) = match kind {
                RecordKind::Head => (kv::decode::<VersionRecord>(&key, &value)?.owner, None),
                RecordKind::Upload => {
                    let protection = kv::decode::<UploadRecord>(&key, &value)?.protection;
                    (protection.owner, protection.grants)
                }
                _ => (None, metadata::decode_grants(&key, &value)?),
            };
            accounts.extend(owner);
            for grant in grants.unwrap_or_default() {
                if let Grantee::Account(account) = grant.grantee {
                    accounts.insert(account);
                }
            }
            visited += 1;
            if visited == PAGE_RECORDS {
                return Ok(Some(key));
            }
        }
    }
    Ok(None)
}
