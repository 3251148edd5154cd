//! Every command, variant and field of feature level 6.

use super::partition_at;
use crate::{
    Command, CompleteUpload, CreateUpload, DescribeObject, LogTime, PartCursor, PartId, RecordScan,
    RemoveParts, ScanStep, StoreExtras, StoreObject, StorePart, read,
    tests::{
        harness::TestPartition,
        objects::{NOW, update_metadata},
        uploads::*,
    },
};
use model::{Checksum, ChecksumAlgorithm, Condition, ContentId, KeyHolder, Rules, VolumeId, Which};

const VOLUME: VolumeId = VolumeId(1);

fn record(step: ScanStep) -> Command {
    Command::RecordScan(RecordScan { volume: VOLUME, step })
}

/// The samples need a hidden container, and a scan that has reached the parts.
pub(super) fn prepare(partition: &mut TestPartition) {
    partition.apply_ok(create_snapshot());
    partition.open_upload(&[1, 2]);
    partition.apply_ok(record(ScanStep::Start));
    partition.apply_ok(record(ScanStep::Advance {
        from: None,
        to: None,
        versions: 0,
        found: Vec::new(),
    }));
}

pub(super) fn commands() -> Vec<Command> {
    let mut partition = partition_at(6);
    let checksum =
        Some(Checksum { algorithm: ChecksumAlgorithm::Crc32, composite: false, value: vec![1; 4] });
    let (protection, initiator) =
        (acl_and_encryption(KeyHolder::Customer), Some("a:u".parse().unwrap()));
    let first = CreateUpload { protection: protection.clone(), initiator, ..create() };
    let (upload, hidden) =
        (partition.begin_upload(first.clone()), partition.begin_upload(create_in_snapshot()));
    let part = StorePart {
        checksum: checksum.clone(),
        salt: Some([2; 12]),
        ..partition.build_part(upload, 3, 50)
    };
    let copy = partition.build_part_for(create_in_snapshot(), hidden, 1, 0);
    partition.apply_ok(part.clone());
    let completion = CompleteUpload {
        conditions: vec![Condition::Present],
        content_id: Some(ContentId([6; 16])),
        checksum,
        delete_at: Some(NOW + 9),
        ..complete(upload, &[(3, part.blob)])
    };
    let from = read::volume_scan(&partition.memory, VOLUME).unwrap().unwrap().parts.unwrap();
    let to = Some(PartCursor { part: PartId { number: 2, ..from.part }, metachunk: 0 });
    let (found, _) = read::scan_parts(&partition.memory, &[VOLUME], from, 1).unwrap();
    let extras = StoreExtras { protection, ..StoreExtras::default() };
    vec![
        first.into(),
        create_in_snapshot().into(),
        part.into(),
        copy.clone().into(),
        completion.into(),
        import(&copy),
        record(ScanStep::AdvanceParts { from, to, found }),
        abort(from.part.upload).into(),
        RemoveParts { from: LogTime::from_micros(1), upto: LogTime::MAX }.into(),
        StoreObject { extras, ..partition.build_store(Rules::S3, 5) }.into(),
        DescribeObject { grants: Some(None), ..update_metadata(Rules::S3, Which::Current) }.into(),
    ]
}
