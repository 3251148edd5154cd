//! Bucket policies and identity policies in native calls.

use super::assert_denied;
use crate::{
    cluster::{
        StoreFixture, account, container, object, read, secret, stones, test_data, tomorrow,
    },
    uploads::UploadFixture,
};
use cairn_client::{Client, DescriptionChanges, ErrorKind, Versioning, admin::Role};
use model::{DocumentKind, Identity, IdentityKind, IdentityName, Protocol, Session};
use proto::v1::{
    self, metadata_client::MetadataClient, uploads_client::UploadsClient, users_client::UsersClient,
};
use serde_json::{Value, json};
use std::time::Duration;
use transport::{Bearer, Claims, Delegation};

/// A statement about `stones` and those of its objects that match `keys`.
pub fn statement(effect: &str, action: &str, keys: &str) -> Value {
    json!({"Effect": effect, "Action": action, "Resource": ["arn:aws:s3:::stones", format!("arn:aws:s3:::stones/{keys}")]})
}

fn deny_if(action: &str, condition: Value) -> Value {
    let mut statement = statement("Deny", action, "*");
    statement["Condition"] = condition;
    statement
}

fn policy(statements: &[Value]) -> String {
    json!({"Version": "2012-10-17", "Statement": statements}).to_string()
}

fn user_u() -> IdentityName {
    IdentityName::of_user(&"acme:u".parse().unwrap())
}

/// Replaces the policy of the user `acme:u`.
pub async fn set_policy(cluster: &StoreFixture, statements: &[Value]) {
    let set =
        |user: &mut Identity| user.inline_policies = [("p".into(), policy(statements))].into();
    cluster.client.iam().update(&user_u(), &set).await.unwrap();
}

async fn configure(cluster: &StoreFixture, kind: DocumentKind, value: Value) {
    let bucket = stones(&cluster.client).show_container().await.unwrap();
    cluster.client.put_document(&bucket, kind, Some(format!("\x01{value}").into())).await.unwrap();
}

/// A cluster with the objects `open` and `secret` in `stones`, and a client of `acme:u`.
async fn start(role: Role) -> (StoreFixture, Client) {
    let cluster = StoreFixture::start().await;
    stones(&cluster.client).create_container().versioning(Versioning::Unlimited).await.unwrap();
    for name in ["open", "secret"] {
        stones(&cluster.client).put_object(&object(name), test_data(9)).await.unwrap();
    }
    let user = cluster.create_user("u", role, "acme").await;
    (cluster, user)
}

/// A channel for requests that the library does not send, with a token of `acme:u`.
async fn raw_channel(cluster: &StoreFixture) -> crate::cluster::Channel {
    let user = cluster.client.users().show(&"acme:u".parse().unwrap()).await.unwrap();
    let claims = Claims {
        user: user.name,
        role: user.role,
        expires: tomorrow(),
        revision: user.revision,
        access_key: None,
    };
    let bearer = Bearer::default();
    let tokens = secret().keys().tokens;
    bearer.set(&tokens.endorse(&tokens.mint(&claims)));
    transport::channel(
        crate::cluster::secret().connector(),
        &cluster.address,
        bearer,
        Duration::from_secs(60),
    )
    .unwrap()
}

fn kind<T>(response: Result<T, tonic::Status>) -> Option<ErrorKind> {
    response.err().map(|status| proto::from_status(&status).kind)
}

