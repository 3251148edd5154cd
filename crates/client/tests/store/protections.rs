//! Owners, ACLs and encrypted objects.

use crate::{
    cluster::{StoreFixture, account, container, object, stones},
    uploads::UploadFixture,
};
use cairn_client::{
    Error, Object,
    types::{Encryption, Grant, Grantee, KeyHolder, Permission, Protection, Sealed},
};

fn protection_of(Object { entry, grants, encryption, .. }: Object) -> Protection {
    Protection { owner: entry.owner, grants, encryption }
}

#[tokio::test]
async fn ciphertext_is_returned_only_on_request_and_copies_keep_the_key() {
    let cluster = StoreFixture::start().await;
    let (client, stones) = (&cluster.client, stones(&cluster.client));
    let encryption = Some(Encryption { by: KeyHolder::Customer, key: Sealed(vec![1; 60]) });
    let encrypted = Protection { encryption, ..Protection::default() };
    let grants = Some(vec![
        Grant { grantee: Grantee::AllUsers, permission: Permission::Read },
        Grant { grantee: Grantee::Account(account("b")), permission: Permission::FullControl },
    ]);
    let full_protection = Protection { owner: Some(account("b")), grants, ..encrypted.clone() };
    let data =
        UploadFixture::with(client, "parts", |create| create.protection(full_protection.clone()))
            .await
            .complete_with_sizes(&[9])
            .await;
    stones
        .put_object(&object("plain"), data.clone())
        .protection(full_protection.clone())
        .await
        .unwrap();
    let (acme, linked, frozen) = (account("acme"), container("linked"), container("frozen"));
    client.snapshot_container(&acme, &container("stones"), &acme, &frozen).await.unwrap();

    for o in &["plain", "parts"].map(object) {
        assert_eq!(protection_of(stones.show_object(o).await.unwrap()), full_protection);
        assert!(matches!(stones.get_object(o).await, Err(Error::Invalid(_))));
        assert!(matches!(stones.truncate_object(o, 1).await, Err(Error::Invalid(_))));
        assert!(stones.append_object(o, "clear").await.is_err());
        assert!(cluster.locate_without_options(o.as_str()).await.is_err());
        assert_eq!(stones.get_object(o).cipher_text().await.unwrap().bytes().await.unwrap(), data);

        let link = || stones.link_object(o).to(&acme, &linked, o);
        assert!(matches!(link().protection(Protection::default()).await, Err(Error::Invalid(_))));
        link().await.unwrap();
        for copy in [&linked, &frozen] {
            assert_eq!(protection_of(client.show_object(&acme, copy, o).await.unwrap()), encrypted);
        }
        for grants in [Some(Vec::new()), None] {
            stones.set_object_metadata(o, Default::default()).grants(grants.clone()).await.unwrap();
            assert_eq!(
                protection_of(stones.show_object(o).await.unwrap()),
                Protection { grants, ..full_protection.clone() }
            );
        }
    }
    cluster.stop().await;
}
