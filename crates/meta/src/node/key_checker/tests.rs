use super::*;

fn user() -> UserName {
    "acme:alice".parse().unwrap()
}

#[tokio::test]
async fn only_the_right_key_matches() {
    let checker = KeyChecker::new([1; 32], 32 << 20);
    let chosen: UserKey = "a key of my own".parse().unwrap();
    let generated = UserKey::generate([5; 32]);
    for key in [&chosen, &generated] {
        let stored = checker.hash(&user(), key, [7; 16]).await.unwrap();
        let resalted = checker.hash(&user(), key, [8; 16]).await.unwrap();
        assert_ne!(stored, resalted, "the hash depends on the salt");
        let other_chosen: UserKey = "a key of my own ".parse().unwrap();
        for presented in [&chosen, &generated, &other_chosen, &UserKey::generate([6; 32])] {
            let is_valid = checker
                .check("acme:alice", presented, Some(&stored), ClientKind::Stranger)
                .await
                .unwrap();
            assert_eq!(is_valid, presented == key);
            assert!(
                !checker.check("acme:alice", presented, None, ClientKind::Stranger).await.unwrap()
            );
        }
        assert!(
            checker.check("acme:alice", key, Some(&resalted), ClientKind::Stranger).await.unwrap()
        );
    }
}

#[tokio::test]
async fn a_valid_key_is_cached_and_a_wrong_one_is_not() {
    let checker = KeyChecker::new([1; 32], 32 << 20);
    let (key, wrong): (UserKey, UserKey) = ("right".parse().unwrap(), "wrong".parse().unwrap());
    let stored = checker.hash(&user(), &key, [7; 16]).await.unwrap();
    assert!(
        !checker.check("acme:alice", &wrong, Some(&stored), ClientKind::Stranger).await.unwrap()
    );
    assert!(checker.check("acme:alice", &key, Some(&stored), ClientKind::Stranger).await.unwrap());
    // A cached key needs no thread.
    checker.strangers.threads.close();
    assert!(checker.check("acme:alice", &key, Some(&stored), ClientKind::Stranger).await.unwrap());
    assert!(
        checker.check("acme:alice", &wrong, Some(&stored), ClientKind::Stranger).await.is_err()
    );
    let of_known_client = checker.check("acme:alice", &wrong, Some(&stored), ClientKind::Known);
    assert!(!of_known_client.await.unwrap(), "known clients have their own threads");
    let changed = KeyHash::try_from(vec![0; 61]).unwrap();
    assert!(checker.check("acme:alice", &key, Some(&changed), ClientKind::Stranger).await.is_err());
}

#[tokio::test]
async fn pending_attempts_are_limited_per_user_and_in_total() {
    let checker = KeyChecker::new([1; 32], 32 << 20);
    let begin_attempt =
        |user: &str| LoginAttempt::begin(&checker.strangers.attempts, user.to_owned());
    let alice_attempts: Vec<_> =
        (0..MAX_PENDING_PER_USER).map(|_| begin_attempt("alice").ok().unwrap()).collect();
    assert_eq!(begin_attempt("alice").err().unwrap().kind, ErrorKind::Unavailable);
    let others = MAX_PENDING - MAX_PENDING_PER_USER;
    let others: Vec<_> = (0..others).map(|n| begin_attempt(&n.to_string()).ok().unwrap()).collect();
    assert_eq!(begin_attempt("bob").err().unwrap().kind, ErrorKind::Unavailable);
    drop(alice_attempts);
    assert!(begin_attempt("alice").is_ok() && begin_attempt("bob").is_ok());
    drop(others);
    let of_one_account: Vec<_> =
        (0..MAX_PENDING).map_while(|n| begin_attempt(&format!("acme:{n}")).ok()).collect();
    assert_eq!(of_one_account.len(), MAX_PENDING / 2);
    drop(of_one_account);
    assert!(checker.strangers.attempts.lock().is_empty());
}

#[test]
fn malformed_hashes_are_rejected() {
    for bytes in [vec![], vec![GENERATED], vec![GENERATED; 48], vec![STRETCHED; 60], vec![9; 61]] {
        let Ok(stored) = KeyHash::try_from(bytes) else { continue };
        assert!(StoredHash::parse(&stored).is_none(), "{:?}", stored.as_bytes());
    }
}

#[test]
fn a_small_server_on_a_large_host_stretches_few_keys_at_a_time() {
    let threads = [1, 8, 16, 2048].map(|cache_mib| threads_per_queue(64, cache_mib << 20));
    assert_eq!(threads, [1, 1, 2, 4]);
    assert_eq!(threads_per_queue(2, 2 << 30), 1);
}
