use super::*;
use model::{Metachunk, Method, PolicyName, UploadId, WriteId};

const STRIPE: u64 = BLOCK_BYTES;

/// A blob of `a/c/o` as a writer without marks stores it, at millisecond `written`. Length 0 makes it unreadable.
pub(crate) fn unmarked(number: u8, length: u64, written: u64) -> Remains {
    let origin = BlobId::new(Slot(0), [number; 14]);
    let policy: PolicyName = "P".parse().unwrap();
    let method = Method::Copies { copies: 1 };
    let write = WriteId::new(written, 0);
    let metachunk =
        Metachunk { length, write, volumes: vec![], rewritten: vec![], compression: None };
    let metachunks = Vec::from_iter((length > 0).then_some(metachunk));
    let label = Label {
        origin,
        content: EncryptionMark::Plain.apply(origin),
        length,
        policy: policy.clone(),
        method,
        account: "a".parse().unwrap(),
        container: "c".parse().unwrap(),
        object: "o".parse().unwrap(),
        compression: None,
    };
    Remains {
        label,
        extent: Extent { blob: origin, origin, policy, method, chunk_blocks: 1, metachunks },
    }
}

pub(crate) fn marked(mut blob: Remains, mark: FooterMark) -> Remains {
    blob.label.content = mark.apply(blob.label.content);
    blob
}

/// A whole upload that began and ended at these milliseconds.
pub(crate) fn upload(number: u8, millis: Range<u64>) -> Remains {
    let mut blob = marked(unmarked(number, STRIPE, millis.start), FooterMark::Last);
    let label = &mut blob.label;
    label.content = Label::content_with_time(label.content, label.origin, millis.end * 1000);
    blob
}

pub(crate) fn part(blob: u8, number: u32, written: u64, mark: FooterMark) -> Remains {
    let mut part = unmarked(blob, STRIPE, written);
    part.label.content =
        EncryptionMark::Plain.apply(Label::content_of_part(UploadId([0; 16]), number));
    marked(part, mark)
}

pub(crate) fn link(number: u8, source: &Remains) -> Remains {
    let mut link = source.clone();
    link.extent.blob = BlobId::new(Slot(7), [number; 14]);
    link
}

fn flaws(blobs: impl IntoIterator<Item = Remains>) -> Vec<Option<Reason>> {
    uploads_in(Vec::from_iter(blobs)).iter().map(|found| found.flaw).collect()
}

#[test]
fn a_plain_upload_is_whole_only_if_its_end_shows() {
    let cases = [
        (upload(1, 1..2), None),
        (unmarked(1, STRIPE + 1, 1), None),
        (unmarked(1, STRIPE, 1), Some(Reason::NoEnd)),
        (marked(unmarked(1, STRIPE, 1), FooterMark::Continued), Some(Reason::CutShort)),
        (marked(upload(1, 1..2), FooterMark::Piece), Some(Reason::Piece)),
        (unmarked(1, 0, 1), Some(Reason::Unreadable)),
    ];
    for (blob, flaw) in cases {
        assert_eq!(blob.label.encryption(), EncryptionMark::Plain);
        assert_eq!(flaws([blob]), [flaw]);
    }
}

#[test]
fn parts_are_never_whole_and_must_have_no_gap() {
    let parts = |numbers: &[u8]| {
        flaws(numbers.iter().map(|n| part(*n, u32::from(*n), 1, FooterMark::Last)))
    };
    assert_eq!(parts(&[2, 1, 3]), [Some(Reason::Multipart)]);
    assert_eq!(parts(&[2, 3]), [Some(Reason::Gap)]);
    assert_eq!(parts(&[1, 3]), [Some(Reason::Gap)]);
    let cut = [part(1, 1, 1, FooterMark::Continued), part(2, 2, 1, FooterMark::Last)];
    assert_eq!(flaws(cut), [Some(Reason::CutShort)]);
}

#[test]
fn the_last_attempt_of_a_part_counts() {
    let attempts = vec![part(2, 1, 9, FooterMark::Last), part(1, 1, 5, FooterMark::Continued)];
    let found = uploads_in(attempts);
    assert_eq!((found.len(), found[0].flaw, found[0].size()), (1, Some(Reason::Multipart), STRIPE));
}

#[test]
fn uploads_are_ordered_by_their_ends_whenever_their_chunks_were_written() {
    let slow = upload(1, 10..50);
    let quick = upload(2, 20..21);
    let mut moved = upload(3, 5..6);
    moved.extent.metachunks[0].write = WriteId::new(90, 0);
    let reencoded = marked(part(5, 2, 99, FooterMark::Last), FooterMark::RewrittenPart);
    let found = uploads_in(vec![slow, quick, moved, part(4, 1, 30, FooterMark::Last), reencoded]);
    let times = Vec::from_iter(found.iter().map(|found| found.time / 1000));
    assert_eq!(times, [6, 21, 31, 50]);
}

#[test]
fn links_are_counted_and_never_pass_for_their_source() {
    let source = upload(1, 1..2);
    let parts = [part(2, 1, 3, FooterMark::Last), part(3, 2, 3, FooterMark::Last)];
    let links = [link(10, &source), link(11, &source), link(12, &parts[0]), link(13, &parts[1])];
    let found = uploads_in(links.into_iter().chain([source]).collect());
    let counts = Vec::from_iter(found.iter().map(|it| it.copies.as_ref().map(|it| it.count)));
    assert_eq!(counts, [None, Some(2), Some(1)]);
}

#[test]
fn links_from_before_and_after_a_reencoding_of_their_source_both_count() {
    let source = upload(1, 1..2);
    let mut reencoded = source.clone();
    reencoded.label.origin = source.label.origin.reencoded(0, [9; 6]);
    reencoded.extent.origin = reencoded.label.origin;
    let found = uploads_in(vec![link(10, &source), link(11, &reencoded)]);
    let counts = Vec::from_iter(found.iter().map(|it| it.copies.as_ref().map(|it| it.count)));
    assert_eq!(counts, [Some(2)]);
}

#[test]
fn a_manifest_differs_from_other_json() {
    let manifest =
        br#"[{"name":"/c/1","bytes":1,"hash":"x","content_type":"t","last_modified":"2"}]"#;
    assert!(is_manifest(manifest));
    assert!(!is_manifest(br#"[{"name":"/c/1","bytes":1}]"#));
}
