//! Reports on usage and space.

use super::wire::OrDefault;
use crate::v1;
use model::{
    AccountUsage, BucketUsage, Sizes, SpaceForecast, SpaceMeasurement, SpaceReport, UsageReport,
};

convert_non_exhaustive!(Sizes::default() <=> v1::Sizes {
    current_objects, current_bytes, old_versions, old_bytes, upload_bytes,
});

convert_non_exhaustive!(BucketUsage::new(account, bucket) <=> v1::BucketUsage {
    sizes: OrDefault, quota_bytes, quota_objects,
});

convert_non_exhaustive!(AccountUsage::new(account) <=> v1::AccountUsage {
    buckets, sizes: OrDefault, quota_bytes, quota_objects,
});

convert_non_exhaustive!(UsageReport::default() <=> v1::UsageReport {
    total: OrDefault, account_count, bucket_count, accounts, buckets,
});

convert_non_exhaustive!(SpaceForecast::default() <=> v1::SpaceForecast {
    observed_seconds, bytes_per_day, writable_bytes, full_in_seconds,
});

convert_non_exhaustive!(SpaceMeasurement::default() <=> v1::SpaceMeasurement {
    began, ended, sizes: OrDefault, encryption, discarded, inline, pack_unused, redundancy, missing,
    remote, unmeasured, checksums, rounding, deletions, unreferenced, trash, shared, volume_files,
    on_disks, unmeasured_volumes,
});

convert_non_exhaustive!(SpaceReport::default() <=> v1::SpaceReport {
    time, capacity, free, forecast, measuring, measured_files, disks_may_sleep, failure, measurement,
});
