//! Access keys and the master key.

use crate::cluster::{StoreFixture, secret};
use cairn_client::{
    AccessKeyId, Client, Error, SecretKey, UserKey, UserName,
    admin::{Role, SealingKey},
};
use model::level;
use operator::ClientExt;

fn key_pair(byte: u8) -> (AccessKeyId, SecretKey) {
    (AccessKeyId::generate([byte; 18]), SecretKey::generate([byte; 40]))
}

/// Creates an admin of an account, and a client that logs in as that user.
async fn create_admin(daemon: &Client, name: &str) -> (UserName, Client) {
    let name: UserName = name.parse().unwrap();
    let key = UserKey::generate([1; 32]);
    daemon.create_account(name.account().unwrap()).await.unwrap();
    daemon.users().create(&name, Role::Admin, &key).await.unwrap();
    let address = daemon.cluster().map().await.unwrap().nodes[0].address.clone();
    (name.clone(), Client::builder().seed(address).user(name, key).connect().await.unwrap())
}

#[tokio::test]
async fn users_manage_their_own_keys_and_only_daemons_read_secrets() {
    let cluster = StoreFixture::start().await;
    let (alice, as_alice) = create_admin(&cluster.client, "acme:alice").await;
    let (bob, as_bob) = create_admin(&cluster.client, "acme:bob").await;
    let [daemon_keys, alice_keys, bob_keys] =
        [&cluster.client, &as_alice, &as_bob].map(Client::access_keys);
    let (id, secret_key) = key_pair(1);
    let created = alice_keys.create(&alice, &id, &secret_key, Some("{}".into())).await.unwrap();
    let master = daemon_keys.master_key(&secret().sealing_key()).await.unwrap();
    assert_eq!(
        daemon_keys.open(&id, &master).await.unwrap(),
        Some((created.clone(), secret_key.clone()))
    );
    assert!(matches!(alice_keys.open(&id, &master).await, Err(Error::Denied(_))));

    assert!(matches!(
        bob_keys.create(&bob, &id, &secret_key, None).await,
        Err(Error::AlreadyExists(_))
    ));
    assert!(matches!(
        bob_keys.create(&alice, &key_pair(2).0, &secret_key, None).await,
        Err(Error::Denied(_))
    ));
    assert!(matches!(bob_keys.list(Some(&alice)).await, Err(Error::Denied(_))));
    assert!(matches!(bob_keys.update(&id, Some(false), None).await, Err(Error::NotFound(_))));
    assert!(matches!(bob_keys.delete(&id).await, Err(Error::NotFound(_))));
    assert_eq!(bob_keys.list(None).await.unwrap(), []);
    assert_eq!(daemon_keys.list(None).await.unwrap(), [created]);

    for (enabled, policy, expected_policy) in
        [(Some(false), None, Some("{}")), (None, Some(None), None)]
    {
        alice_keys.update(&id, enabled, policy).await.unwrap();
        let changed = alice_keys.list(None).await.unwrap().remove(0);
        assert_eq!((changed.enabled, changed.policy.as_deref()), (false, expected_policy));
    }
    alice_keys.delete(&id).await.unwrap();
    assert_eq!(daemon_keys.open(&id, &master).await.unwrap(), None);

    // Changing Alice's key invalidates her session, although its token has not expired.
    cluster.client.users().change(&alice, None, Some(&UserKey::generate([2; 32]))).await.unwrap();
    assert!(matches!(
        alice_keys.create(&alice, &id, &secret_key, None).await,
        Err(Error::Denied(_))
    ));
    cluster.stop().await;
}

#[tokio::test]
async fn no_call_can_lock_a_running_cluster_out_of_its_master_key() {
    let cluster = StoreFixture::start().await;
    let (keys, old, new) =
        (cluster.client.access_keys(), secret().sealing_key(), SealingKey::new([8; 32]));
    let (master, again) = tokio::try_join!(keys.master_key(&old), keys.master_key(&old)).unwrap();
    assert_eq!(master, again, "two concurrent first uses create one key");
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

#[tokio::test]
async fn the_upgrade_ends_earlier_tokens_and_clients_log_in_again() {
    let cluster = StoreFixture::start_with(None, |config| config.first_level = level::FLOOR).await;
    let (alice, as_alice) = create_admin(&cluster.client, "acme:alice").await;
    let user = cluster.client.users().show(&alice).await.unwrap();
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let claims = transport::Claims {
        user: user.name,
        role: user.role,
        expires: now + 600,
        revision: user.revision,
        access_key: None,
    };
    let recorded = as_alice.with_token(&secret().keys().tokens.mint(&claims));
    recorded.access_keys().list(None).await.unwrap();

    cluster.client.cluster().raise(level::HIGHEST).await.unwrap();
    assert!(matches!(recorded.access_keys().list(None).await, Err(Error::Denied(_))));
    as_alice.access_keys().list(None).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn a_password_that_is_a_secret_key_ends_with_that_key() {
    let cluster = StoreFixture::start().await;
    let (users, keys) = (cluster.client.users(), cluster.client.access_keys());
    for (byte, way) in [(1, "delete"), (2, "disable"), (3, "rotate"), (4, "expire")] {
        // A secret that looks generated is not compared with the password when its key is created.
        let (id, secret) = key_pair(byte);
        let password: UserKey = secret.reveal().parse().unwrap();
        let name: UserName = way.parse().unwrap();
        users.create(&name, Role::Reseller, &password).await.unwrap();
        keys.create(&name, &id, &secret, None).await.unwrap();
        let (other_id, other_secret) = key_pair(byte + 10);
        keys.create(&name, &other_id, &other_secret, None).await.unwrap();
        keys.delete(&other_id).await.unwrap();
        users.authenticate(&name, &password).await.unwrap();
        match way {
            "delete" => keys.delete(&id).await.unwrap(),
            "disable" => keys.update(&id, Some(false), None).await.unwrap(),
            "rotate" => keys.set_secret_key(&name, &id, &other_secret).await.unwrap(),
            _ => keys.update_with_expiry(&id, None, None, Some(1)).await.unwrap(),
        }
        let login = users.authenticate(&name, &password).await;
        assert!(matches!(login, Err(Error::Denied(_))), "{way}: {login:?}");
    }
    cluster.stop().await;
}
