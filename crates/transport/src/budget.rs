//! Fair sharing of a limited resource, such as memory or connections, so that no tenant can exhaust it.
//!
//! A tenant may hold as many units as remain free. So a single tenant gets half of a budget, a second tenant half of
//! the rest, and busy tenants converge on equal shares. Nothing is reserved for idle tenants.
//!
//! Two busy tenants leave only a third free, which a large request may exceed. So the oldest request of a tenant that
//! holds nothing has a *claim*: other tenants cannot keep it waiting with requests that they begin later.

mod tenant;

pub use tenant::{ACCOUNT_HEADER, AccountTag, Tenant, network};

use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    sync::Arc,
    time::Duration,
};
use tenant::Share;
use tokio::sync::oneshot;

/// Maximum waiting requests per tenant. Further ones are rejected immediately.
const MAX_WAITING: usize = 512;

/// Later requests that fit may overtake a tenant's first waiting one, until they have taken this many times its amount.
/// So small requests pass a large one that waits for paused transfers, but cannot starve it.
const OVERTAKING_FACTOR: u64 = 4;

/// A limited resource that tenants share. Clones are the same budget.
#[derive(Clone)]
pub struct Budget {
    capacity: u64,
    state: Arc<Mutex<BudgetState>>,
}

struct BudgetState {
    free: u64,
    held: BTreeMap<Share, u64>,
    waiting: BTreeMap<Tenant, VecDeque<Waiter>>,
    claim: Option<Claim>,
    /// Advances with each new waiter and each new claim.
    step: u64,
}

/// The claim of a tenant's first waiting request.
#[derive(Clone, Copy)]
struct Claim {
    tenant: Tenant,
    amount: u64,
    /// The step at which the request began to wait, which identifies it.
    queued_at: u64,
    made_at: u64,
    /// The units that would be free without the permits that were granted since the claim was made.
    free_without_later: u64,
}

impl Claim {
    /// The units that `tenant` must leave free. None while older permits keep the request waiting anyway, because
    /// they may belong to paused transfers.
    fn units_kept_from(self, tenant: Tenant) -> u64 {
        let is_due = self.free_without_later >= self.amount;
        if is_due && tenant != self.tenant { self.amount } else { 0 }
    }
}

struct Waiter {
    amount: u64,
    queued_at: u64,
    /// The units that later requests have acquired while this one was first in its queue.
    overtaken_by: u64,
    grant: oneshot::Sender<Permit>,
}

/// Units of a [`Budget`], which are released when the permit is dropped.
pub struct Permit {
    budget: Budget,
    tenant: Tenant,
    amount: u64,
    /// The budget's step when the units were acquired.
    granted_at: u64,
}

/// Admits other requests when a wait ends or is cancelled: its place in the queue, or its claim, may have held them up.
struct WaitGuard<'a>(&'a Budget);

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        self.0.admit_waiting(self.0.state.lock());
    }
}

impl Budget {
    /// Creates a budget of `capacity` free units.
    pub fn new(capacity: u64) -> Self {
        let state = BudgetState {
            free: capacity,
            held: BTreeMap::new(),
            waiting: BTreeMap::new(),
            claim: None,
            step: 0,
        };
        Self { capacity, state: Arc::new(Mutex::new(state)) }
    }

    /// The total number of units.
    pub fn capacity(&self) -> u64 {
        self.capacity
    }

    /// The number of units in use.
    pub fn used(&self) -> u64 {
        self.capacity - self.state.lock().free
    }

    /// Acquires `amount` units, if the tenant's share allows that now.
    pub fn try_acquire(&self, tenant: Tenant, amount: u64) -> Option<Permit> {
        let amount = self.bounded(amount);
        let mut state = self.state.lock();
        state.acquire(tenant, amount).then(|| self.permit(tenant, amount, state.step))
    }

    /// Acquires `amount` units, waiting up to `timeout` for them. Each tenant's waiting requests are served in order.
    pub async fn acquire(&self, tenant: Tenant, amount: u64, timeout: Duration) -> Option<Permit> {
        let amount = self.bounded(amount);
        let granted = {
            let mut state = self.state.lock();
            if state.acquire_ahead_of_queue(tenant, amount) {
                return Some(self.permit(tenant, amount, state.step));
            }
            state.step += 1;
            let queued_at = state.step;
            let queue = state.waiting.entry(tenant).or_default();
            if queue.len() >= MAX_WAITING {
                queue.retain(|waiter| !waiter.grant.is_closed());
            }
            if queue.len() >= MAX_WAITING {
                return None;
            }
            let (grant, granted) = oneshot::channel();
            queue.push_back(Waiter { amount, queued_at, overtaken_by: 0, grant });
            state.make_claim();
            granted
        };
        let guard = WaitGuard(self);
        let permit = tokio::time::timeout(timeout, granted).await.ok().and_then(Result::ok);
        drop(guard);
        permit
    }

