//! The replica API, called as a mirror or an import calls it.

use super::Site;
use crate::harness::{Scene, names};
use ::replication::{
    ByteStream, Change, Cipher, Current, Data, Encoding, Entry, EntryKind, ErrorKind, Open,
    PartInfo, Session, TransferKey, digest,
};
use bytes::Bytes;
use client::{KeyId, WrappingKey};
use futures::{StreamExt, stream};
use http::Method;
use model::{
    ContainerLock, Foreign, Hash, KeyHolder, LockMode, Object, Peer, Protection, Retention,
    Version, VersionDetails, Versioning,
};
use provider::api::ApiRequest;

/// More than two segments of the cipher, and more than is stored inline.
const LARGE: usize = 150_000;

fn open(site: &Site, bucket: &str, source: &str) -> Result<Session, ErrorKind> {
    let (source, lock) = (Peer::named(source.as_bytes()), Some(ContainerLock::default()));
    let open = Open { source, discard: false, versioning: Versioning::Unlimited, lock };
    site.scene.run(Session::open(site.s3(), bucket, open)).map_err(|error| error.kind)
}

fn accept(site: &Site, bucket: &str) -> Session {
    site.run(&format!("replication accept {bucket} --user default:mirror")).ok();
    open(site, bucket, "source").unwrap()
}

fn entry(name: &str, version: u64, size: usize) -> Entry {
    let entry = Entry::new(name.parse().unwrap(), Version(version), EntryKind::Whole, version);
    Entry { size: size as u64, current: Some(Current::default()), ..entry }
}

fn data(size: usize) -> Vec<u8> {
    (0..size).map(|index| (index % 251) as u8).collect()
}

/// A stream whose first piece ends within the header of encrypted data.
fn pieces(bytes: &[u8]) -> ByteStream {
    let (first, rest) = bytes.split_at(bytes.len().min(7));
    stream::iter([first, rest].map(|piece| Ok(Bytes::copy_from_slice(piece)))).boxed()
}

fn inline(entry: Entry) -> (Change, Data) {
    let bytes = Bytes::from(data(entry.size as usize));
    (Change::write(entry), Data::Inline(Encoding::Import, bytes.into()))
}

fn removal(name: &str, version: u64) -> (Change, Data) {
    (Change::remove(name.parse().unwrap(), vec![Version(version)]), Data::None)
}

/// Returns the kind of each change's error.
fn sync(site: &Site, session: &Session, changes: Vec<(Change, Data)>) -> Vec<Option<ErrorKind>> {
    let results = site.scene.run(session.sync(changes)).unwrap();
    results.into_iter().map(|result| result.err().map(|error| error.kind)).collect()
}

/// The details and the stored bytes of an object with one version.
fn stored(site: &Site, bucket: &str, name: &str) -> (VersionDetails, Bytes) {
    let (account, container, object) = names(bucket, name);
    let Object { entry, description, encryption, .. } =
        site.scene.run(site.client.show_object(&account, &container, &object)).unwrap();
    let download =
        site.scene.run(site.client.get_object(&account, &container, &object).cipher_text());
    let bytes = site.scene.run(download.unwrap().bytes()).unwrap();
    let (protection, foreign) =
        (Protection { encryption, ..Protection::default() }, Foreign::default());
    let stored_size = bytes.len() as u64;
    (
        VersionDetails {
            entry,
            null: false,
            stored_size,
            description,
            protection,
            foreign,
            timeline: Default::default(),
            data: None,
        },
        bytes,
    )
}

fn get_by_s3(site: &Site, bucket: &str, name: &str) -> Bytes {
    let response = site.scene.run(site.s3().send(ApiRequest::object(Method::GET, bucket, name)));
    site.scene.run(response.unwrap().collect(1 << 20)).unwrap()
}

#[test]
fn only_the_last_session_of_the_accepted_user_and_source_is_served() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    site.run("user create default:other --role admin").ok();
    site.run("replication accept theirs --user default:other").ok();
    assert_eq!(open(&site, "theirs", "source").err(), Some(ErrorKind::Denied));

    assert_eq!(scene.run(Session::probe(site.s3(), "theirs")).unwrap_err().kind, ErrorKind::Denied);

    let first = accept(&site, "photos");
    let second = open(&site, "photos", "source").unwrap();
    assert_eq!(open(&site, "photos", "another").err(), Some(ErrorKind::OtherSource));
    let write = |session: &Session| {
        scene.run(session.sync(vec![inline(entry("a", 10, 1))])).unwrap_err().kind
    };
    assert_eq!(write(&first), ErrorKind::StaleSession);
    assert_eq!(scene.run(first.list(None, 9)).unwrap_err().kind, ErrorKind::StaleSession);

    scene.run(Session::probe(site.s3(), "photos")).unwrap();
    scene.run(second.progress(Some(5), 6)).unwrap();
    let third = open(&site, "photos", "source").unwrap();
    assert_eq!((third.complete_up_to(), third.checkpoints().received), (Some(5), 6));
    for body in [&b""[..], b"<Delete/>", b"CRP\x01\xff\xff\xff\xff", b"CRP\x01\0\0\0\x09short"] {
        let request = ApiRequest::object(Method::POST, "photos", "").query("cairn-replica", "");
        assert_eq!(scene.run(site.s3().send(request.bytes(body))).err().unwrap().status, 400);
    }
    site.run("replication promote photos").ok();
    assert_eq!(write(&third), ErrorKind::NotReplica);
    assert_eq!(site.get("photos", "a"), None);
}

