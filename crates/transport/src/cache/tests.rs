use super::*;

const LIFETIME: Duration = Duration::from_secs(5);

/// A cache of 100,000 bytes, whose keys are an account and a number, and whose values are their own sizes.
fn cache() -> Cache<(&'static str, u32), usize> {
    Cache::new("test", 100_000, LIFETIME, |(account, _), bytes| (AccountTag::of(account), *bytes))
}

#[tokio::test(start_paused = true)]
async fn a_full_cache_evicts_from_the_largest_account() {
    let cache = cache();
    let kept = |account| (0..1000).filter(|n| cache.get(&(account, *n)).is_some()).count();
    (0..3).for_each(|number| cache.insert(("modest", number), 9000));
    (0..1000).for_each(|number| cache.insert(("greedy", number), 9000));
    assert_eq!([kept("modest"), kept("greedy")], [3, 7]);
    assert!(cache.get(&("greedy", 999)).is_some());
    (0..2).for_each(|number| cache.insert(("late", number), 9000));
    assert_eq!([kept("modest"), kept("greedy"), kept("late")], [3, 5, 2]);
    cache.insert(("late", 0), 100_000);
    assert_eq!([kept("modest"), kept("greedy"), kept("late")], [3, 5, 1]);
    cache.remove_account(AccountTag::of("greedy"));
    assert_eq!([kept("modest"), kept("greedy"), kept("late")], [3, 0, 1]);
}

#[tokio::test(start_paused = true)]
async fn entries_expire_unless_they_are_renewed() {
    let cache = cache();
    cache.insert(("a", 1), 1);
    cache.insert(("a", 2), 2);
    tokio::time::advance(LIFETIME / 2).await;
    assert_eq!(cache.get_or_insert_with(("a", 1), || 0), 1);
    tokio::time::advance(LIFETIME / 2).await;
    assert_eq!([cache.get(&("a", 1)), cache.get(&("a", 2))], [Some(1), None]);
    assert!(cache.table.sweep() > 0);
    tokio::time::advance(LIFETIME).await;
    assert_eq!(cache.table.sweep(), 0);
}
