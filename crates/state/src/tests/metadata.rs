//! Descriptions: their flat form comes back byte for byte, and their bounds hold in every command.

use super::{harness::Machine, objects::*};
use crate::{Commit, DescribeObject, StoreObject};
use model::{
    Checksum, ChecksumAlgorithm, Description, DescriptionChanges, ErrorKind, Header, Notes, Rules,
    Versioning, Which,
};
use proptest::{collection::btree_map, option, prelude::*, sample::select};

proptest! {
    #[test]
    fn every_flat_form_comes_back_from_records_of_both_formats(
        media_type in "(a/é)?(;(swift_bytes|swift_etag|swift_link|q)=(0|7|07|\\+7|x=|;)?){0,4}",
        properties in btree_map("(swift:)?(expires|Expires|x-robots-tag|slo)", "[aé]{0,2}", 0..5),
    ) {
        let description = Description::from_flat(&media_type, properties.clone());
        let (mut machine, c) = Machine::with_container(Versioning::Suspended);
        let flat = (media_type.clone(), properties.clone());
        machine.ok(Commit { mime_type: media_type, properties, ..machine.commit(&c, "o", 1) });
        let old = machine.show(Which::Current);
        machine.raise();
        machine.ok(DescribeObject {
            delete_at: Some(Some(NOW + 9)),
            ..describe(Rules::S3, Which::Current)
        });
        for shown in [old, machine.show(Which::Current)] {
            prop_assert_eq!(shown.entry.media_type(), &description.media_type);
            prop_assert_eq!(&shown.description, &description);
            prop_assert_eq!(&(shown.entry.mime_type, shown.properties), &flat);
        }
    }

    #[test]
    fn notes_and_headers_come_back_from_the_flat_form(
        media_type in "(a/b)?(; q=1)?",
        (bytes, link) in any::<(Option<u64>, bool)>(),
        etag in option::of("[0-9a-f-]{0,8}"),
        headers in btree_map(select(Header::ALL.to_vec()), "[aé]{0,2}", 0..7),
        properties in btree_map("expires|swift:slo", "a?", 0..2),
    ) {
        let notes = Notes { bytes, etag, link };
        let whole = Description { media_type, notes, headers, properties, ..Default::default() };
        let back = Description::from_flat(&whole.flat_media_type(), whole.flat_properties());
        prop_assert_eq!(back, whole);
    }
}

#[test]
fn descriptions_have_bounds() {
    type Fill = fn(&mut Description, usize);
    let checksum: Fill = |it, n| {
        let algorithm = ChecksumAlgorithm::Sha512;
        it.checksum = Some(Checksum { algorithm, composite: false, value: vec![0; n] });
    };
    let tag_key: Fill = |it, n| it.tags = [("é".repeat(n), String::new())].into();
    // The last size that is allowed, and the first that is not.
    let table: [(Fill, usize, usize); 10] = [
        (|it, n| it.media_type = "x".repeat(n), 512, 513),
        (|it, n| it.notes.etag = Some("x".repeat(n)), 500, 501),
        (checksum, 64, 65),
        (checksum, 1, 0),
        (tag_key, 128, 129),
        (tag_key, 1, 0),
        (|it, n| it.tags = [("k".into(), "é".repeat(n))].into(), 256, 257),
        (|it, n| it.tags = (0..n).map(|n| (n.to_string(), String::new())).collect(), 10, 11),
        (|it, n| it.properties = [("k".into(), "x".repeat(n))].into(), 65_535, 65_536),
        (|it, n| it.headers = [(Header::Expires, "x".repeat(n))].into(), 65_523, 65_524),
    ];
    let mut machine = Machine::raised(Versioning::Suspended);
    machine.store(Rules::S3, 1);
    for (fill, allowed, refused) in table {
        for (size, refusal) in [(allowed, None), (refused, Some(ErrorKind::Invalid))] {
            let mut new = Description::default();
            fill(&mut new, size);
            let store = StoreObject { description: new.clone(), ..machine.upload(Rules::S3, 1) };
            assert_eq!(machine.refusal(store), refusal, "{size}");
            let changes = DescriptionChanges {
                media_type: Some(new.media_type),
                notes: Some(new.notes),
                headers: Some(new.headers),
                tags: Some(new.tags),
                properties: Some(new.properties),
            };
            let change = DescribeObject { changes, ..describe(Rules::S3, Which::Current) };
            assert_eq!(machine.refusal(change), refusal.filter(|_| new.checksum.is_none()));
        }
    }
}