    fn permit(&self, tenant: Tenant, amount: u64, granted_at: u64) -> Permit {
        Permit { budget: self.clone(), tenant, amount, granted_at }
    }

    /// Passes the free units on to waiting requests.
    fn admit_waiting(&self, mut state: MutexGuard<'_, BudgetState>) {
        let admitted = state.admit_waiting();
        let granted_at = state.step;
        state.make_claim();
        drop(state);
        // Send outside the lock: if a waiter has just been cancelled, its permit is dropped here.
        for (tenant, Waiter { amount, grant, .. }) in admitted {
            let _ = grant.send(self.permit(tenant, amount, granted_at));
        }
    }

    /// Caps a request at the share of a single tenant, so that even a small budget can serve it.
    fn bounded(&self, amount: u64) -> u64 {
        amount.min(self.capacity / 2).max(1)
    }
}

impl fmt::Debug for Budget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Budget").field("capacity", &self.capacity).finish_non_exhaustive()
    }
}

impl BudgetState {
    /// Acquires units if the tenant's own share and those of its groups all allow it. A share that holds nothing is
    /// limited only by the free units and the claim.
    fn acquire(&mut self, tenant: Tenant, amount: u64) -> bool {
        let Some(left) = self.free.checked_sub(amount) else { return false };
        let is_within_limit = |share: Share| {
            self.held.get(&share).is_none_or(|held| held + amount <= share.limit(left))
        };
        let claimed = self.claim.map_or(0, |claim| claim.units_kept_from(tenant));
        if left < claimed || !tenant.shares().all(is_within_limit) {
            return false;
        }
        self.free = left;
        for share in tenant.shares() {
            *self.held.entry(share).or_default() += amount;
        }
        true
    }

    /// Like [`Self::acquire`], unless the tenant's first waiting request has been overtaken enough.
    fn acquire_ahead_of_queue(&mut self, tenant: Tenant, amount: u64) -> bool {
        let is_waiters_turn = self
            .first_waiter(tenant)
            .is_some_and(|first| first.overtaken_by + amount > first.amount * OVERTAKING_FACTOR);
        if is_waiters_turn || !self.acquire(tenant, amount) {
            return false;
        }
        if let Some(first) = self.first_waiter(tenant) {
            first.overtaken_by += amount;
        }
        true
    }

    fn first_waiter(&mut self, tenant: Tenant) -> Option<&mut Waiter> {
        self.waiting.get_mut(&tenant)?.iter_mut().find(|waiter| !waiter.grant.is_closed())
    }

    /// Unless there is a claim, gives one to the oldest request that only a lack of free units keeps waiting.
    fn make_claim(&mut self) {
        if self.claim.is_some() {
            return;
        }
        let holds_nothing =
            |tenant: Tenant| tenant.shares().all(|share| !self.held.contains_key(&share));
        let firsts =
            self.waiting.iter().filter_map(|(tenant, queue)| Some((*tenant, queue.front()?)));
        let oldest = firsts
            .filter(|(tenant, _)| holds_nothing(*tenant))
            .min_by_key(|(_, first)| first.queued_at);
        let Some((tenant, &Waiter { amount, queued_at, .. })) = oldest else { return };
        self.step += 1;
        self.claim = Some(Claim {
            tenant,
            amount,
            queued_at,
            made_at: self.step,
            free_without_later: self.free,
        });
    }

    fn release(&mut self, tenant: Tenant, amount: u64, granted_at: u64) {
        self.free += amount;
        if let Some(claim) = self.claim.as_mut().filter(|claim| granted_at < claim.made_at) {
            claim.free_without_later += amount;
        }
        for share in tenant.shares() {
            match self.held.get_mut(&share) {
                Some(held) if *held > amount => *held -= amount,
                _ => drop(self.held.remove(&share)),
            }
        }
    }

