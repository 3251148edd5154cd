//! An object looks the same through the adapter and through the S3 gateway, whichever wrote it.

use crate::server::{ACCOUNT, Server, large_data};
use cairn_client::Versioning;
use cairn_object_store::CairnStore;
use futures::TryStreamExt;
use object_store::{
    Attribute, Attributes, GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode,
    PutMultipartOptions, PutOptions, TagSet, UpdateVersion, path::Path,
};
use std::{collections::BTreeMap, process::Command};

const BUCKET: &str = "shared";

/// Sends a signed request with curl, and returns its output.
fn request(server: &Server, key: &str, arguments: &[&str]) -> String {
    let credentials = server.credentials();
    let (id, secret) = credentials.s3_key().unwrap();
    let output = Command::new("curl")
        .args(["--disable", "--silent", "--show-error", "--fail-with-body", "--noproxy", "*"])
        .args(["--max-time", "60", "--aws-sigv4", "aws:amz:us-east-1:s3"])
        .args(["--user", &format!("{id}:{}", secret.reveal())])
        .args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
        .args(arguments)
        .arg(format!("{}/{BUCKET}/{key}", server.s3_url))
        .output()
        .unwrap();
    assert!(output.status.success(), "{key}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn s3_attributes(headers: &BTreeMap<&str, &str>) -> Attributes {
    let attribute = |name: &str| match name {
        "cache-control" => Some(Attribute::CacheControl),
        "content-disposition" => Some(Attribute::ContentDisposition),
        "content-encoding" => Some(Attribute::ContentEncoding),
        "content-language" => Some(Attribute::ContentLanguage),
        "content-type" => Some(Attribute::ContentType),
        _ => Some(Attribute::Metadata(name.strip_prefix("x-amz-meta-")?.to_owned().into())),
    };
    headers.iter().filter_map(|(name, value)| Some((attribute(name)?, value.to_string()))).collect()
}

/// Compares a get, a head and a listing with S3's HEAD, and returns what they agree on.
async fn compare(server: &Server, store: &CairnStore, key: &str) -> (ObjectMeta, Attributes) {
    let response = request(server, key, &["--head"]);
    let headers: BTreeMap<_, _> =
        response.lines().filter_map(|line| line.split_once(": ")).collect();
    let path = Path::from(key);
    let got = store.get(&path).await.unwrap();
    let (meta, attributes) = (got.meta.clone(), got.attributes.clone());
    assert_eq!(meta.e_tag.as_deref(), Some(headers["etag"]), "{key}");
    assert_eq!(meta.version.as_deref(), headers.get("x-amz-version-id").copied(), "{key}");
    assert_eq!(meta.size.to_string(), headers["content-length"], "{key}");
    let date = chrono::DateTime::parse_from_rfc2822(headers["last-modified"]).unwrap();
    assert_eq!(meta.last_modified, date, "{key}");
    assert_eq!(attributes, s3_attributes(&headers), "{key}");

    assert_eq!(got.bytes().await.unwrap().len() as u64, meta.size, "{key}");
    assert_eq!(store.head(&path).await.unwrap(), meta);
    let listed: Vec<_> = store.list(None).try_collect().await.unwrap();
    assert!(listed.contains(&meta), "{meta:?} is not in {listed:?}");
    (meta, attributes)
}

#[tokio::test(flavor = "multi_thread")]
async fn s3_sees_what_the_adapter_writes() {
    for versioning in [Versioning::Suspended, Versioning::Unlimited] {
        let server = Server::start();
        let store = server.bucket_with(BUCKET, versioning).await;
        let attributes = Attributes::from_iter([
            (Attribute::CacheControl, "no-cache"),
            (Attribute::ContentDisposition, "inline"),
            (Attribute::ContentEncoding, "identity"),
            (Attribute::ContentLanguage, "fr"),
            (Attribute::ContentType, "text/csv; charset=utf-8"),
            (Attribute::Metadata("place".into()), "Paris"),
        ]);
        let mut tags = TagSet::default();
        tags.push("team", "a b+c");

        let options =
            PutOptions { attributes: attributes.clone(), tags: tags.clone(), ..Default::default() };
        let small = store.put_opts(&"small".into(), "a".into(), options.clone()).await.unwrap();
        let large = store.put_opts(&"large".into(), large_data().into(), options).await.unwrap();
        let options =
            PutMultipartOptions { attributes: attributes.clone(), tags, ..Default::default() };
        let mut upload = store.put_multipart_opts(&"parts".into(), options).await.unwrap();
        upload.put_part(large_data().into()).await.unwrap();
        upload.put_part("end".into()).await.unwrap();
        let parts = upload.complete().await.unwrap();

        for (key, put) in [("small", small), ("large", large), ("parts", parts)] {
            let (meta, stored) = compare(&server, &store, key).await;
            assert_eq!((&meta.e_tag, &meta.version), (&put.e_tag, &put.version), "{key}");
            assert_eq!(put.version.is_some(), versioning == Versioning::Unlimited);
            assert_eq!(stored, attributes);

            store.copy(&key.into(), &"copy".into()).await.unwrap();
            let (copy, stored) = compare(&server, &store, "copy").await;
            assert_eq!((copy.e_tag, &stored), (put.e_tag, &attributes));
            for key in [key, "copy"] {
                let tagging = request(&server, &format!("{key}?tagging="), &[]);
                assert!(tagging.contains("<Key>team</Key><Value>a b+c</Value>"), "{tagging}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_adapter_reads_and_updates_what_others_write() {
    let server = Server::start();
    let store = server.bucket_with(BUCKET, Versioning::Unlimited).await;
    let put = ["--request", "PUT", "--data-binary", "stones", "--header"];
    request(&server, "s3", &[&put[..], &["x-amz-meta-Place: Paris"]].concat());
    request(&server, "sealed", &[&put[..], &["x-amz-server-side-encryption: AES256"]].concat());

    // These have no MD5.
    let client = server.client();
    let (account, bucket) = (ACCOUNT.parse().unwrap(), BUCKET.parse().unwrap());
    for (key, data) in [("native", "stones"), ("appended", "sto"), ("empty", "")] {
        client.put_object(&account, &bucket, &key.parse().unwrap(), data).md5(false).await.unwrap();
    }
    client.append_object(&account, &bucket, &"appended".parse().unwrap(), "nes").await.unwrap();

    for key in ["s3", "sealed", "native", "appended", "empty"] {
        let (meta, _) = compare(&server, &store, key).await;
        let update = PutMode::Update(UpdateVersion { e_tag: meta.e_tag, version: None });
        store.put_opts(&meta.location, "new".into(), update.into()).await.unwrap();
        compare(&server, &store, key).await;

        let options = GetOptions::new().with_version(meta.version);
        let old = store.get_opts(&meta.location, options).await.unwrap().bytes().await.unwrap();
        assert_eq!(old, if key == "empty" { "" } else { "stones" });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_in_a_bucket_with_default_encryption_is_encrypted() {
    let server = Server::start();
    let store = server.bucket(BUCKET).await;
    store.put(&"before".into(), large_data().into()).await.unwrap();
    let rule = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
        <SSEAlgorithm>AES256</SSEAlgorithm>\
        </ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";
    request(&server, "?encryption=", &["--request", "PUT", "--data-binary", rule]);
    store.put(&"after".into(), large_data().into()).await.unwrap();
    let mut upload = store.put_multipart(&"parts".into()).await.unwrap();
    upload.put_part(large_data().into()).await.unwrap();
    upload.complete().await.unwrap();

    let copy = Path::from("copy");
    for key in ["after", "parts", "before"] {
        store.copy(&key.into(), &copy).await.unwrap();
        compare(&server, &store, "copy").await;
        let response = request(&server, "copy", &["--head"]);
        assert!(response.contains("x-amz-server-side-encryption: AES256"), "{key}: {response}");
        assert_eq!(
            store.get_range(&copy, 70_000..70_009).await.unwrap(),
            large_data()[70_000..70_009]
        );
    }
}