#[tokio::test]
async fn a_deny_holds_on_every_indirect_path() {
    let (cluster, user) = start(Role::Admin).await;
    let (acme, name, copy) = (account("acme"), container("stones"), container("copy"));
    let (bucket, open, secret) = (stones(&user), object("open"), object("secret"));
    let denies = ["s3:GetObject*", "s3:DeleteObject*", "s3:*BucketAcl"]
        .map(|action| statement("Deny", action, "secret*"));
    bucket.update_container().set("temp-url-key", "k").await.unwrap();
    set_policy(&cluster, &denies).await;

    bucket.link_object(&open).to(&acme, &name, &object("link")).await.unwrap();
    assert_denied(bucket.link_object(&secret).to(&acme, &name, &open).await);
    assert_denied(user.snapshot_container(&acme, &name, &acme, &copy).await);
    bucket.list_objects().properties(true).prefix("open").await.unwrap();
    assert_denied(bucket.list_objects().properties(true).await);
    assert_denied(bucket.drain_object(&secret).await);
    assert_denied(bucket.put_object(&secret, test_data(1)).delete_at(tomorrow()).await);
    assert_denied(bucket.update_container().versioning(Versioning::Newest(1)).await);
    assert_denied(user.purge_container(&acme, &name).keep(1).await);
    assert_denied(user.flush_container(&acme, &name).fast(true).await);
    assert_denied(
        user.create_container(&acme, &copy).property("swift:x-versions-location", "stones").await,
    );
    assert_denied(user.update_account(&acme).set("temp-url-key", "k").await);
    let shown = bucket.show_container().await.unwrap();
    assert!(shown.properties.is_empty());

    let outcomes = bucket.delete_objects([secret.clone(), open, object("secret2")]).await.unwrap();
    let kinds =
        Vec::from_iter(outcomes.into_iter().map(|(_, result)| result.err().map(|e| e.kind())));
    assert_eq!(kinds, [Some(ErrorKind::Denied), None, Some(ErrorKind::Denied)]);
    stones(&cluster.client).show_object(&secret).await.unwrap();

    // The handler goes by the id, whatever name the request has.
    set_policy(&cluster, &[statement("Deny", "s3:*", "*")]).await;
    let by_id = v1::ContainerRequest {
        account: "acme".into(),
        container: "copy".into(),
        id: shown.id.0.into(),
    };
    let response = MetadataClient::new(raw_channel(&cluster).await).show_container(by_id).await;
    assert_eq!(kind(response), Some(ErrorKind::Denied));

    // A gateway that states no feature level is too old to know the policy.
    let request = v1::UserRequest { name: "acme:u".into() };
    let response = UsersClient::new(cluster.channel.clone()).show_user(request).await;
    assert_eq!(kind(response), Some(ErrorKind::Denied));
    cluster.stop().await;
}

#[tokio::test]
async fn an_allow_gives_a_member_exactly_its_actions() {
    let (cluster, user) = start(Role::Member).await;
    let (acme, name, bucket, open) =
        (account("acme"), container("stones"), stones(&user), object("open"));
    assert_denied(bucket.show_object(&open).await);
    let allows = ["s3:GetObject", "s3:PutObject", "s3:PutBucketTagging"]
        .map(|action| statement("Allow", action, "open*"));
    set_policy(&cluster, &allows).await;

    let upload = UploadFixture::new(&cluster.client, "open", "COPIES").await;
    let data = upload.complete_with_sizes(&[5, 5]).await;
    assert_eq!(read(&user, &acme, &name, &open).await.unwrap(), data);
    let old = bucket.show_object(&open).await.unwrap().entry.version;
    bucket.show_object(&open).version(old).await.unwrap();
    bucket.put_object(&open, test_data(1)).await.unwrap();
    assert_denied(bucket.show_object(&open).version(old).await);
    assert_denied(bucket.make_current(&open, old).await);
    let id = upload.upload.id.0.into();
    let upload = Some(v1::UploadRef {
        account: "acme".into(),
        container: "stones".into(),
        object: "open".into(),
        id,
    });
    let request = v1::LocatePartsRequest { upload, ..Default::default() };
    let response = UploadsClient::new(raw_channel(&cluster).await).locate_parts(request).await;
    assert_eq!(kind(response), Some(ErrorKind::Denied));

    assert_denied(bucket.put_object(&object("secret"), test_data(1)).await);
    assert_denied(bucket.list_objects().await);
    assert_denied(bucket.delete_object(&open).await);
    assert_denied(user.show_object(&account("other"), &name, &open).await);
    bucket.update_container().set("colour", "red").await.unwrap();
    assert_denied(bucket.update_container().set("colour", "red").set("quota-count", "1").await);

    user.access_keys().list(None).await.unwrap();
    set_policy(&cluster, &[json!({"Effect": "Deny", "Action": "iam:*", "Resource": "*"})]).await;
    assert_denied(user.access_keys().list(None).await);
    cluster.stop().await;
}

