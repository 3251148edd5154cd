//! Listings of uploads and parts, and the chunks of a version of parts.

use super::*;
use crate::{
    MAX_EXTENTS,
    read::WantedParts::{Bytes, Places},
    tests::objects::remove,
};
use model::{ListedName, UploadsQuery, Which};

#[test]
fn parts_are_located_by_bytes_and_by_place() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let (upload, mut parts) = machine.open_upload(&[5, 5, 9, 5, 0, 2]);
    assert!(read::locate_parts(&machine.memory, &container(), &upload, Places(1..2)).is_err());
    parts.remove(2);
    machine.ok(complete(upload, &parts));
    assert!(read::locate_parts(&machine.memory, &id("a", "d"), &upload, Places(1..2)).is_err());
    for (wanted, expected) in [
        (Bytes(0..5), vec![(1, 1, 0)]),
        (Bytes(4..6), vec![(1, 1, 0), (2, 2, 5)]),
        (Bytes(10..u64::MAX), vec![(3, 4, 10), (5, 6, 15)]),
        (Bytes(17..18), vec![]),
        (Places(4..9), vec![(4, 5, 15), (5, 6, 15)]),
    ] {
        let found = read::locate_parts(&machine.memory, &container(), &upload, wanted).unwrap();
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| (it.place, it.part.number, it.offset))),
            expected
        );
    }
    for (after, limit, numbers, truncated) in
        [(0, 0, vec![], true), (1, 2, vec![2, 4], true), (4, 2, vec![5, 6], false)]
    {
        let page =
            read::list_parts(&machine.memory, &container(), &object(), &upload, after, limit)
                .unwrap();
        assert_eq!(
            (page.parts.iter().map(|part| part.number).collect(), page.truncated),
            (numbers, truncated)
        );
    }
}

#[test]
fn many_parts_are_read_and_removed_in_steps() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let (upload, parts) = machine.open_upload(&[1; MAX_EXTENTS + 1]);
    machine.ok(complete(upload, &parts));
    let (view, id, name) = (&machine.memory, &container(), &object());
    assert!(read::locate(view, id, name, None).is_err());
    assert_eq!(read::locate_plain(view, id, name, None).unwrap().extents(), []);
    assert_eq!(read::locate_parts(view, id, &upload, Bytes(0..u64::MAX)).unwrap().len(), 1000);
    let outline = read::outline(view, id, name, None).unwrap();
    let last = &outline.extents[MAX_EXTENTS].blob;
    assert_eq!(read::rows(view, id, name, outline.entry.version, last, 0, 9).unwrap().len(), 1);
    machine.ok(remove(Rules::S3, Which::Current));
    machine.time += 1000;
    assert_eq!(machine.clear_parts(), 2);
    assert_eq!(machine.doomed_blobs().len(), parts.len());
    assert!(!machine.has_traces_of_uploads());
}

#[test]
fn uploads_are_listed_by_name_and_time() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let ids = [("c", 9), ("a", 8), ("b/1", 7), ("a", 6), ("b/2", 5)].map(|(name, random)| {
        machine.begin(CreateUpload {
            object: name.parse().unwrap(),
            random: [random; 7],
            ..create()
        })
    });
    let draw = |item: ListedName<model::Upload>| match item {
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
                let page = read::list_uploads(&machine.memory, &container(), &query).unwrap();
                listed.extend(page.items.into_iter().map(draw));
                next = page.next;
            }
            assert_eq!(listed.join(" "), expected, "in pages of {limit}");
        }
    }
}
