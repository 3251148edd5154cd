//! Owners, access lists and encrypted contents.

use crate::{
    cluster::{Cluster, account, container, object, stones},
    uploads::Open,
};
use cairn_client::{
    Encryption, Error, Grant, Grantee, KeyHolder, Object, Permission, Protection, Sealed,
};

fn of(Object { entry, grants, encryption, .. }: Object) -> Protection {
    Protection { owner: entry.owner, grants, encryption }
}

#[tokio::test]
async fn cipher_text_goes_only_to_those_who_ask_and_never_without_its_key() {
    let cluster = Cluster::start().await;
    let (client, stones) = (&cluster.client, stones(&cluster.client));
    let encryption = Some(Encryption { by: KeyHolder::Customer, key: Sealed(vec![1; 60]) });
    let encrypted = Protection { encryption, ..Protection::default() };
    let grants = Some(vec![
        Grant { grantee: Grantee::AllUsers, permission: Permission::Read },
        Grant { grantee: Grantee::Account(account("b")), permission: Permission::FullControl },
    ]);
    let full = Protection { owner: Some(account("b")), grants, ..encrypted.clone() };
    let all = Open::with(client, "parts", |it| it.protection(full.clone())).await.fill(&[9]).await;
    stones.put_object(&object("plain"), all.clone()).protection(full.clone()).await.unwrap();
    let (acme, linked, frozen) = (account("acme"), container("linked"), container("frozen"));
    client.snapshot_container(&acme, &container("stones"), &acme, &frozen).await.unwrap();

    for o in &["plain", "parts"].map(object) {
        assert_eq!(of(stones.show_object(o).await.unwrap()), full);
        assert!(matches!(stones.get_object(o).await, Err(Error::Invalid(_))));
        assert!(matches!(stones.truncate_object(o, 1).await, Err(Error::Invalid(_))));
        assert!(stones.append_object(o, "clear").await.is_err());
        assert!(cluster.locate_as_first_release(o.as_str()).await.is_err());
        assert_eq!(stones.get_object(o).cipher_text().await.unwrap().bytes().await.unwrap(), all);

        let link = || stones.link_object(o).to(&acme, &linked, o);
        assert!(matches!(link().protection(Protection::default()).await, Err(Error::Invalid(_))));
        link().await.unwrap();
        for copy in [&linked, &frozen] {
            assert_eq!(of(client.show_object(&acme, copy, o).await.unwrap()), encrypted);
        }
        for grants in [Some(Vec::new()), None] {
            stones.describe_object(o, Default::default()).grants(grants.clone()).await.unwrap();
            assert_eq!(
                of(stones.show_object(o).await.unwrap()),
                Protection { grants, ..full.clone() }
            );
        }
    }
    cluster.stop().await;
}
