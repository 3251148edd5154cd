//! Fuzzes the XML body of each operation. An accepted bucket configuration must be stored, loaded, applied and rendered
//! without error, and the rendered XML must survive another round trip unchanged.

use crate::{NOW, accepted, constant};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::{Container, ContainerId, DocumentKind, Tags, Versioning};
use s3::{
    object::{self, completion, deletion::DeleteObjectsBody},
    settings::{
        BucketSettings, S3BucketConfig, creation::CreateBucketParams, lock, unsupported, versioning,
    },
    website::WebsiteRequest,
    xml::XmlElement,
};

pub fn run(input: &[u8]) -> bool {
    let Some(root) = accepted(XmlElement::parse(input)) else { return false };
    DocumentKind::ALL.into_iter().any(|kind| check_bucket_configuration(kind, input).is_some())
        || object_lock(&root).is_some()
        || accepted(versioning::from_xml(&root, &container())).is_some()
        || accepted(object::lock::retention_from_xml(&root, NOW)).is_some()
        || accepted(object::lock::hold_from_xml(&root)).is_some()
        || accepted(completion::parse_parts(&root)).is_some()
        || accepted(DeleteObjectsBody::from_xml(&root)).is_some()
        || accepted(unsupported::check_payer(&root)).is_some()
        || accepted(CreateBucketParams::parse(
            &HeaderMap::new(),
            input,
            &constant("main"),
            Some("here"),
        ))
        .is_some()
}

fn check_bucket_configuration(kind: DocumentKind, input: &[u8]) -> Option<()> {
    let rendered = put_and_get(kind, input)?;
    assert_eq!(put_and_get(kind, rendered.as_bytes()), Some(rendered));
    Some(())
}

fn put_and_get(kind: DocumentKind, body: &[u8]) -> Option<String> {
    let owner = constant("main");
    let stored = accepted(
        S3BucketConfig::parse(kind, body, &owner).and_then(|parsed| parsed.to_stored_form(&owner)),
    )??;
    let mut settings = BucketSettings::default();
    assert!(settings.load(kind, Some(&stored)), "the stored form cannot be read");
    apply(&settings);
    Some(settings.render(kind, &owner).expect("the configuration was loaded"))
}

fn object_lock(root: &XmlElement) -> Option<()> {
    let setting = accepted(lock::from_xml(root))?;
    let rendered = lock::to_xml(Some(setting)).and_then(|xml| XmlElement::parse(xml.as_bytes()));
    assert_eq!(rendered.and_then(|root| lock::from_xml(&root)), Ok(setting));
    Some(())
}

fn apply(settings: &BucketSettings) {
    let key = "docs/é.html";
    if let Some(cors) = &settings.cors {
        let mut request = HeaderMap::new();
        request.insert("origin", constant("https://a.test"));
        request.insert("access-control-request-headers", constant("x-amz-acl"));
        cors.apply(&Method::GET, &request, &mut HeaderMap::new());
    }
    if let Some(lifecycle) = &settings.lifecycle {
        let expiration = lifecycle.expiration(key, 5, &Tags::new(), NOW * 1_000_000);
        assert!(expiration.is_none_or(|header| HeaderValue::try_from(header).is_ok()));
        lifecycle.abort_headers(key, NOW * 1_000_000);
        lifecycle.prefix_of_versions();
    }
    if let Some(website) = &settings.website {
        let visit = WebsiteRequest { protocol: "http", host: "a.test", key, query: None };
        for error in [None, Some(StatusCode::NOT_FOUND)] {
            let redirect = website.redirect(&visit, error);
            assert!(redirect.is_none_or(|to| HeaderValue::try_from(to.location).is_ok()));
        }
    }
}

fn container() -> Container {
    let (account, name) = (constant("main"), constant("bucket"));
    Container {
        id: ContainerId::of(&account, &name),
        account,
        name,
        incarnation: 0,
        created: 0,
        modified: 0,
        policy: None,
        versioning: Versioning::Paused,
        lock: None,
        quota: None,
        objects: 0,
        bytes: 0,
        live_objects: 0,
        live_bytes: 0,
        uploading: 0,
        documents: Default::default(),
        frozen: Default::default(),
        snapshot_of: None,
        properties: Default::default(),
    }
}
