use super::round_trip;
use crate::v1;
use model::{SpaceReport, UsageReport};

const SIZES: Option<v1::Sizes> = Some(v1::Sizes {
    current_objects: 1,
    current_bytes: 2,
    old_versions: 3,
    old_bytes: 4,
    upload_bytes: 5,
});

#[test]
fn usage_reports_round_trip() {
    round_trip::<UsageReport, _>(v1::UsageReport {
        total: SIZES,
        account_count: 6,
        bucket_count: 7,
        accounts: vec![v1::AccountUsage {
            account: "acme".into(),
            buckets: 8,
            sizes: SIZES,
            quota_bytes: Some(9),
            quota_objects: Some(10),
        }],
        buckets: vec![v1::BucketUsage {
            account: "acme".into(),
            bucket: "photos".into(),
            sizes: SIZES,
            quota_bytes: Some(11),
            quota_objects: Some(12),
        }],
    });
}

#[test]
fn space_reports_round_trip() {
    round_trip::<SpaceReport, _>(v1::SpaceReport {
        time: 6,
        capacity: 7,
        free: 8,
        forecast: Some(v1::SpaceForecast {
            observed_seconds: 9,
            bytes_per_day: -10,
            writable_bytes: 11,
            full_in_seconds: Some(12),
        }),
        measuring: true,
        measured_files: 13,
        disks_may_sleep: true,
        failure: Some("no leader".into()),
        measurement: Some(v1::SpaceMeasurement {
            began: 14,
            ended: 15,
            sizes: SIZES,
            encryption: 16,
            discarded: 17,
            inline: 18,
            pack_unused: 19,
            redundancy: 20,
            missing: 21,
            remote: 22,
            unmeasured: 23,
            checksums: 24,
            rounding: -25,
            deletions: 26,
            unreferenced: 27,
            trash: 28,
            shared: 29,
            volume_files: 30,
            on_disks: 31,
            chunk_files: 33,
            unmeasured_volumes: vec![32],
            compression: 22,
        }),
    });
}
