//! Sessions last at least 15 minutes, so this test seals its own with the cluster's master key.

use super::TestGateway;
use crate::harness::{Scene, get};
use client::Client;
use model::{IdentityName, Session};
use s3::{signature::presign_session, sts::SessionKey};
use std::time::UNIX_EPOCH;
use transport::Secret;

#[test]
fn a_presigned_url_ends_with_its_session_and_with_a_restore() {
    let scene = Scene::new();
    let mut gateway = TestGateway::start(&scene, &[]);
    let origin = gateway.server.ready()["s3"].as_str().unwrap().to_owned();
    let keys = Secret::read(&scene.path("data/secret")).unwrap().keys();
    let name = IdentityName::of_user(&"front:tester".parse().unwrap());
    let (master, user) = scene.run(async {
        let client =
            Client::builder().seeds([gateway.admin.clone()]).connector(keys.secret.connector());
        let client = client.access_key(keys.daemon.clone()).build().unwrap();
        let master = client.access_keys().master_key(&keys.gateway.sealing_key()).await.unwrap();
        (master, client.iam().resolve(&name).await.unwrap().unwrap())
    });
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
    for (salt, expires, restores, expected) in [
        (1, now + 900, 0, "ListAllMyBucketsResult"),
        (2, now - 60, 0, "<Code>ExpiredToken<"),
        (3, now + 900, 1, "The session was revoked"),
    ] {
        let session = Session {
            principal: name.clone(),
            identity_id: user.identity.id,
            session_generation: user.identity.session_generation,
            cluster_generation: user.cluster_generation ^ restores,
            parent_key: None,
            parent_generation: 0,
            name: String::new(),
            subject: String::new(),
            issuer: None,
            claims: Default::default(),
            policy: None,
            issued: expires - 900,
            expires,
        };
        let key = SessionKey::new(master.reveal()).issue(&session, [salt; 18]).unwrap();
        let (pair, token) = ((&key.id, &key.secret), Some(key.token.as_str()));
        let url = presign_session((&origin, "/"), pair, token, now, 3600).unwrap();
        let (_, body) = get(origin.trim_start_matches("http://"), &url[origin.len()..]);
        assert!(body.contains(expected), "{body}");
    }
}
