use super::{assert_invalid, method, property, round_trip, round_trip_except};
use crate::{
    convert::{
        lookup_from, part_refs_from, retention_change_from, retention_change_to, which_from,
        which_to,
    },
    v1::{
        self,
        grant::Grantee,
        listed_object, listed_upload, precondition,
        small_content::{Packed, Place},
    },
};
use model::{
    DescriptionChanges, Extent, Listing, Lookup, MAX_GRANTS, MAX_WIDTH, Metachunk, Object,
    ObjectEntry, Part, PartsPage, Precondition, Removal, Rules, SmallPlace, UploadsPage, Version,
    Which,
};
use prost::bytes::Bytes;

fn notes() -> v1::Notes {
    v1::Notes { bytes: Some(101), etag: Some("etag".into()), link: true }
}

fn checksum() -> v1::Checksum {
    v1::Checksum { algorithm: 2, composite: true, value: vec![102; 4] }
}

fn one_property(key: &str, value: &str) -> Option<v1::Properties> {
    Some(v1::Properties { list: vec![property(key, value)] })
}

pub(super) fn description() -> v1::Description {
    v1::Description {
        media_type: "text/html".into(),
        notes: Some(notes()),
        checksum: Some(checksum()),
        headers: vec![property("content-encoding", "gzip")],
        tags: vec![property("team", "red")],
        properties: vec![property("author", "ann")],
    }
}

pub(super) fn lock() -> v1::Lock {
    let retention = v1::Retention { mode: v1::LockMode::Compliance.into(), until: 103 };
    v1::Lock { retention: Some(retention), hold: true }
}

pub(super) fn protection() -> v1::Protection {
    let grant = |grantee, permission| v1::Grant { grantee: Some(grantee), permission };
    let list = vec![
        grant(Grantee::Account("guest".into()), 1),
        grant(Grantee::Group(1), 2),
        grant(Grantee::Group(2), 3),
        grant(Grantee::Group(3), 4),
        grant(Grantee::Account("partner".into()), 5),
    ];
    v1::Protection {
        owner: Some("owner".into()),
        grants: Some(v1::Grants { list }),
        encryption: Some(v1::Encryption { by_customer: true, sealed_key: vec![104; 60] }),
    }
}

fn metachunk() -> v1::Metachunk {
    v1::Metachunk {
        length: 105,
        write: 106,
        volumes: vec![107, 0, 108],
        rewritten: vec![v1::metachunk::Rewritten { position: 2, write: 109 }],
        compression: Some(v1::Compression { stored: 104, index: vec![103] }),
    }
}

pub(super) fn extent() -> v1::Extent {
    v1::Extent {
        blob: vec![110; 16],
        origin: vec![111; 16],
        policy: "NARROW".into(),
        chunk_method: format!("zstd+{}", method(2, 1)),
        chunk_blocks: 112,
        metachunks: vec![metachunk()],
    }
}

pub(super) fn entry() -> v1::ObjectEntry {
    v1::ObjectEntry {
        name: "cat".into(),
        version: 113,
        latest: true,
        marker: true,
        content: vec![114; 16],
        size: 115,
        hash: Some(vec![116; 32]),
        md5: Some(vec![117; 16]),
        mime_type: "text/plain".into(),
        policy: "WIDE".into(),
        created: 118,
        modified: 119,
        drained: true,
        properties: one_property("colour", "black"),
        delete_at: Some(120),
        id: v1::IdKind::Null.into(),
        current_since: Some(121),
        current_until: Some(122),
        notes: Some(notes()),
        checksum: Some(checksum()),
        lock: Some(lock()),
        tags: one_property("kind", "pet"),
        owner: Some("acme".into()),
        parts: Some(v1::Assembly { upload: vec![123; 16], count: 124 }),
    }
}

fn object() -> v1::Object {
    v1::Object {
        entry: Some(v1::ObjectEntry { marker: false, ..entry() }),
        properties: vec![property("k", "v"), property("swift:content-encoding", "gzip")],
        extents: vec![extent()],
        chunk_method: Some(method(6, 3)),
        tags: vec![property("team", "red")],
        grants: protection().grants,
        encryption: protection().encryption,
        data_modified: None,
        has_mirror_hash: false,
        is_as_of: false,
    }
}

fn upload() -> v1::Upload {
    v1::Upload {
        id: vec![1; 16],
        object: "film".into(),
        created: 2,
        initiator: Some("acme:ann".into()),
        policy: "WIDE".into(),
        description: Some(description()),
        protection: Some(protection()),
        lock: Some(lock()),
        parts: 3,
        bytes: 4,
        completed: true,
    }
}

