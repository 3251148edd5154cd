//! The memory of the S3 operations whose response is a large document.

use crate::s3::{call::S3Call, listing::metadata};
use model::cost;
use s3::{
    listing::{self, MAX_ENTRIES},
    operation::{BucketSetting, Operation},
};

/// The XML of a listed object or upload. Escapes can make the longest name five times as long.
const ENTRY_XML_BYTES: u64 = 5 * 1024;

/// The XML of a listed part.
const PART_XML_BYTES: u64 = 512;

/// The largest configuration of a bucket: stored, parsed and as XML.
const CONFIGURATION_BYTES: u64 = 2 << 20;

/// The memory that a call needs at most to build its response. Transfers and request bodies reserve their own.
pub fn response_bytes(call: &S3Call) -> u64 {
    use BucketSetting::{Cors, Lifecycle, Notifications, Replication, Website};
    // The handler rejects an invalid limit.
    let limit = |name| listing::limit(&call.query, name).unwrap_or(0);
    let parts = |limit: u32| cost::parts_bytes(limit) + u64::from(limit) * PART_XML_BYTES;
    match call.route.operation {
        Operation::ListObjects | Operation::ListObjectsV2 | Operation::ListObjectVersions => {
            let limit = limit("max-keys");
            if metadata::is_requested(call) {
                2 * cost::page_with_metadata_bytes(limit)
            } else {
                cost::page_bytes(limit) + u64::from(limit) * ENTRY_XML_BYTES
            }
        }
        Operation::ListMultipartUploads => cost::page_with_metadata_bytes(limit("max-uploads")),
        Operation::ListParts => parts(limit("max-parts")),
        Operation::GetObjectAttributes => parts(MAX_ENTRIES),
        Operation::GetSetting(Cors | Lifecycle | Notifications | Replication | Website) => {
            CONFIGURATION_BYTES
        }
        _ => 0,
    }
}
