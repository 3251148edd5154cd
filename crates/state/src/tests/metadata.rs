//! Object metadata: its *flat form* (release 0.1 stored everything in the media type and the properties) round-trips
//! byte for byte, and every command enforces its limits.

use super::{harness::TestPartition, level, objects::*};
use crate::{Commit, DescribeObject, StoreObject};
use model::{
    Checksum, ChecksumAlgorithm, Description, DescriptionChanges, ErrorKind, Header, Notes, Rules,
    Versioning, Which,
};
use proptest::{collection::btree_map, option, prelude::*, sample::select};

proptest! {
    #[test]
    fn every_flat_form_round_trips_in_both_record_formats(
        media_type in "(a/é)?(;(swift_bytes|swift_etag|swift_link|q)=(0|7|07|\\+7|x=|;)?){0,4}",
        properties in btree_map("(swift:)?(expires|Expires|x-robots-tag|slo)", "[aé]{0,2}", 0..5),
    ) {
        let description = Description::from_flat(&media_type, properties.clone());
        let (mut partition, c) = TestPartition::with_container_at(level::FIRST, Versioning::Suspended);
        let flat = (media_type.clone(), properties.clone());
        partition.apply_ok(Commit { mime_type: media_type, properties, ..partition.build_commit(&c, "o", 1) });
        let old = partition.head_object(Which::Current);
        partition.upgrade();
        partition.apply_ok(DescribeObject {
            delete_at: Some(Some(NOW + 9)),
            ..update_metadata(Rules::S3, Which::Current)
        });
        for object in [old, partition.head_object(Which::Current)] {
            prop_assert_eq!(object.entry.media_type(), &description.media_type);
            prop_assert_eq!(&object.description, &description);
            prop_assert_eq!(&(object.entry.mime_type, object.properties), &flat);
        }
    }

    #[test]
    fn notes_and_headers_are_parsed_from_the_flat_form(
        media_type in "(a/b)?(; q=1)?",
        (bytes, link) in any::<(Option<u64>, bool)>(),
        etag in option::of("[0-9a-f-]{0,8}"),
        headers in btree_map(select(Header::ALL.to_vec()), "[aé]{0,2}", 0..7),
        properties in btree_map("expires|swift:slo", "a?", 0..2),
    ) {
        let notes = Notes { bytes, etag, link };
        let original = Description { media_type, notes, headers, properties, ..Default::default() };
        let parsed =
            Description::from_flat(&original.flat_media_type(), original.flat_properties());
        prop_assert_eq!(parsed, original);
    }
}

#[test]
fn metadata_limits_are_enforced() {
    type Fill = fn(&mut Description, usize);
    let checksum: Fill = |metadata, n| {
        let algorithm = ChecksumAlgorithm::Sha512;
        metadata.checksum = Some(Checksum { algorithm, composite: false, value: vec![0; n] });
    };
    let tag_key: Fill = |metadata, n| metadata.tags = [("é".repeat(n), String::new())].into();
    // Each case has the last size that is allowed, and the first that is not.
    let table: [(Fill, usize, usize); 10] = [
        (|metadata, n| metadata.media_type = "x".repeat(n), 512, 513),
        (|metadata, n| metadata.notes.etag = Some("x".repeat(n)), 500, 501),
        (checksum, 64, 65),
        (checksum, 1, 0),
        (tag_key, 128, 129),
        (tag_key, 1, 0),
        (|metadata, n| metadata.tags = [("k".into(), "é".repeat(n))].into(), 256, 257),
        (
            |metadata, n| metadata.tags = (0..n).map(|n| (n.to_string(), String::new())).collect(),
            10,
            11,
        ),
        (|metadata, n| metadata.properties = [("k".into(), "x".repeat(n))].into(), 65_535, 65_536),
        (
            |metadata, n| metadata.headers = [(Header::Expires, "x".repeat(n))].into(),
            65_523,
            65_524,
        ),
    ];
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    partition.store(Rules::S3, 1);
    for (fill, allowed, too_large) in table {
        for (size, rejection) in [(allowed, None), (too_large, Some(ErrorKind::Invalid))] {
            let mut new = Description::default();
            fill(&mut new, size);
            let store =
                StoreObject { description: new.clone(), ..partition.build_store(Rules::S3, 1) };
            assert_eq!(partition.dry_run_error(store), rejection, "{size}");
            let changes = DescriptionChanges {
                media_type: Some(new.media_type),
                notes: Some(new.notes),
                headers: Some(new.headers),
                tags: Some(new.tags),
                properties: Some(new.properties),
            };
            let change = DescribeObject { changes, ..update_metadata(Rules::S3, Which::Current) };
            assert_eq!(
                partition.dry_run_error(change),
                rejection.filter(|_| new.checksum.is_none())
            );
        }
    }
}
