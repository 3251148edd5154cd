//! Access keys and the master key.

use crate::cluster::{Cluster, secret};
use cairn_client::{AccessKeyId, Client, Error, Role, SealingKey, SecretKey, UserKey, UserName};

fn pair(byte: u8) -> (AccessKeyId, SecretKey) {
    (AccessKeyId::generate([byte; 18]), SecretKey::generate([byte; 40]))
}

/// A new admin of an account, and a client that logs in as that user.
async fn admin(daemon: &Client, name: &str) -> (UserName, Client) {
    let (name, key) = (name.parse().unwrap(), UserKey::generate([1; 32]));
    daemon.users().create(&name, Role::Admin, &key).await.unwrap();
    let address = daemon.cluster().map().await.unwrap().nodes[0].address.clone();
    (name.clone(), Client::builder().seed(address).user(name, key).connect().await.unwrap())
}

#[tokio::test]
async fn users_manage_their_own_keys_and_only_daemons_read_secrets() {
    let cluster = Cluster::start().await;
    let (alice, as_alice) = admin(&cluster.client, "acme:alice").await;
    let (bob, as_bob) = admin(&cluster.client, "acme:bob").await;
    let [all, hers, his] = [&cluster.client, &as_alice, &as_bob].map(Client::access_keys);
    let (id, half) = pair(1);
    let made = hers.create(&alice, &id, &half, Some("{}".into())).await.unwrap();
    let master = all.master_key(&secret().sealing_key()).await.unwrap();
    assert_eq!(all.open(&id, &master).await.unwrap(), Some((made.clone(), half.clone())));
    assert!(matches!(hers.open(&id, &master).await, Err(Error::Denied(_))));

    assert!(matches!(his.create(&bob, &id, &half, None).await, Err(Error::AlreadyExists(_))));
    assert!(matches!(his.create(&alice, &pair(2).0, &half, None).await, Err(Error::Denied(_))));
    assert!(matches!(his.list(Some(&alice)).await, Err(Error::Denied(_))));
    assert!(matches!(his.update(&id, Some(false), None).await, Err(Error::NotFound(_))));
    assert!(matches!(his.delete(&id).await, Err(Error::NotFound(_))));
    assert_eq!(his.list(None).await.unwrap(), []);
    assert_eq!(all.list(None).await.unwrap(), [made]);

    for (enabled, policy, left) in [(Some(false), None, Some("{}")), (None, Some(None), None)] {
        hers.update(&id, enabled, policy).await.unwrap();
        let changed = hers.list(None).await.unwrap().remove(0);
        assert_eq!((changed.enabled, changed.policy.as_deref()), (false, left));
    }
    hers.delete(&id).await.unwrap();
    assert_eq!(all.open(&id, &master).await.unwrap(), None);

    // Her token has not expired yet.
    cluster.client.users().change(&alice, None, Some(&UserKey::generate([2; 32]))).await.unwrap();
    assert!(matches!(hers.create(&alice, &id, &half, None).await, Err(Error::Denied(_))));
    cluster.stop().await;
}

#[tokio::test]
async fn no_call_takes_the_master_key_from_a_running_cluster() {
    let cluster = Cluster::start().await;
    let (keys, old, new) =
        (cluster.client.access_keys(), secret().sealing_key(), SealingKey::new([8; 32]));
    let (master, again) = tokio::try_join!(keys.master_key(&old), keys.master_key(&old)).unwrap();
    assert_eq!(master, again, "two first uses make one key");
    assert!(matches!(keys.master_key(&new).await, Err(Error::Conflict(_))));
    assert!(matches!(keys.change_secret(&new, &old).await, Err(Error::Invalid(_))));
    assert!(!keys.drop_old_secret().await.unwrap());

    keys.change_secret(&old, &new).await.unwrap();
    assert!(matches!(keys.drop_old_secret().await, Err(Error::Conflict(_))));
    for secret in [old, new] {
        assert!(matches!(keys.reset_master_key(&secret).await, Err(Error::Conflict(_))));
        assert_eq!(keys.master_key(&secret).await.unwrap(), master);
    }
    cluster.stop().await;
}
