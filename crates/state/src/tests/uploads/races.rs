//! Commands that meet an upload in another state than their sender saw, and bad ones.

use super::*;
use crate::{Commit, tests::objects::*};
use model::{Condition, ErrorKind::*, RequestId, Subject, Which};

#[test]
fn the_first_in_the_log_wins() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let (upload, mut parts) = machine.open_upload(&[5]);
    let late = machine.part(upload, 2, 3);
    machine.ok(late.clone());
    parts.push((2, late.blob));
    let (late, again) = (&late.into(), &machine.part(upload, 2, 4).into());
    let conditions = vec![Condition::Absent];
    let finish = &CompleteUpload { conditions, ..complete(upload, &parts) }.into();
    let (fewer, end) = (&complete(upload, &parts[..1]).into(), &abort(upload).into());
    let put = &machine.upload(Rules::S3, 1).into();
    let delete = &remove(Rules::S3, Which::Current).into();
    let (gone, changed) = (Some((NotFound, Subject::Request)), Some((Conflict, Subject::Object)));
    let table: &[(&str, &[&Command], &Command, _)] = &[
        ("a part again, then the completion", &[again], finish, changed),
        ("a part again that is left out", &[again], fewer, None),
        ("the completion, then a part", &[finish], again, gone),
        ("the completion, then an abort", &[finish], end, gone),
        ("an abort, then the completion", &[end], finish, gone),
        ("an abort, then a part", &[end], again, gone),
        ("two aborts", &[end], end, gone),
        ("the completion twice, in spite of its condition", &[finish], finish, None),
        ("another completion", &[finish], fewer, gone),
        ("the completion of a deleted version", &[finish, delete], finish, gone),
        ("the repetition of a replaced part", &[again], late, changed),
        ("the repetition of a part of a version", &[finish], late, changed),
        ("another writer first", &[put], finish, Some((Precondition, Subject::Object))),
        ("a flush first", &[&flush(9).into()], finish, gone),
    ];
    for (race, before, last, expected) in table {
        let mut machine = machine.clone();
        for command in *before {
            machine.ok((*command).clone());
        }
        let refusal = machine.run((*last).clone()).err().map(|error| (error.kind, error.subject));
        assert_eq!(refusal, *expected, "{race}");
    }
}

#[test]
fn repetitions_get_the_first_answer() {
    let mut machine = Machine::raised(Versioning::Unlimited);
    let mut begin = || machine.try_run(Some(RequestId([1; 16])), create().into()).unwrap().unwrap();
    assert_eq!(begin(), begin());
    let (upload, parts) = machine.open_upload(&[5, 3]);
    let first = machine.ok(complete(upload, &parts));
    assert!(matches!(&first, Answer::Stored(stored) if stored.etag.as_deref() == Some("e-2")));
    machine.store(Rules::S3, 1);
    assert_eq!(machine.ok(complete(upload, &parts)), first);
    assert_eq!(machine.picture(), "[1] 8");
}

#[test]
fn bad_commands_change_nothing() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let (upload, parts) = machine.open_upload(&[5, 0]);
    let (one, two, other) = (parts[0], parts[1], || "p".parse().unwrap());
    let long = Description { media_type: "x".repeat(500), ..Description::default() };
    let taken = Commit { blob: BlobId(upload.0), ..machine.commit(&container(), "p", 0) };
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
        (machine.part(upload, 0, 1).into(), Invalid),
        (machine.part(upload, 10_001, 1).into(), Invalid),
        (StorePart { size: 2, ..machine.part(upload, 1, 1) }.into(), Invalid),
        (StorePart { job: Some(JOB), ..machine.part(upload, 1, 1) }.into(), NotFound),
        (CreateUpload { description: long, ..create() }.into(), Invalid),
        (CreateUpload { lock: Lock { retention: None, hold: true }, ..create() }.into(), Invalid),
        (taken.into(), Conflict),
        (Command::Abort { blob: one.1 }, Conflict),
        (Command::Abort { blob: two.1 }, Conflict),
    ];
    for (command, kind) in table {
        assert_eq!(machine.refused_as(command.clone()), kind, "{command:?}");
    }
}
