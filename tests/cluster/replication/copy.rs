//! Copy mode, and what S3 shows of rules, replicas and aliases.

use super::Site;
use crate::harness::{CHUNKED_BYTES, Scene, seeded_bytes};
use model::{Peer, SmallBytes, Version, Versioning};
use provider::api::{ApiRequest, ApiResponse, ApiResult, ListEntry, ListQuery};
use replication::{Change, Current, Data, Encoding, Entry, EntryKind, Open, Session};

const STATUS: &str = "x-amz-replication-status";
const VERSION: &str = "x-amz-version-id";

/// Parses a line like `GET /bucket/key?name=value`.
fn request(line: &str) -> ApiRequest {
    let (method, target) = line.split_once(' ').unwrap();
    let mut parts = target.split('?');
    let request = ApiRequest::new(method.parse().unwrap(), parts.next().unwrap());
    let pairs = parts.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.fold(request, |request, (name, value)| request.query(name, value))
}

fn send(site: &Site, request: ApiRequest) -> ApiResult<ApiResponse> {
    site.scene.run(site.s3().send(request))
}

fn text(site: &Site, request: ApiRequest) -> String {
    let body = site.scene.run(send(site, request).unwrap().collect(1 << 20)).unwrap();
    String::from_utf8(body.into()).unwrap()
}

/// A header of a response, or of an error.
fn header(site: &Site, line: &str, name: &str) -> String {
    let headers = send(site, request(line)).map_or_else(|error| *error.headers, |ok| ok.headers);
    headers.get(name).map_or("", |value| value.to_str().unwrap()).to_owned()
}

/// All versions and delete markers, read one to a page.
fn versions(site: &Site, bucket: &str) -> Vec<ListEntry> {
    let mut query = ListQuery { versions: true, limit: Some(1), ..ListQuery::default() };
    let mut all = Vec::new();
    loop {
        let page = site.scene.run(site.s3().list(bucket, &query)).unwrap();
        all.extend(page.entries);
        query.marker = page.next;
        if query.marker.is_none() {
            return all;
        }
    }
}

fn create_versioned(site: &Site, bucket: &str) {
    let enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    text(site, request(&format!("PUT /{bucket}")));
    text(site, request(&format!("PUT /{bucket}?versioning")).document(enabled));
}

fn put_rule(bucket: &str, remote: &str, target: &str, prefix: &str) -> ApiRequest {
    let rule = s3::replication::rule(remote, target, &[prefix.to_owned()], true).unwrap();
    request(&format!("PUT /{bucket}?replication")).document(rule.document)
}

#[test]
fn a_copy_gets_each_version_once_and_is_repaired() {
    let scene = Scene::new();
    let site = &Site::single(&scene);
    create_versioned(site, "source");
    create_versioned(site, "target");
    let large = seeded_bytes(1, CHUNKED_BYTES);
    site.put("source", "in/a", b"1");
    text(site, request("DELETE /source/in/a"));
    site.put("source", "in/a", b"22");
    site.put("source", "in/b", &large);
    site.put("source", "out", b"");
    text(site, put_rule("source", "copy", "target", "in/"));
    assert!(text(site, request("GET /source?replication")).contains("<Prefix>in/</Prefix>"));
    site.wait_until_complete("source");
    assert!(site.get("target", "in/b").unwrap() == large);

    site.put("source", "in/a", b"333");
    site.put("source", "in/a", b"4444");
    let tags = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>";
    text(site, request("PUT /source/in/b?tagging").document(tags));
    site.wait_until_complete("source");
    let sizes = Vec::from_iter(versions(site, "target").iter().map(|entry| entry.size));
    assert_eq!(sizes, [4, 3, 2, 0, 1, large.len() as u64]);
    assert_eq!(header(site, "HEAD /target/in/b", "x-amz-tagging-count"), "1");
    assert_eq!(header(site, "HEAD /source/in/b", STATUS), "COMPLETED");
    assert_eq!(header(site, "HEAD /source/out", STATUS), "");

    site.put("target", "in/a", b"4445");
    site.put("target", "in/extra", b"");
    let report = site.run("replication verify source --json").stdout;
    let report: serde_json::Value = serde_json::from_slice(&report).unwrap();
    assert!(report["names"] == serde_json::json!(["in/a"]) && report["extra"] == 1, "{report}");
    site.wait_until_complete("source");
    assert_eq!(site.get("target", "in/a").unwrap(), b"4444");
    assert!(site.get("target", "in/extra").is_some());

    for (remote, target, prefix, status, words) in [
        ("copy", "source", "", 400, "could loop"),
        ("copy", "missing", "", 400, "NoSuchBucket"),
        ("unknown", "source", "", 400, "unknown"),
        ("mirror", "source", "", 400, "accept"),
        ("mirror", "source", "in/", 501, "prefix"),
    ] {
        let error = send(site, put_rule("target", remote, target, prefix)).unwrap_err();
        assert!(error.status == status && error.message.contains(words), "{error}");
    }
    text(site, request("DELETE /source?replication"));
    assert!(send(site, request("GET /source?replication")).unwrap_err().is_not_found());
}

