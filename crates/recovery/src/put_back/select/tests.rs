use super::{Verdict::*, *};
use crate::salvage::{
    found::{
        UploadKey,
        tests::{link, marked, part, unmarked, upload},
        uploads_in,
    },
    survey::RestoreTimes,
};
use model::{ContentId, FooterMark, Remains};
use std::collections::BTreeSet;

/// The times of the restored state and of the restore, in milliseconds.
const STATE: u64 = 1_000_000;
const RESTORED: u64 = 2_000_000;

fn version(millis: u64) -> ObjectEntry {
    let entry = proto::v1::ObjectEntry {
        name: "o".into(),
        content: vec![0xee; 16],
        policy: "P".into(),
        ..Default::default()
    };
    let time = millis * 1000;
    let entry = ObjectEntry::try_from(entry).unwrap();
    ObjectEntry {
        version: model::Version(time),
        latest: true,
        created: time,
        modified: time,
        ..entry
    }
}

fn history(blobs: Vec<Remains>, revisions: Vec<ObjectEntry>) -> History {
    let found = uploads_in(blobs);
    let times = RestoreTimes { state: STATE * 1000, restored: RESTORED * 1000 };
    let mut history = History {
        path: found[0].path.clone(),
        times,
        found,
        revisions,
        unreadable: BTreeSet::new(),
    };
    history.judge_by_revisions();
    history
}

/// A whole upload, so many milliseconds after the restored state.
fn later(millis: u8) -> Remains {
    upload(millis, STATE..STATE + u64::from(millis))
}

fn select(history: &History, versioning: Versioning, unknown_completion: bool) -> Vec<Verdict> {
    let bucket = BucketState { versioning: Some(versioning), obstacle: None, encrypts: false };
    let options = Options { unknown_completion };
    Situation { bucket: &bucket, is_deleted: false, restored: RESTORED * 1000, options }
        .select(history)
}

#[test]
fn a_bucket_without_versions_gets_only_the_last_upload() {
    let history = history(vec![later(2), later(1)], vec![version(5)]);
    assert_eq!(select(&history, Versioning::Unlimited, false), [Write, Write]);
    assert_eq!(select(&history, Versioning::OFF, false), [Left(Reason::Overwritten), Write]);
    // The bucket may have got versioning after its restored state.
    assert_eq!(Left(Reason::Overwritten).need(false), Need::Copy);
    assert_eq!(select(&history, Versioning::Disabled, false), [Left(Reason::NoOverwrite); 2]);
    let replaced =
        |count, versioning| replaced_by(count, &history.revisions, Some(versioning)).len();
    assert_eq!(replaced(1, Versioning::OFF), 1);
    assert_eq!([1, 2].map(|count| replaced(count, Versioning::Newest(2))), [0, 1]);
    assert_eq!(replaced(2, Versioning::Unlimited), 0);
}

#[test]
fn what_a_client_did_since_the_restore_wins() {
    let edited = ObjectEntry { modified: (RESTORED + 1) * 1000, ..version(5) };
    for (entry, reason) in [(version(RESTORED + 1), Reason::Newer), (edited, Reason::Edited)] {
        let history = history(vec![later(1)], vec![entry]);
        assert_eq!(select(&history, Versioning::Unlimited, true), [Left(reason)]);
    }
    // The edit of an older version has not replaced the upload.
    assert_eq!(Left(Reason::Edited).need(false), Need::Copy);
}

#[test]
fn an_upload_of_unknown_completion_destroys_no_other_data() {
    let parts = |upload, millis| {
        let mut part = part(upload, 1, STATE + millis, FooterMark::Last);
        part.label.content.0[2] = upload;
        part
    };
    let verdicts = |history: &History| select(history, Versioning::OFF, true);
    let occupied = Left(Reason::Occupied);
    assert_eq!(verdicts(&history(vec![later(1), parts(9, 5)], Vec::new())), [Write, occupied]);
    assert_eq!(verdicts(&history(vec![parts(8, 1), parts(9, 5)], Vec::new())), [occupied, Write]);
    let mut history = history(vec![parts(9, 5)], vec![version(5)]);
    assert_eq!(verdicts(&history), [occupied]);
    history.unreadable.insert(history.revisions[0].version);
    assert_eq!(verdicts(&history), [Write]);
}

