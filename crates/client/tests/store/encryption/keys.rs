//! Which key encrypts an object, and who gets that key.

use super::{assert_reads, complete, read, stored};
use crate::{
    cluster::{StoreFixture, account, container, object, secret, stones, test_data},
    uploads::UploadFixture,
};
use cairn_client::{
    ByteRange, Client, Error, InContainer, KeyId, Source, Versioning, WrappingKey,
    admin::{
        KmsKey, Role,
        iam::{AccountNumber, IdentityName},
    },
    types::{DocumentKind, KeyHolder, Rules, Sealed},
};
use std::io::Cursor;

const WHOLE: [ByteRange; 0] = [];

async fn encrypt_by_default(client: &Client) {
    stones(client).create_container().await.unwrap();
    let container = stones(client).show_container().await.unwrap();
    let document = b"\x01{\"by_default\":true}".to_vec();
    client.put_document(&container, DocumentKind::Encryption, Some(document)).await.unwrap();
}

async fn key_id(container: &InContainer, name: &str) -> KeyId {
    KeyId::of(&container.show_object(&object(name)).await.unwrap().encryption.unwrap())
}

#[tokio::test]
async fn default_encryption_admits_no_plaintext() {
    let cluster = StoreFixture::start_packing().await;
    encrypt_by_default(&cluster.client).await;
    let client = &cluster.create_user("walt", Role::Writer, "acme").await;
    let (stones, acme, o) = (stones(client), account("acme"), object("o"));
    let own_key = KeyId::Account(AccountNumber::of(&acme).get());
    for data in [0, 100, 128 << 10, 300_000].map(test_data) {
        for source in [data.clone().into(), Source::reader(Cursor::new(data.clone()))] {
            let put = stones.put_object(&o, source).property("k", "v").await.unwrap();
            let shown = stones.show_object(&o).await.unwrap();
            assert_eq!((put.size, Some(put.hash)), (data.len() as u64, shown.entry.hash));
            assert!(shown.entry.md5.is_some() && shown.properties.contains_key("k"));
            assert_eq!(key_id(&stones, "o").await, own_key);
            assert!(read(&stones, "o").await.unwrap() == data);
        }
    }
    let (data, _) = complete(&UploadFixture::new(client, "parts", "EC").await, &[100, 9]).await;
    stones.link_object(&object("parts")).to(&acme, &container("stones"), &o).await.unwrap();
    assert_eq!((key_id(&stones, "o").await, read(&stones, "o").await.unwrap()), (own_key, data));
    assert!(matches!(stones.append_object(&object("new"), "clear").await, Err(Error::Invalid(_))));

    // Daemons are exempt, and so can provide the plaintext.
    let plain = super::stones(&cluster.client);
    complete(&UploadFixture::new(&cluster.client, "parts", "EC").await, &[100]).await;
    plain.put_object(&object("small"), "clear").await.unwrap();
    plain.put_object(&object("chunks"), "clear").as_chunks().await.unwrap();
    for name in ["parts", "small", "chunks"].map(object) {
        let link = stones.link_object(&name).to(&acme, &container("stones"), &o);
        assert!(matches!(link.await, Err(Error::Invalid(_))), "{name}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn objects_and_parts_in_the_legacy_format_are_read() {
    let cluster = StoreFixture::start().await;
    encrypt_by_default(&cluster.client).await;
    let user = stones(&cluster.create_user("walt", Role::Writer, "acme").await);
    let (o, data) = (object("o"), test_data(200_000));

    let master = cluster.client.access_keys().master_key(&secret().sealing_key()).await.unwrap();
    let legacy = WrappingKey::new(KeyId::Legacy(KeyHolder::Cluster), *master.reveal());
    stones(&cluster.client)
        .put_object(&o, data.clone())
        .encrypt_with(legacy.clone())
        .await
        .unwrap();
    let (bytes, mut protection) = stored(&user, "o").await;
    assert!(bytes.len() == data.len() && bytes != data);
    assert_reads(&user, "o", &data).await;

    let key = legacy.generate([5; 44]);
    protection.encryption = Some(key.sealed().clone());
    let upload =
        UploadFixture::with(&cluster.client, "parts", |create| create.protection(protection)).await;
    let first = upload.put(1, data.slice(..70_000)).encrypt_with(key.clone()).await.unwrap();
    let second = upload.put(2, data.slice(70_000..)).encrypt_with(key).await.unwrap();
    upload.complete(&[first, second]).await.unwrap();
    assert_reads(&user, "parts", &data).await;
    cluster.stop().await;
}

#[tokio::test]
async fn keys_go_only_to_those_who_may_use_them() {
    let cluster = StoreFixture::start().await;
    let (iam, acme, o) = (cluster.client.iam(), account("acme"), object("o"));
    let writer = stones(&cluster.create_user("walt", Role::Writer, "acme").await);
    let put = |key: &str| writer.put_object(&o, "salaries").kms_key(key);
    let mut key = KmsKey::new(acme.clone(), "payroll");
    for version in [1, 2] {
        key.versions.push(Sealed(Vec::new()));
        key = iam.put_kms_key(&key).await.unwrap();
        writer
            .put_object(&object(&version.to_string()), "salaries")
            .kms_key("payroll")
            .await
            .unwrap();
        let id =
            KeyId::Kms { account: AccountNumber::of(&acme).get(), number: key.number, version };
        assert_eq!(key_id(&writer, &version.to_string()).await, id);
        assert_eq!(read(&writer, "1").await.unwrap(), "salaries");
    }
    let mut remote = KmsKey::new(acme.clone(), "remote");
    (remote.vault, remote.versions) = (Some("vault/key".into()), vec![Sealed(Vec::new())]);
    iam.put_kms_key(&remote).await.unwrap();
    for name in ["unknown", "remote", ""] {
        assert!(matches!(put(name).await, Err(Error::Invalid(_))), "{name}");
    }

    let stranger = cluster.create_user("eve", Role::Admin, "other").await;
    let (bytes, protection) = stored(&writer, "1").await;
    let (other, copies) = (account("other"), container("copies"));
    assert!(stranger.put_object(&other, &copies, &o, bytes).protection(protection).await.is_err());
    stones(&cluster.client).link_object(&object("1")).to(&other, &copies, &o).await.unwrap();
    assert!(matches!(stranger.get_object(&other, &copies, &o).await, Err(Error::Denied(_))));

    let limited = stones(&cluster.create_user("lim", Role::Writer, "acme").await);
    let name = IdentityName::of_user(&"acme:lim".parse().unwrap());
    let deny = r#"{"Statement": [{"Effect": "Deny", "Action": "kms:*", "Resource": "*"}]}"#;
    iam.update(&name, &|user| drop(user.inline_policies.insert("no".into(), deny.into())))
        .await
        .unwrap();
    for user in [&limited, &writer] {
        assert!(matches!(read(user, "1").await, Err(Error::Denied(_))));
        assert!(matches!(user.put_object(&o, "").kms_key("payroll").await, Err(Error::Denied(_))));
        key.enabled = false;
        key = iam.put_kms_key(&key).await.unwrap();
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_version_is_read_only_with_its_own_key() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let key = WrappingKey::new(KeyId::Customer, [1; 32]);
    stones.put_object(&o, "mine").encrypt_with(key.clone()).await.unwrap();
    assert!(matches!(read(&stones, "o").await, Err(Error::Invalid(_))));
    let opened = stones.get_object(&o).open().await.unwrap();
    let (own, other) =
        (key.open(opened.object().encryption.as_ref().unwrap()), key.generate([2; 44]));
    let mut protection = stored(&stones, "o").await.1;
    protection.encryption = Some(other.sealed().clone());
    let link = stones.link_object(&o).to(&account("acme"), &container("stones"), &o);
    assert!(matches!(link.protection(protection).await, Err(Error::Invalid(_))));
    assert!(matches!(opened.clone().with_key(other).read(WHOLE), Err(Error::Invalid(_))));
    assert_eq!(opened.with_key(own.unwrap()).read(WHOLE).unwrap().bytes().await.unwrap(), "mine");

    let read_replaced = async |reader: &InContainer| {
        stones.put_object(&o, "first").encrypt().await.unwrap();
        let opened = reader.get_object(&o).open().await.unwrap();
        stones.put_object(&o, "second").encrypt().await.unwrap();
        opened.read(WHOLE).unwrap().bytes().await
    };
    assert_eq!(read_replaced(&stones).await.unwrap(), "first");
    // With a protocol's rules, only the first read fetches the key.
    let late = super::stones(&cluster.client.with_rules(Rules::S3));
    assert!(matches!(read_replaced(&late).await, Err(Error::Unavailable(_))));
    stones.update_container().versioning(Versioning::Unlimited).await.unwrap();
    assert_eq!(read_replaced(&late).await.unwrap(), "first");
    cluster.stop().await;
}