#[test]
fn a_failed_change_stores_nothing_and_spares_other_names() {
    use ErrorKind::*;
    let scene = Scene::new();
    let site = Site::single(&scene);
    let session = accept(&site, "photos");
    let mut locked = entry("locked", 10, 2);
    locked.lock.retention = Some(Retention { mode: LockMode::Compliance, until: 4_000_000_000 });
    let wrong_md5 = |size| Entry { md5: Some([0; 16]), ..entry("a", 20, size) };
    let policy = r#"{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:ReplicateObject",
        "Resource": "arn:aws:s3:::photos/denied"}]}"#;
    let request =
        ApiRequest::object(Method::PUT, "photos", "").query("policy", "").document(policy);
    assert!(scene.run(site.s3().send(request)).is_ok());
    let (changes, expected): (Vec<_>, Vec<_>) = [
        (inline(entry("a", 10, 1)), None),
        (inline(locked), None),
        (inline(wrong_md5(3)), Some(Corrupt)),
        (removal("a", 10), Some(Corrupt)),
        (removal("locked", 10), Some(Locked)),
        (inline(Entry { current: None, ..entry("locked", 20, 0) }), None),
        ((Change::write(entry("no data", 10, 1)), Data::None), Some(Rejected)),
        (inline(entry("denied", 10, 1)), Some(Rejected)),
    ]
    .into_iter()
    .unzip();
    assert_eq!(sync(&site, &session, changes), expected);

    let put = |entry, encoding, size| {
        scene
            .run(session.put(Change::write(entry), encoding, pieces(&data(size))))
            .unwrap_err()
            .kind
    };
    assert_eq!(put(wrong_md5(LARGE), Encoding::Import, LARGE), Corrupt);
    let wrong_hash = Entry { hash: Some(Hash([1; 32])), ..entry("a", 20, LARGE) };
    assert_eq!(put(wrong_hash, Encoding::Stored(None), LARGE), Corrupt);
    assert_eq!(put(entry("a", 20, LARGE), Encoding::Import, LARGE - 1), Source);
    site.run("container set photos --quota 100").ok();
    assert_eq!(put(entry("a", 20, 8 << 20), Encoding::Import, 8 << 20), Full);
    assert_eq!(
        (site.get("photos", "a"), site.get("photos", "locked")),
        (Some(data(1)), Some(data(2)))
    );
}

#[test]
fn pages_and_digests_cover_the_same_entries() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    let session = accept(&site, "photos");
    let marker = |name: &str, version| {
        Entry::new(name.parse().unwrap(), Version(version), EntryKind::Marker, 1)
    };
    // More than one request writes, and than one read of the metadata returns.
    let all: Vec<_> = (0..334)
        .flat_map(|name| [30, 20, 10].map(|version| marker(&format!("{name:03}"), version)))
        .collect();
    let changes = all.iter().map(|entry| (Change::write(entry.clone()), Data::None)).collect();
    assert_eq!(sync(&site, &session, changes), [None; 1002]);

    let page = scene.run(session.list(Some(all[0].position()), 4)).unwrap();
    assert_eq!((&page.entries[..], page.truncated), (&all[1..5], true));
    let mut wanted: Vec<_> =
        all.rchunks(3).map(|versions| (versions[0].name.clone(), None)).collect();
    wanted.extend([("missing".parse().unwrap(), None), (all[0].name.clone(), Some(Version(20)))]);
    let pages = scene.run(session.versions(wanted, 2)).unwrap();
    let expected = all
        .rchunks(3)
        .map(|versions| (&versions[..2], true))
        .chain([(&all[..0], false), (&all[2..3], false)]);
    assert!(pages.iter().map(|page| (&page.entries[..], page.truncated)).eq(expected));

    let range = |after: Option<usize>, through: Option<usize>, skip: &str| {
        let [after, through] = [after, through].map(|at| at.map(|at| all[at].position()));
        scene.run(session.digest(after, through, vec![skip.parse().unwrap()])).unwrap().unwrap()
    };
    assert_eq!(range(None, None, "missing"), digest(&all));
    assert_eq!(range(None, None, "333"), digest(&all[..999]));
    assert_eq!(range(Some(1), Some(6), "001"), digest([&all[2], &all[6]]));
}