    /// Acquires the units for all waiting requests that now fit.
    fn admit_waiting(&mut self) -> Vec<(Tenant, Waiter)> {
        if let Some(claim) = self.claim
            && self
                .first_waiter(claim.tenant)
                .is_none_or(|first| first.queued_at != claim.queued_at)
        {
            self.claim = None;
        }
        let (mut admitted, mut waiting) = (Vec::new(), std::mem::take(&mut self.waiting));
        waiting.retain(|tenant, queue| {
            while let Some(waiter) = queue.pop_front() {
                if waiter.grant.is_closed() {
                    continue;
                }
                if !self.acquire(*tenant, waiter.amount) {
                    queue.push_front(waiter);
                    return true;
                }
                self.claim.take_if(|claim| claim.queued_at == waiter.queued_at);
                admitted.push((*tenant, waiter));
            }
            false
        });
        self.waiting = waiting;
        admitted
    }
}

impl Permit {
    /// Whether this permit is at least as large as a permit for `amount` units.
    pub fn covers(&self, amount: u64) -> bool {
        self.amount >= self.budget.bounded(amount)
    }

    /// Grows the permit to `amount` units, if the tenant's share allows that now. There is no way to wait for that:
    /// holders that waited for more could block each other.
    pub fn try_grow(&mut self, amount: u64) -> bool {
        let missing = self.budget.bounded(amount).saturating_sub(self.amount);
        if missing > 0 && !self.budget.state.lock().acquire(self.tenant, missing) {
            return false;
        }
        self.amount += missing;
        true
    }