#[test]
fn what_is_older_than_the_restored_state_returns_on_request_and_is_never_given_up() {
    let mut history = history(
        vec![marked(upload(1, 1..2), FooterMark::Piece), upload(2, STATE - 9..STATE - 1)],
        Vec::new(),
    );
    // As an object in a pack is.
    history.found[1].id = UploadKey::Version(model::Version(history.found[1].time));
    let unasked = select(&history, Versioning::OFF, false);
    assert_eq!(unasked, [Left(Reason::Piece), Left(Reason::Earlier)]);
    assert!(unasked.iter().all(|verdict| verdict.need(false) == Need::Copy));
    assert_eq!(select(&history, Versioning::Unlimited, true), [Left(Reason::Piece), Write]);
    history.times.state = 0;
    assert_eq!(select(&history, Versioning::Unlimited, false), [Left(Reason::Piece), Write]);
}

#[test]
fn an_older_upload_that_may_be_cut_short_replaces_nothing() {
    let history = history(vec![part(9, 1, STATE - 9, FooterMark::Last)], vec![version(5)]);
    assert_eq!(select(&history, Versioning::OFF, true), [Left(Reason::Abandoned)]);
}

#[test]
fn a_repeated_run_continues_and_never_inserts_below_a_later_version() {
    let blobs = vec![part(9, 1, STATE + 1, FooterMark::Last), later(5), later(6)];
    let mut history = history(blobs, Vec::new());
    assert_eq!(select(&history, Versioning::Unlimited, true), [Write; 3]);
    let content = history.found[1].content_id();
    history.revisions.push(ObjectEntry { content, ..version(RESTORED + 1) });
    let verdicts = |asked| select(&history, Versioning::Unlimited, asked);
    assert_eq!(verdicts(false), [Left(Reason::Multipart), Present, Write]);
    assert_eq!(verdicts(true), [Left(Reason::Newer), Present, Write]);
}

#[test]
fn an_unreadable_version_does_not_stand_for_its_data() {
    let blob = later(1);
    let entry = ObjectEntry { content: ContentId(blob.extent.blob.0), ..version(5) };
    let mut history = history(vec![blob], vec![entry]);
    assert_eq!(select(&history, Versioning::OFF, false), [Present]);
    history.unreadable.insert(history.revisions[0].version);
    assert_eq!(select(&history, Versioning::OFF, false), [Left(Reason::NotAdopted)]);
}

#[test]
fn the_chunks_of_an_interrupted_run_are_no_new_upload() {
    let history = history(vec![later(1), upload(2, RESTORED + 1..RESTORED + 2)], Vec::new());
    assert_eq!(select(&history, Versioning::Unlimited, true), [Write, Left(Reason::MaybeRepeated)]);
}

#[test]
fn unmarked_data_over_an_object_may_be_an_append() {
    let verdicts = |revisions| {
        select(&history(vec![unmarked(1, 7, STATE + 1)], revisions), Versioning::OFF, false)
    };
    assert_eq!(verdicts(Vec::new()), [Write]);
    assert_eq!(verdicts(vec![version(5)]), [Left(Reason::MaybeAppended)]);
}

#[test]
fn data_that_was_appended_and_then_re_encoded_is_kept_although_its_version_is_there() {
    let entry = version(5);
    let mut blob = unmarked(1, 7, STATE + 1);
    let content = model::Label::content_of_reencoded(blob.extent.blob.slot(), entry.version);
    blob.label.content = EncryptionMark::Plain.apply(content);
    let history = history(vec![marked(blob, FooterMark::Piece)], vec![entry]);
    assert_eq!(select(&history, Versioning::OFF, true), [Left(Reason::Piece)]);
}

#[test]
fn a_renamed_upload_returns_unless_it_is_known_or_older_than_the_restored_state() {
    let bucket = ContainerId::of(&"a".parse().unwrap(), &"c".parse().unwrap()).slot();
    let renamed = |source: &Remains| {
        let mut link = link(9, source);
        link.extent.blob = model::BlobId::new(bucket, [9; 14]);
        link
    };
    let verdicts = |blobs| {
        let mut history = history(blobs, Vec::new());
        add_renamed(&mut history);
        select(&history, Versioning::Unlimited, true)
    };
    let writes = |blobs| verdicts(blobs).iter().filter(|it| **it == Write).count();
    assert_eq!(writes(vec![renamed(&later(1))]), 1);
    assert_eq!(writes(vec![later(1), renamed(&later(1))]), 1);
    assert_eq!(writes(vec![renamed(&upload(1, 1..2))]), 0);
    assert_eq!(writes(vec![link(9, &later(1))]), 0, "a copy in another bucket");
}