fn part() -> v1::Part {
    v1::Part {
        number: 5,
        blob: vec![6; 16],
        time: 7,
        size: 8,
        hash: vec![9; 32],
        md5: vec![10; 16],
        checksum: Some(checksum()),
        salt: Some(vec![11; 12]),
    }
}

#[test]
fn objects_and_delete_markers_round_trip() {
    round_trip_except::<Object, _>(object(), &["marker"]);
    round_trip::<Object, _>(v1::Object { entry: Some(entry()), extents: Vec::new(), ..object() });
}

#[test]
fn listings_of_objects_round_trip() {
    let items = [listed_object::Item::Entry(entry()), listed_object::Item::Prefix("prefix".into())];
    round_trip::<Listing<ObjectEntry>, _>(v1::ListObjectsResponse {
        items: items.map(|item| v1::ListedObject { item: Some(item), ..Default::default() }).into(),
        next_marker: Some("next".into()),
        next_version: Some(1),
        irreversible_changes: Vec::new(),
    });
}

#[test]
fn changes_of_metadata_round_trip() {
    round_trip::<DescriptionChanges, _>(v1::DescriptionChanges {
        media_type: Some("text/html".into()),
        notes: Some(notes()),
        headers: one_property("content-encoding", "gzip"),
        tags: one_property("team", "red"),
        properties: one_property("author", "ann"),
    });
    for to in [lock().retention, None] {
        let change = Some(v1::RetentionChange { to });
        assert_eq!(retention_change_to(retention_change_from(change).unwrap()), change);
    }
}

#[test]
fn uploads_and_parts_round_trip() {
    round_trip::<PartsPage, _>(v1::ListPartsResponse {
        upload: Some(upload()),
        parts: vec![part()],
        truncated: true,
    });
    let items =
        [listed_upload::Item::Entry(upload()), listed_upload::Item::Prefix("prefix".into())];
    round_trip::<UploadsPage, _>(v1::ListUploadsResponse {
        items: items.map(|item| v1::ListedUpload { item: Some(item) }).into(),
        next_marker: Some("next".into()),
        next_upload: Some(vec![12; 16]),
    });
    let part = Part::try_from(part()).unwrap();
    assert_eq!(part_refs_from(vec![(&part).into()]), Ok(vec![(part.number, part.blob)]));
}

#[test]
fn removals_and_preconditions_round_trip() {
    use precondition::Condition;
    let revision =
        |version| Some(v1::Revision { version, id: v1::IdKind::Number.into(), marker: true });
    round_trip::<Removal, _>(v1::Removal {
        found: true,
        removed: revision(1),
        marker: revision(2),
        current: revision(3),
    });
    for condition in
        [Condition::Absent(true), Condition::Version(1), Condition::Etag("etag".into())]
    {
        round_trip::<Precondition, _>(v1::Precondition { condition: Some(condition) });
    }
}

#[test]
fn selectors_round_trip() {
    for which in [Which::Current, Which::Null, Which::Number(Version(1))] {
        assert_eq!(which_from(which_to(which)), Ok(which));
    }
    let request = v1::LocateRequest {
        version: Some(1),
        rules: v1::Rules::Swift.into(),
        markers: true,
        ..Default::default()
    };
    let lookup =
        Lookup { which: Which::Number(Version(1)), rules: Some(Rules::Swift), markers: true };
    assert_eq!(lookup_from(&request), Ok(lookup));
}

#[test]
fn small_objects_round_trip() {
    round_trip::<Bytes, _>(v1::SmallBytes { bytes: "data".into() });
    round_trip::<SmallPlace, _>(Place::Waiting(1));
    round_trip::<SmallPlace, _>(Place::Packed(Packed { pack: vec![2; 16], offset: 3 }));
}

#[test]
fn objects_and_parts_are_validated() {
    let metachunks = vec![v1::Metachunk::default(); 65_537];
    assert_invalid(
        Extent::try_from(v1::Extent { metachunks, ..extent() }),
        "an extent has 65537 metachunks; at most 65536 fit in a message",
    );
    let volumes = vec![1; MAX_WIDTH + 1];
    assert!(Metachunk::try_from(v1::Metachunk { volumes, ..metachunk() }).is_err());
    let grant = v1::Grant { grantee: Some(Grantee::Group(1)), permission: 1 };
    let grants = Some(v1::Grants { list: vec![grant; MAX_GRANTS + 1] });
    assert!(Object::try_from(v1::Object { grants, ..object() }).is_err());
    assert!(Part::try_from(v1::Part { number: 0, ..part() }).is_err());
    assert_invalid(
        Part::try_from(v1::Part { md5: vec![1], ..part() }),
        "an MD5 must have 16 bytes",
    );
    assert_invalid(
        Part::try_from(v1::Part { salt: Some(vec![1]), ..part() }),
        "a part's salt must have 12 bytes",
    );
}
