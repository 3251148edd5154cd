//! Commands that find an upload in another state than their sender saw, and invalid commands.

use super::*;
use crate::{Commit, tests::objects::*};
use model::{Condition, ErrorKind::*, RequestId, Subject, Which};

#[test]
fn of_two_racing_commands_the_first_in_the_log_wins() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, mut parts) = partition.open_upload(&[5]);
    let late = partition.build_part(upload, 2, 3);
    partition.apply_ok(late.clone());
    parts.push((2, late.blob));
    let (late, again) = (&late.into(), &partition.build_part(upload, 2, 4).into());
    let conditions = vec![Condition::Absent];
    let complete_all = &CompleteUpload { conditions, ..complete(upload, &parts) }.into();
    let (complete_first, abort_upload) =
        (&complete(upload, &parts[..1]).into(), &abort(upload).into());
    let put = &partition.build_store(Rules::S3, 1).into();
    let delete = &remove(Rules::S3, Which::Current).into();
    let (no_upload, conflict) =
        (Some((NotFound, Subject::Request)), Some((Conflict, Subject::Object)));
    let table: &[(&str, &[&Command], &Command, _)] = &[
        ("a part is replaced, then the completion", &[again], complete_all, conflict),
        ("an unselected part is replaced", &[again], complete_first, None),
        ("the completion, then a part", &[complete_all], again, no_upload),
        ("the completion, then an abort", &[complete_all], abort_upload, no_upload),
        ("an abort, then the completion", &[abort_upload], complete_all, no_upload),
        ("an abort, then a part", &[abort_upload], again, no_upload),
        ("two aborts", &[abort_upload], abort_upload, no_upload),
        ("the completion twice, in spite of its condition", &[complete_all], complete_all, None),
        ("another completion", &[complete_all], complete_first, no_upload),
        ("the completion of a deleted version", &[complete_all, delete], complete_all, no_upload),
        ("a retry of a replaced part", &[again], late, conflict),
        ("a retry of a part of a version", &[complete_all], late, conflict),
        ("another writer first", &[put], complete_all, Some((Precondition, Subject::Object))),
        ("emptying first", &[&empty_container(9).into()], complete_all, no_upload),
    ];
    for (race, before, last, expected) in table {
        let mut partition = partition.clone();
        for command in *before {
            partition.apply_ok((*command).clone());
        }
        let rejection =
            partition.run((*last).clone()).err().map(|error| (error.kind, error.subject));
        assert_eq!(rejection, *expected, "{race}");
    }
}

#[test]
fn retries_get_the_first_reply() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let mut begin =
        || partition.try_run(Some(RequestId([1; 16])), create().into()).unwrap().unwrap();
    assert_eq!(begin(), begin());
    let (upload, parts) = partition.open_upload(&[5, 3]);
    let first = partition.apply_ok(complete(upload, &parts));
    assert!(
        matches!(&first, CommandResponse::Stored(stored) if stored.etag.as_deref() == Some("e-2"))
    );
    partition.store(Rules::S3, 1);
    assert_eq!(partition.apply_ok(complete(upload, &parts)), first);
    assert_eq!(partition.version_summary(), "[1] 8");
}

#[test]
fn bad_commands_change_nothing() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, parts) = partition.open_upload(&[5, 0]);
    let (one, two, other) = (parts[0], parts[1], || "p".parse().unwrap());
    let long = Description { media_type: "x".repeat(500), ..Description::default() };
    let reused_blob =
        Commit { blob: BlobId(upload.0), ..partition.build_commit(&container(), "p", 0) };
    let table: Vec<(Command, _)> = vec![
        (complete(upload, &[]).into(), Invalid),
        (complete(upload, &[two, one]).into(), Invalid),
        (complete(upload, &[one, one]).into(), Invalid),
        (complete(upload, &[(0, one.1)]).into(), Invalid),
        (complete(upload, &[(u32::MAX, one.1)]).into(), Invalid),
        (complete(upload, &[one, (3, two.1)]).into(), Conflict),
        (CompleteUpload { mode: CommitMode::Append, ..complete(upload, &parts) }.into(), Invalid),
        (CompleteUpload { object: other(), ..complete(upload, &parts) }.into(), NotFound),
        (AbortUpload { object: other(), ..abort(upload) }.into(), NotFound),
        (partition.build_part(upload, 0, 1).into(), Invalid),
        (partition.build_part(upload, 10_001, 1).into(), Invalid),
        (StorePart { size: 2, ..partition.build_part(upload, 1, 1) }.into(), Invalid),
        (StorePart { job: Some(JOB), ..partition.build_part(upload, 1, 1) }.into(), Conflict),
        (CreateUpload { description: long, ..create() }.into(), Invalid),
        (CreateUpload { lock: Lock { retention: None, hold: true }, ..create() }.into(), Invalid),
        (reused_blob.into(), Conflict),
        (Command::Abort { blob: one.1 }, Conflict),
        (Command::Abort { blob: two.1 }, Conflict),
    ];
    for (command, kind) in table {
        assert_eq!(partition.expect_error_kind(command.clone()), kind, "{command:?}");
    }
}