#[test]
fn ciphertext_is_kept_and_its_key_is_sealed_again() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    let session = accept(&site, "photos");
    let formats = [("gcm", KeyId::Account(7)), ("legacy", KeyId::Legacy(KeyHolder::Cluster))];
    for ((format, id), size) in
        formats.into_iter().flat_map(|format| [0, 9, LARGE].map(|size| (format, size)))
    {
        let (name, other_site) = (format!("{format}-{size}"), WrappingKey::new(id, [7; 32]));
        let (account, container, object) = names("source", &name);
        let put = site.client.put_object(&account, &container, &object, data(size));
        scene.run(put.autocreate(true).encrypt_with(other_site.clone())).unwrap();
        let (details, bytes) = stored(&site, "source", &name);
        let key =
            *other_site.open(details.protection.encryption.as_ref().unwrap()).unwrap().reveal();
        let entry = Entry::from(&details);
        let send = |bytes: &[u8]| {
            let encoding = Encoding::Stored(Some(TransferKey::Managed { key, is_kms: false }));
            scene.run(session.put(Change::write(entry.clone()), encoding, pieces(bytes)))
        };
        if let Some((last, rest)) = bytes.split_last() {
            assert_eq!(send(&[rest, &[last ^ 1]].concat()).unwrap_err().kind, ErrorKind::Corrupt);
        }
        send(&bytes).unwrap();

        assert_eq!(get_by_s3(&site, "photos", &name), data(size), "{name}");
        let (copy, copied) = stored(&site, "photos", &name);
        assert!(entry.matches(&Entry::from(&copy)), "{entry:?} and {copy:?}");
        let header = if format == "gcm" && size > 0 {
            copy.protection.encryption.unwrap().key.0
        } else {
            Vec::new()
        };
        assert_eq!(copied, [&header[..], &bytes[header.len()..]].concat(), "{name}");
    }
}

#[test]
fn an_import_is_encrypted_and_continues_with_its_stored_parts() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    let session = accept(&site, "photos");
    let encrypted = |name, size| Entry { cipher: Some(Cipher::MANAGED), ..entry(name, 10, size) };
    assert_eq!(sync(&site, &session, vec![inline(encrypted("small", 9))]), [None]);
    for (name, size) in [("empty", 0), ("large", LARGE)] {
        scene
            .run(session.put(
                Change::write(encrypted(name, size)),
                Encoding::Import,
                pieces(&data(size)),
            ))
            .unwrap();
    }

    let (bytes, mut entry) =
        (data(LARGE), Entry { kind: EntryKind::Parts(2), ..encrypted("parts", LARGE) });
    entry.description.notes.etag = Some("0123-2".into());
    let begin = |session: &Session, entry: &Entry| {
        scene.run(session.upload(entry, Encoding::Import, false)).unwrap()
    };
    let send = |session: &Session, entry: &Entry, number, bytes: &[u8]| {
        let part = PartInfo { number, size: bytes.len() as u64, ..PartInfo::default() };
        scene.run(session.put_part(entry, &begin(session, entry), part, pieces(bytes))).unwrap()
    };
    send(
        &session,
        &Entry { foreign_etag: Some("earlier data".into()), ..entry.clone() },
        2,
        b"stale",
    );
    let md5 = send(&session, &entry, 1, &bytes[..70_000]);

    let session = open(&site, "photos", "source").unwrap();
    let upload = begin(&session, &entry);
    let parts: Vec<_> =
        upload.parts.iter().map(|part| (part.number, part.size, part.md5)).collect();
    assert_eq!(parts, [(1, 70_000, Some(md5))]);
    let complete =
        || sync(&site, &session, vec![(Change::write(entry.clone()), Data::Parts(upload.id))]);
    assert_eq!(complete(), [Some(ErrorKind::Rejected)]);
    send(&session, &entry, 7, &bytes[70_000..]);
    assert_eq!(complete(), [None]);
    assert_eq!(stored(&site, "photos", "parts").0.description, entry.description);
    for (name, size) in [("small", 9), ("empty", 0), ("large", LARGE), ("parts", LARGE)] {
        assert_eq!(Entry::from(&stored(&site, "photos", name).0).cipher, Some(Cipher::MANAGED));
        assert_eq!(get_by_s3(&site, "photos", name), data(size), "{name}");
    }

    send(&session, &entry, 1, b"abandoned");
    scene.run(session.abort_uploads()).unwrap();
    assert_eq!(begin(&session, &entry).parts, []);
}