#[test]
fn a_rolled_back_source_pauses_if_the_target_hides_its_versioning() {
    let scene = Scene::new();
    let (mut a, b) = Site::pair(&scene);
    create_versioned(&a, "photos");
    text(&b, request("PUT /photos"));
    let policy = r#"{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*",
        "Action": "s3:GetBucketVersioning", "Resource": "arn:aws:s3:::photos"}]}"#;
    text(&b, request("PUT /photos?policy").document(policy));
    assert_eq!(send(&b, request("GET /photos?versioning")).unwrap_err().code, "AccessDenied");
    a.put("photos", "name", b"old");
    a.run("replication start photos --to copy/photos").ok();
    a.wait_until_idle();

    a.take_image();
    a.put("photos", "name", b"newer");
    a.wait_until_idle();
    a.roll_back();
    assert_eq!(a.run("replication verify photos").code, Some(1));
    a.wait_for_status("photos", |status| status["paused"] == "diverged");
    assert_eq!(b.get("photos", "name").unwrap(), b"newer");
}

#[test]
fn s3_shows_and_accepts_only_the_alias_of_an_imported_version() {
    let scene = Scene::new();
    let site = &Site::single(&scene);
    site.run("replication accept old --user default:mirror").ok();
    let (source, versioning) = (Peer::named(b"old"), Versioning::Unlimited);
    let open = Open { source, discard: false, versioning, lock: None };
    let session = scene.run(Session::open(site.s3(), "old", open)).unwrap();
    // The oldest version's alias spells the newest one's number.
    let ids = ["0000000004.00000", "a+b/c", "kept", "marker"];
    for (seconds, id) in (1_u64..).zip(ids) {
        let version = Version(seconds * 1_000_000);
        let (kind, size, data) = match id {
            "marker" => (EntryKind::Marker, 0, Data::None),
            _ => {
                (EntryKind::Whole, id.len(), Data::Inline(Encoding::Import, SmallBytes(id.into())))
            }
        };
        let entry = Entry {
            size: size as u64,
            current: Some(Current::default()),
            foreign_id: Some(id.to_owned()),
            ..Entry::new("k".parse().unwrap(), version, kind, version.0)
        };
        scene.run(session.sync(vec![(Change::write(entry), data)])).unwrap().remove(0).unwrap();
    }
    let listed = || {
        Vec::from_iter(versions(site, "old").into_iter().rev().filter_map(|entry| entry.version_id))
    };
    let code = |request| send(site, request).unwrap_err().code;
    assert_eq!(listed(), ids);
    for id in &ids[..3] {
        let line = format!("GET /old/k?versionId={id}");
        assert_eq!([text(site, request(&line)), header(site, &line, VERSION)], [*id; 2]);
        assert_eq!(header(site, &line, STATUS), "REPLICA");
    }
    assert_eq!(header(site, "HEAD /old/k", VERSION), "marker");
    for line in ["PUT /old/k", "DELETE /old/k", "POST /old/k?uploads", "DELETE /old"] {
        assert_eq!(code(request(line)), "InvalidBucketState", "{line}");
    }

    site.run("replication promote old").ok();
    let policy = r#"{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*",
        "Action": ["s3:GetObjectVersion", "s3:DeleteObjectVersion"], "Resource": "arn:aws:s3:::old/*",
        "Condition": {"StringEquals": {"s3:VersionId": "kept"}}}]}"#;
    text(site, request("PUT /old?policy").document(policy));
    let copy = |id: &str| {
        request("PUT /old/k").header("x-amz-copy-source", &format!("old/k?versionId={id}"))
    };
    for (id, expected) in
        [("kept", "AccessDenied"), ("0000000003.00000", "NoSuchVersion"), ("x", "NoSuchVersion")]
    {
        assert_eq!(code(request(&format!("GET /old/k?versionId={id}"))), expected);
        assert_eq!(code(copy(id)), expected);
    }
    assert_eq!(code(put_rule("old", "copy", "other", "")), "AccessDenied");
    let copied = send(site, copy("a%2Bb/c")).unwrap();
    assert_eq!(copied.header("x-amz-copy-source-version-id"), Some("a+b/c"));
    let items = ["marker", "kept", "0000000003.00000", "x", copied.header(VERSION).unwrap()]
        .map(|id| format!("<Object><Key>k</Key><VersionId>{id}</VersionId></Object>"));
    let delete =
        request("POST /old?delete").document(format!("<Delete>{}</Delete>", items.concat()));
    assert!(text(site, delete).contains("<DeleteMarkerVersionId>marker<"));
    assert_eq!(header(site, "DELETE /old/k?versionId=a+b/c", VERSION), "a+b/c");
    assert_eq!(listed(), [ids[0], "kept"]);
    assert_eq!(header(site, "HEAD /old/k", VERSION), "kept");
}
