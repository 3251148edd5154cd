//! XML, as the body of each operation. An accepted setting can be stored, loaded, applied and shown,
//! and the shown one comes back unchanged.

use crate::{NOW, accepted, known};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::{Container, ContainerId, DocumentKind, Tags, Versioning};
use s3::{
    object::{self, completion, deletion::Deletion},
    settings::{Document, Settings, creation::Creation, fixed, lock, versioning},
    website::Visit,
    xml::Element,
};

pub fn run(input: &[u8]) -> bool {
    let Some(root) = accepted(Element::parse(input)) else { return false };
    DocumentKind::ALL.into_iter().any(|kind| document(kind, input).is_some())
        || object_lock(&root).is_some()
        || accepted(versioning::from_xml(&root, &container())).is_some()
        || accepted(object::lock::retention_from_xml(&root, NOW)).is_some()
        || accepted(object::lock::hold_from_xml(&root)).is_some()
        || accepted(completion::listed(&root)).is_some()
        || accepted(Deletion::from_xml(&root)).is_some()
        || accepted(fixed::check_payer(&root)).is_some()
        || accepted(Creation::parse(&HeaderMap::new(), input, &known("main"), "here")).is_some()
}

fn document(kind: DocumentKind, input: &[u8]) -> Option<()> {
    let shown = put_and_get(kind, input)?;
    assert_eq!(put_and_get(kind, shown.as_bytes()), Some(shown));
    Some(())
}

fn put_and_get(kind: DocumentKind, body: &[u8]) -> Option<String> {
    let owner = known("main");
    let stored = accepted(Document::parse(kind, body, &owner).and_then(|it| it.stored(&owner)))??;
    let mut settings = Settings::default();
    assert!(settings.load(kind, Some(&stored)), "the stored form cannot be read");
    apply(&settings);
    Some(settings.show(kind, &owner).expect("the setting is there"))
}

fn object_lock(root: &Element) -> Option<()> {
    let setting = accepted(lock::from_xml(root))?;
    let shown = lock::to_xml(Some(setting)).and_then(|xml| Element::parse(xml.as_bytes()));
    assert_eq!(shown.and_then(|root| lock::from_xml(&root)), Ok(setting));
    Some(())
}

fn apply(settings: &Settings) {
    let key = "docs/é.html";
    if let Some(cors) = &settings.cors {
        let mut request = HeaderMap::new();
        request.insert("origin", known("https://a.test"));
        request.insert("access-control-request-headers", known("x-amz-acl"));
        cors.apply(&Method::GET, &request, &mut HeaderMap::new());
    }
    if let Some(lifecycle) = &settings.lifecycle {
        let expiration = lifecycle.expiration(key, 5, &Tags::new(), NOW * 1_000_000);
        assert!(expiration.is_none_or(|header| HeaderValue::try_from(header).is_ok()));
        lifecycle.abort(key, NOW * 1_000_000);
        lifecycle.prefix_of_revisions();
    }
    if let Some(website) = &settings.website {
        let visit = Visit { protocol: "http", host: "a.test", key, query: None };
        for error in [None, Some(StatusCode::NOT_FOUND)] {
            let redirect = website.redirect(&visit, error);
            assert!(redirect.is_none_or(|to| HeaderValue::try_from(to.location).is_ok()));
        }
    }
}

fn container() -> Container {
    let (account, name) = (known("main"), known("bucket"));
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
