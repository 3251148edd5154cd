//! The request limits that `/info` reports.

use crate::objects::large::slo;
use client::{AccountName, ContainerName, ObjectName};

/// The longest name of an account, in bytes.
pub const ACCOUNT_NAME_BYTES: usize = AccountName::MAX_BYTES;
/// The longest name of a container, in bytes.
pub const CONTAINER_NAME_BYTES: usize = ContainerName::MAX_BYTES;
/// The longest name of an object, in bytes.
pub const OBJECT_NAME_BYTES: usize = ObjectName::MAX_BYTES;
/// The maximum number of metadata items per account, container or object.
pub const META_COUNT: usize = 90;
/// The longest name of a metadata item, not counting its `X-...-Meta-` prefix.
pub const META_NAME_BYTES: usize = 128;
/// The longest value of a metadata item.
pub const META_VALUE_BYTES: usize = 256;
/// The maximum total size of a resource's metadata names and values.
pub const META_OVERALL_BYTES: usize = 4096;
/// The longest media type of an object, in bytes.
pub const CONTENT_TYPE_BYTES: usize = 256;
/// The longest value of a header.
pub const HEADER_BYTES: usize = 8192;
/// The largest object that is uploaded in one request. Larger ones are made of segments.
pub const FILE_BYTES: u64 = 5 * 1024 * 1024 * 1024 + 2;
/// The maximum number of entries in a listing page.
pub const LISTING: u32 = 10_000;
/// The maximum number of object segments in a static large object.
pub const MANIFEST_SEGMENTS: usize = slo::MAX_SEGMENTS;
/// The largest manifest of a static large object, in bytes.
pub const MANIFEST_BYTES: usize = slo::MAX_BYTES;
/// The maximum number of names in a bulk delete.
pub const BULK_DELETES: usize = 10_000;
/// The maximum number of containers that one extraction creates.
pub const BULK_CONTAINERS: usize = 10_000;
/// The number of failures at which a bulk operation stops.
pub const BULK_FAILURES: usize = 1000;
