//! Every command, variant and field of level 6.

use super::partition_at;
use crate::{
    Command, CompleteUpload, CreateUpload, DescribeObject, Extras, PartCursor, PartId, RecordScan,
    RemoveParts, ScanStep, StoreObject, StorePart, read,
    tests::{
        harness::Machine,
        objects::{NOW, describe},
        uploads::*,
    },
};
use model::{Checksum, ChecksumAlgorithm, Condition, ContentId, KeyHolder, Rules, VolumeId, Which};

const VOLUME: VolumeId = VolumeId(1);

fn record(step: ScanStep) -> Command {
    Command::RecordScan(RecordScan { volume: VOLUME, step })
}

/// The samples need a hidden container, and a scan that has come to the parts.
pub(super) fn prepare(machine: &mut Machine) {
    machine.ok(create_snapshot());
    machine.open_upload(&[1, 2]);
    machine.ok(record(ScanStep::Start));
    machine.ok(record(ScanStep::Advance { from: None, to: None, versions: 0, found: Vec::new() }));
}

pub(super) fn commands() -> Vec<Command> {
    let mut machine = partition_at(6);
    let checksum =
        Some(Checksum { algorithm: ChecksumAlgorithm::Crc32, composite: false, value: vec![1; 4] });
    let (protection, initiator) = (protection(KeyHolder::Customer), Some("a:u".parse().unwrap()));
    let first = CreateUpload { protection: protection.clone(), initiator, ..create() };
    let (upload, hidden) = (machine.begin(first.clone()), machine.begin(create_hidden()));
    let part = StorePart {
        checksum: checksum.clone(),
        salt: Some([2; 12]),
        ..machine.part(upload, 3, 50)
    };
    let copy = machine.part_for(create_hidden(), hidden, 1, 0);
    machine.ok(part.clone());
    let completion = CompleteUpload {
        conditions: vec![Condition::Present],
        content_id: Some(ContentId([6; 16])),
        checksum,
        delete_at: Some(NOW + 9),
        ..complete(upload, &[(3, part.blob)])
    };
    let from = read::volume_scan(&machine.memory, VOLUME).unwrap().unwrap().parts.unwrap();
    let to = Some(PartCursor { part: PartId { number: 2, ..from.part }, row: 0 });
    let (found, _) = read::scan_parts(&machine.memory, VOLUME, from, 1).unwrap();
    let extras = Extras { protection, cause: None };
    vec![
        first.into(),
        create_hidden().into(),
        part.into(),
        copy.clone().into(),
        completion.into(),
        import(&copy),
        record(ScanStep::AdvanceParts { from, to, found }),
        abort(from.part.upload).into(),
        RemoveParts { from: 1, upto: u64::MAX }.into(),
        StoreObject { extras, ..machine.upload(Rules::S3, 5) }.into(),
        DescribeObject { grants: Some(None), ..describe(Rules::S3, Which::Current) }.into(),
    ]
}
