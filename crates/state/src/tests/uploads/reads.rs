//! Listings of uploads and parts, and the chunks of a multipart object.

use super::*;
use crate::{
    MAX_EXTENTS,
    read::PartRange::{Bytes, Ordinals},
    tests::objects::remove,
};
use model::{ListedName, UploadsQuery, Which};

#[test]
fn parts_are_located_by_bytes_and_by_ordinal() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, mut parts) = partition.open_upload(&[5, 5, 9, 5, 0, 2]);
    assert!(
        read::locate_parts(&partition.memory, &container(), &object(), &upload, Ordinals(1..2))
            .is_err()
    );
    parts.remove(2);
    partition.apply_ok(complete(upload, &parts));
    assert!(
        read::locate_parts(
            &partition.memory,
            &container_id("a", "d"),
            &object(),
            &upload,
            Ordinals(1..2)
        )
        .is_err()
    );
    for (range, expected) in [
        (Bytes(0..5), vec![(1, 1, 0)]),
        (Bytes(4..6), vec![(1, 1, 0), (2, 2, 5)]),
        (Bytes(10..u64::MAX), vec![(3, 4, 10), (5, 6, 15)]),
        (Bytes(17..18), vec![]),
        (Ordinals(4..9), vec![(4, 5, 15), (5, 6, 15)]),
    ] {
        let located =
            read::locate_parts(&partition.memory, &container(), &object(), &upload, range).unwrap();
        assert_eq!(
            Vec::from_iter(located.iter().map(|part| (
                part.ordinal,
                part.part.number,
                part.offset
            ))),
            expected
        );
    }
    for (after, limit, numbers, truncated) in
        [(0, 0, vec![], true), (1, 2, vec![2, 4], true), (4, 2, vec![5, 6], false)]
    {
        let page =
            read::list_parts(&partition.memory, &container(), &object(), &upload, after, limit)
                .unwrap();
        assert_eq!(
            (page.parts.iter().map(|part| part.number).collect(), page.truncated),
            (numbers, truncated)
        );
    }
}

#[test]
fn many_parts_are_read_and_removed_in_steps() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, parts) = partition.open_upload(&[1; MAX_EXTENTS + 1]);
    partition.apply_ok(complete(upload, &parts));
    let (view, id, name) = (&partition.memory, &container(), &object());
    assert!(read::locate(view, id, name, None).is_err());
    assert_eq!(read::locate_any(view, id, name, None).unwrap().0.extents(), []);
    assert_eq!(
        read::locate_parts(view, id, &object(), &upload, Bytes(0..u64::MAX)).unwrap().len(),
        1000
    );
    let outline = read::list_extents(view, id, name, None).unwrap();
    let last = &outline.extents[MAX_EXTENTS].blob;
    assert_eq!(
        read::metachunks(view, id, name, outline.entry.version, last, 0, 9).unwrap().len(),
        1
    );
    partition.apply_ok(remove(Rules::S3, Which::Current));
    partition.time += 1000;
    assert_eq!(partition.remove_orphan_parts(), 2);
    assert_eq!(partition.blobs_queued_for_deletion().len(), parts.len());
    assert!(!partition.has_upload_records());
}

#[test]
fn uploads_are_listed_by_name_and_time() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let ids = [("c", 9), ("a", 8), ("b/1", 7), ("a", 6), ("b/2", 5)].map(|(name, random)| {
        partition.begin_upload(CreateUpload {
            object: name.parse().unwrap(),
            random: [random; 7],
            ..create()
        })
    });
    let label = |item: ListedName<model::Upload>| match item {
        ListedName::Entry(upload) => {
            ids.iter().position(|id| *id == upload.id).unwrap().to_string()
        }
        ListedName::Prefix(prefix) => prefix,
    };
    for (prefix, delimiter, marker, expected) in [
        ("", "", "", "1 3 2 4 0"),
        ("", "/", "", "1 3 b/ 0"),
        ("b/", "/", "", "2 4"),
        ("", "", "a", "2 4 0"),
    ] {
        for limit in 1..=5 {
            let (mut listed, mut next) = (Vec::new(), Some((marker.to_owned(), None)));
            while let Some((marker, marker_upload)) = next {
                let (prefix, delimiter) = (prefix.into(), delimiter.into());
                let query = UploadsQuery { prefix, delimiter, marker, marker_upload, limit };
                let page = read::list_uploads(&partition.memory, &container(), &query).unwrap();
                listed.extend(page.items.into_iter().map(label));
                next = page.next;
            }
            assert_eq!(listed.join(" "), expected, "in pages of {limit}");
        }
    }
}

#[test]
fn parts_are_not_located_under_the_name_of_another_object() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, parts) = partition.open_upload(&[5]);
    partition.apply_ok(complete(upload, &parts));
    let is_found = |name: &str| {
        let name = name.parse().unwrap();
        read::locate_parts(&partition.memory, &container(), &name, &upload, Bytes(0..5)).is_ok()
    };
    assert_eq!(["o", "public"].map(is_found), [true, false]);
}