#[tokio::test]
async fn bucket_settings_bind_native_calls() {
    let (cluster, user) = start(Role::Admin).await;
    let (bucket, secret) = (stones(&user), object("secret"));
    let tags = Some([("class".to_owned(), "secret".to_owned())].into());
    bucket
        .set_object_metadata(&secret, DescriptionChanges { tags, ..Default::default() })
        .await
        .unwrap();
    let mut denies = [
        deny_if("s3:GetObject", json!({"StringEquals": {"s3:ExistingObjectTag/class": "secret"}})),
        deny_if("s3:PutObject", json!({"Null": {"s3:x-amz-server-side-encryption": "true"}})),
    ];
    denies.iter_mut().for_each(|deny| deny["Principal"] = json!("*"));
    configure(&cluster, DocumentKind::Policy, json!(policy(&denies))).await;
    // An unreadable public access block blocks everything.
    configure(&cluster, DocumentKind::PublicAccess, json!(0)).await;
    bucket.show_object(&object("open")).await.unwrap();
    bucket.put_object(&object("new"), test_data(1)).encrypt().await.unwrap();
    let errors = [
        bucket.show_object(&secret).await.err(),
        bucket.put_object(&object("new"), test_data(1)).await.err(),
        bucket.update_container().set("swift:x-container-read", "a:b,.r:*").await.err(),
    ];
    assert_eq!(errors.map(|error| error.map(|error| error.kind())), [Some(ErrorKind::Denied); 3]);
    cluster.stop().await;
}