    /// Releases all but `amount` units.
    pub fn shrink(&mut self, amount: u64) {
        let excess = self.amount.saturating_sub(amount);
        if excess > 0 {
            self.amount -= excess;
            let mut state = self.budget.state.lock();
            state.release(self.tenant, excess, self.granted_at);
            self.budget.admit_waiting(state);
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.shrink(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use std::net::IpAddr;

    const WAIT: Duration = Duration::from_secs(3);

    fn account(name: &str) -> Tenant {
        Tenant::account(AccountTag::of(name))
    }

    fn acquire_all(budget: &Budget, tenant: Tenant) -> Vec<Permit> {
        std::iter::from_fn(|| budget.try_acquire(tenant, 1)).collect()
    }

    #[test]
    fn a_tenant_gets_half_of_what_the_others_leave() {
        let budget = Budget::new(64);
        let acquired = ["a", "b", "c"].map(|name| acquire_all(&budget, account(name)));
        assert_eq!(acquired.each_ref().map(Vec::len), [32, 16, 8]);
        assert!(budget.try_acquire(account("d"), 9).is_none(), "only 8 are free");
        assert!(budget.try_acquire(account("d"), 8).is_some(), "a first request");
        drop(acquired);
        assert_eq!((budget.used(), budget.state.lock().held.len()), (0, 0));
        assert!(budget.try_acquire(account("a"), 1000).is_some_and(|permit| permit.covers(1000)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_permit_grows_within_its_share_and_shrinks_for_those_who_wait() {
        let budget = Budget::new(64);
        let mut first = budget.try_acquire(account("a"), 8).unwrap();
        let second = budget.try_acquire(account("a"), 8).unwrap();
        assert!(first.try_grow(24) && first.try_grow(1) && !first.try_grow(25));
        assert_eq!(budget.used(), 32);
        let mut waiting = Box::pin(budget.acquire(account("a"), 20, WAIT));
        assert!((&mut waiting).now_or_never().is_none());
        first.shrink(4);
        assert!(waiting.await.is_some());
        drop(second);
        assert!(first.try_grow(1000) && first.covers(1000));
        assert_eq!(budget.used(), 32);
        drop(first);
        assert_eq!((budget.used(), budget.state.lock().held.len()), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn small_requests_overtake_a_large_one_but_cannot_starve_it() {
        let budget = Budget::new(64);
        let small = || Box::pin(budget.acquire(account("a"), 8, WAIT));
        let mut running = small().await;
        let mut large = Box::pin(budget.acquire(account("a"), 32, WAIT));
        assert!((&mut large).now_or_never().is_none());
        // Each small request begins before the previous one ends.
        for _ in 0..32 * OVERTAKING_FACTOR / 8 {
            running = small().now_or_never().expect("it overtakes");
        }
        let mut last = small();
        assert!((&mut last).now_or_never().is_none());
        drop(running);
        assert!(large.await.is_some());
        assert!(last.await.is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn two_busy_accounts_cannot_starve_a_large_request_of_a_third() {
        let budget = Budget::new(64);
        let begin = |name| Some((name, budget.try_acquire(account(name), 4)?));
        let mut running: VecDeque<_> = ["a", "b"].repeat(5).into_iter().filter_map(begin).collect();
        assert_eq!(budget.used(), 40);
        let mut large = Box::pin(budget.acquire(account("c"), 32, WAIT));
        for _ in 0..100 {
            if let Some(permit) = (&mut large).now_or_never() {
                assert!(permit.is_some());
                return;
            }
            // Each request that ends is followed by another of its account.
            let (name, permit) = running.pop_front().unwrap();
            drop(permit);
            running.extend(begin(name));
        }
        panic!("the large request still waits");
    }

    #[tokio::test(start_paused = true)]
    async fn a_claim_holds_nobody_up_behind_paused_transfers_or_once_it_is_cancelled() {
        let budget = Budget::new(64);
        let _paused = acquire_all(&budget, account("a"));
        let paused = acquire_all(&budget, account("b"));
        let mut large = Box::pin(budget.acquire(account("c"), 32, WAIT));
        assert!((&mut large).now_or_never().is_none());
        for _ in 0..100 {
            assert!(budget.try_acquire(account("d"), 8).is_some());
        }

        let _later = budget.try_acquire(account("d"), 8).unwrap();
        drop(paused);
        assert!(budget.try_acquire(account("e"), 8).is_none(), "only a later permit is in the way");
        drop(large);
        assert!(budget.try_acquire(account("e"), 8).is_some());
    }

    #[test]
    fn a_group_of_tenants_leaves_a_quarter_free() {
        let (tag, address) = (AccountTag::of("a"), |n| IpAddr::from([10, 0, 0, n]));
        let groups: [&dyn Fn(u8) -> Tenant; 3] = [
            &|n| Tenant::anonymous(address(n), AccountTag::of(&n.to_string())),
            &|n| Tenant::forwarded(address(n), tag),
            &|n| Tenant::unverified(address(0), AccountTag::of(&n.to_string())),
        ];
        for tenant in groups {
            let budget = Budget::new(64);
            let acquired: Vec<_> = (0..100).map(|n| acquire_all(&budget, tenant(n))).collect();
            assert_eq!((acquired[0].len(), budget.used()), (32, 48));
            assert_eq!(acquire_all(&budget, account("a")).len(), 8);
        }
    }

    #[test]
    fn one_address_or_account_cannot_starve_other_anonymous_clients() {
        let tenant = |address: u8, account: u8| {
            Tenant::anonymous([10, 0, 0, address].into(), AccountTag::of(&account.to_string()))
        };
        for (addresses, accounts) in [(1, 100), (100, 1)] {
            let budget = Budget::new(48);
            let crowd = (0..100).map(|n| acquire_all(&budget, tenant(n % addresses, n % accounts)));
            let acquired: Vec<_> = crowd.flatten().collect();
            assert_eq!((acquired.len(), acquire_all(&budget, tenant(200, 200)).len()), (32, 4));
        }
    }

    #[test]
    fn an_ipv6_network_is_one_address() {
        let tenant = |text: &str| Tenant::address(text.parse().unwrap());
        assert_eq!(tenant("2001:db8::1"), tenant("2001:db8::ffff:2"));
        assert_ne!(tenant("2001:db8::1"), tenant("2001:db8:0:1::1"));
        assert_eq!(tenant("::ffff:10.0.0.1"), tenant("10.0.0.1"));
        assert_ne!(tenant("::ffff:10.0.0.1"), tenant("::ffff:10.0.0.2"));
    }

    #[tokio::test(start_paused = true)]
    async fn requests_wait_in_order_and_within_bounds() {
        let budget = Budget::new(8);
        let mut acquired = acquire_all(&budget, account("a"));
        let wait = || Box::pin(budget.acquire(account("a"), 1, WAIT));
        let mut waiting: Vec<_> = (0..MAX_WAITING).map(|_| wait()).collect();
        assert!(waiting.iter_mut().all(|request| request.now_or_never().is_none()));
        assert!(matches!(wait().now_or_never(), Some(None)), "the queue is full");
        assert!(budget.acquire(account("b"), 1, WAIT).await.is_some());
        let mut waiting = waiting.into_iter().skip(1);
        let (second, third) = (waiting.next().unwrap(), waiting.next().unwrap());
        acquired.pop();
        let granted = second.await;
        assert!(granted.is_some(), "the first waiter was cancelled");
        assert!(third.await.is_none());
        drop((waiting, granted, acquired));
        assert_eq!((budget.used(), budget.state.lock().waiting.len()), (0, 0));
    }
}