#[tokio::test]
async fn default_encryption_accepts_the_legacy_key_of_a_console_upload() {
    let (cluster, user) = start(Role::Writer).await;
    configure(&cluster, DocumentKind::Encryption, json!({"by_default": true})).await;
    let key = model::Encryption { by: model::KeyHolder::Cluster, key: model::Sealed(vec![1; 60]) };
    let protection = model::Protection { encryption: Some(key), ..Default::default() };
    let create = user.create_upload(&account("acme"), &container("stones"), &object("o"));
    create.protection(protection).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn a_commit_needs_a_key_of_its_own_account_under_default_encryption() {
    let (cluster, _) = start(Role::Writer).await;
    configure(&cluster, DocumentKind::Encryption, json!({"by_default": true})).await;
    let foreign = cluster.client.container(&account("other"), &container("stones"));
    foreign.put_object(&object("o"), test_data(1)).encrypt().await.unwrap();
    let foreign_key = foreign.show_object(&object("o")).await.unwrap().encryption.map(Into::into);
    for (encryption, cause) in [(None, "has default encryption"), (foreign_key, "another account")]
    {
        let request = v1::StoreObjectRequest {
            account: "acme".into(),
            container: "stones".into(),
            object: "o".into(),
            protection: Some(v1::Protection { encryption, ..Default::default() }),
            ..Default::default()
        };
        let status = MetadataClient::new(raw_channel(&cluster).await)
            .store_object(request)
            .await
            .unwrap_err();
        assert!(status.message().contains(cause), "{status}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_delegated_token_carries_its_address_and_ends_with_its_session() {
    let (cluster, _) = start(Role::Member).await;
    let (iam, name) = (cluster.client.iam(), user_u().sibling(IdentityKind::Role, "analyst"));
    let mut role = Identity::new(name.clone());
    let elsewhere = deny_if("s3:*", json!({"NotIpAddress": {"aws:SourceIp": "192.0.2.1/32"}}));
    role.inline_policies.insert("p".into(), policy(&[statement("Allow", "s3:*", "*"), elsewhere]));
    let role = iam.put(&role).await.unwrap();
    let session = Session {
        principal: name.clone(),
        identity_id: role.id,
        session_generation: role.session_generation,
        cluster_generation: iam.resolve(&name).await.unwrap().unwrap().cluster_generation,
        parent_key: None,
        parent_generation: 0,
        name: "ann".into(),
        subject: "ann".into(),
        issuer: None,
        claims: Default::default(),
        policy: Some(policy(&[statement("Allow", "s3:*", "open")])),
        issued: 0,
        expires: tomorrow(),
    };
    let client_behind = |hides_source, host: u8, expires| {
        let claims = Claims {
            user: session.user_name(),
            role: Role::Member,
            expires: tomorrow(),
            revision: 0,
            access_key: None,
        };
        let (source, session) =
            (Some([192, 0, 2, host].into()), Some(Session { expires, ..session.clone() }));
        let delegation = Delegation {
            protocol: Protocol::Console,
            source,
            hides_source,
            secure: true,
            tls_version: None,
            session,
        };
        let tokens = secret().keys().tokens;
        cluster.client.with_token(&tokens.endorse(&tokens.mint_delegated(&claims, &delegation)))
    };
    let client = |host, expires| client_behind(false, host, expires);
    let (valid, open) = (client(1, tomorrow()), object("open"));
    stones(&valid).show_object(&open).await.unwrap();
    assert_denied(stones(&valid).show_object(&object("secret")).await);
    assert_denied(valid.access_keys().list(None).await);
    assert_denied(stones(&client(2, tomorrow())).show_object(&open).await);
    assert_denied(stones(&client_behind(true, 1, tomorrow())).show_object(&open).await);
    assert_denied(stones(&client(1, 1)).show_object(&open).await);
    iam.revoke_sessions(&name).await.unwrap();
    assert_denied(stones(&valid).show_object(&open).await);
    cluster.stop().await;
}

#[tokio::test]
async fn calls_beyond_the_limit_are_rejected_and_the_library_retries_them() {
    let (cluster, user) = start(Role::Reader).await;
    cluster.client.iam().update(&user_u(), &|user| user.limits.requests = Some(1)).await.unwrap();
    let channel = raw_channel(&cluster).await;
    let show = async || {
        let request = v1::AccountRequest { account: "acme".into() };
        kind(MetadataClient::new(channel.clone()).show_account(request).await)
    };
    let kinds = futures::future::join_all((0..100).map(|_| show())).await;
    assert!(kinds.contains(&None) && kinds.contains(&Some(ErrorKind::Unavailable)));
    user.show_account(&account("acme")).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn user_who_may_not_decrypt_gets_locations_without_capabilities() {
    use v1::locate_parts_request::{Range, Wanted};

    let (cluster, user) = start(Role::Writer).await;
    let mut key = model::KmsKey::new(account("acme"), "payroll");
    key.versions.push(cairn_client::types::Sealed(Vec::new()));
    cluster.client.iam().put_kms_key(&key).await.unwrap();
    let bucket = stones(&user);
    bucket.put_object(&object("chunks"), test_data(300_000)).kms_key("payroll").await.unwrap();
    let upload = UploadFixture::with(&user, "parts", |create| create.kms_key("payroll")).await;
    let part = upload.put(1, test_data(300_000)).await.unwrap();
    let version = upload.complete(&[part]).await.unwrap().version;

    let locate = v1::LocateRequest {
        account: "acme".into(),
        container: "stones".into(),
        object: "chunks".into(),
        cipher_text: true,
        small: true,
        place_only: true,
        ..Default::default()
    };
    let locate_parts = v1::LocatePartsRequest {
        upload: Some(v1::UploadRef {
            account: "acme".into(),
            container: "stones".into(),
            object: "parts".into(),
            id: upload.upload.id.0.into(),
        }),
        wanted: Some(Wanted::Positions(Range { start: 0, end: 1 })),
        tables: true,
    };
    for is_removed in [false, true] {
        if is_removed {
            bucket.remove_object(&object("parts")).version(version).await.unwrap();
        }
        for (denied_key, has_access) in [("another", true), ("payroll", false)] {
            let resource = format!("arn:aws:kms:*:*:key/{denied_key}");
            let deny = json!({"Effect": "Deny", "Action": "kms:Decrypt", "Resource": resource});
            set_policy(&cluster, &[deny]).await;
            let channel = raw_channel(&cluster).await;
            let whole = MetadataClient::new(channel.clone()).locate(locate.clone()).await;
            let parts = UploadsClient::new(channel).locate_parts(locate_parts.clone()).await;
            let (whole, parts) = (whole.unwrap().into_inner(), parts.unwrap().into_inner());
            assert!(!whole.volumes.is_empty() && !parts.volumes.is_empty());
            assert_eq!(!whole.capabilities.is_empty(), has_access);
            assert_eq!(!parts.capabilities.is_empty(), has_access);
        }
    }
    cluster.stop().await;
}
