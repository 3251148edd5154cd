//! The threads for work that scans the state stores.
//!
//! No limit on entries bounds the time of a scan: the engine passes any number of tombstones within one step. So whole
//! handlers and workers run here, away from the threads that serve Raft and the requests for single objects.
//!
//! With a runtime of one thread, as in the simulation, everything stays on that thread.

use boxed::boxed;
use model::{AccountName, Error, ErrorKind, rejection::overloaded};
use parking_lot::Mutex;
use proto::ResourceNames;
use std::{
    collections::BTreeMap,
    future::{pending, poll_fn},
    panic::resume_unwind,
    pin::Pin,
    sync::{Arc, LazyLock, OnceLock},
    time::Duration,
};
use tokio::{
    runtime::{Builder, Handle, Runtime, RuntimeFlavor},
    task::JoinSet,
};
use tracing::Instrument;
use transport::{AccountTag, Budget, Permit, Tenant, load::Stopwatch};

/// A pool has two threads for each core, within these bounds. With the minimum, short scans pass several long ones.
const MIN_THREADS: usize = 12;
const MAX_THREADS: usize = 48;

/// How long a call waits for its first turn on a thread.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);

/// The delay before a call that has begun tries again to enter a full queue.
const FULL_QUEUE_DELAY: Duration = Duration::from_millis(100);

type Work<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The pool for the handlers of clients' calls.
static CALLS: ScanPool = ScanPool::new("scan-call");

/// One permit for each thread of [`CALLS`], shared among containers and accounts.
static CALL_THREADS: LazyLock<Budget> = LazyLock::new(|| Budget::new(thread_count() as u64));

/// One permit for each search that runs, shared among accounts. A search keeps a core busy for as long as its client
/// asks for pages, so searches get half of the cores.
static SEARCH_THREADS: LazyLock<Budget> =
    LazyLock::new(|| Budget::new((core_count() / 2).clamp(1, thread_count() / 4) as u64));

/// The running [`Turn`]s by number, so the oldest is first.
static TURNS: Mutex<BTreeMap<u64, Stopwatch>> = Mutex::new(BTreeMap::new());

/// The pool for workers, so that listings cannot hold up repairs.
pub static WORKERS: ScanPool = ScanPool::new("scan-worker");

/// Threads that start at their first use, and last as long as the process.
pub struct ScanPool {
    thread_name: &'static str,
    runtime: OnceLock<Option<Runtime>>,
}

impl ScanPool {
    const fn new(thread_name: &'static str) -> Self {
        Self { thread_name, runtime: OnceLock::new() }
    }

    /// Adds a task that runs in this pool.
    pub fn spawn<T: Send + 'static>(&self, tasks: &mut JoinSet<T>, mut work: Work<T>) {
        let callers_runtime = Handle::current();
        let pool = self.handle().unwrap_or(&callers_runtime).clone();
        let work = poll_fn(move |context| {
            // New tasks, timers and connections belong to the caller's runtime. Raft may share a connection.
            let _entered = callers_runtime.enter();
            work.as_mut().poll(context)
        });
        tasks.spawn_on(work, &pool);
    }

    /// Runs `work` in this pool. Dropping the future cancels the work, and a panic passes to the caller.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> T {
        // The task returns `()` and sends its result, or tokio's task code would be compiled again for each `T`.
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let work = async move { drop(sender.send(work.await)) };
        let mut task = JoinSet::new();
        self.spawn(&mut task, Box::pin(work.in_current_span()));
        if let Ok(result) = receiver.await {
            return result;
        }
        match task.join_next().await {
            Some(Err(error)) if error.is_panic() => resume_unwind(error.into_panic()),
            // The runtime is shutting down, and drops the caller next.
            _ => pending().await,
        }
    }

    /// The pool's runtime. `None` if the work has to stay on the caller's.
    fn handle(&self) -> Option<&Handle> {
        if !is_multi_threaded() {
            return None;
        }
        let runtime = self.runtime.get_or_init(|| {
            Builder::new_multi_thread()
                .worker_threads(thread_count())
                .thread_name(self.thread_name)
                .enable_all()
                .build()
                .inspect_err(|error| {
                    tracing::warn!(%error, "cannot start the threads for scans, which may now delay other requests");
                })
                .ok()
        });
        runtime.as_ref().map(Runtime::handle)
    }
}

/// The container or account that a scan is charged to.
pub fn tenant_of(message: &dyn ResourceNames) -> Tenant {
    let account = message.account().map(AccountTag::of).unwrap_or_default();
    match message.container() {
        Some(container) => Tenant::container(account, container),
        None => Tenant::account(account),
    }
}

/// Runs a listing in the pool for calls. The handler counts against its tenant's share of the threads only while it runs
/// on one, and not while it waits for Raft or another node.
///
/// The handler is not polled while it waits for a thread. So it must hold no lock, permit or place in a queue.
///
/// # Errors
/// The tenant's other calls leave no thread in time. The handler has then not begun.
pub async fn run_listing<T: Send + 'static>(tenant: Tenant, handler: Work<T>) -> Result<T, Error> {
    let result = ResultSlot::new();
    run_in_turns(tenant, result.filled_by(handler)).await?;
    result.take()
}

#[boxed]
async fn run_in_turns(tenant: Tenant, mut handler: Work<()>) -> Result<(), Error> {
    if !is_multi_threaded() {
        CALLS.run(handler).await;
        return Ok(());
    }
    let mut thread = first_thread(tenant).await?;
    // Each poll of the handler is one turn, and needs a thread's permit.
    let in_turns = async move {
        loop {
            let turn = Turn::begin(thread);
            if futures::poll!(&mut handler).is_ready() {
                return;
            }
            drop(turn);
            // Returns when the handler is woken.
            futures::pending!();
            thread = wait_for_thread(tenant).await;
        }
    };
    CALLS.run(in_turns).await;
    Ok(())
}

/// Runs the scan of a filtered or ranked listing in the pool for calls. Accounts take turns, so a search waits for about
/// one page of each other account.
///
/// A handler of [`run_listing`] may await this: the place in the queue and the permit belong to a task of their own.
///
/// # Errors
/// Other searches leave no thread in time.
pub async fn run_search<T: Send + 'static>(
    account: &AccountName,
    search: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    if !is_multi_threaded() {
        return Ok(search());
    }
    let tenant = Tenant::account(AccountTag::of(account.as_str()));
    let in_turn = async move {
        let Some(thread) = SEARCH_THREADS.acquire(tenant, 1, QUEUE_TIMEOUT).await else {
            return Err(overloaded(ErrorKind::Unavailable, "the call waits behind other searches"));
        };
        let _turn = Turn::begin(thread);
        Ok(search())
    };
    CALLS.run(in_turn).await
}

/// Runs a handler that scans and writes in the pool for calls. The handler counts against its tenant's share of the
/// threads until it ends: if it waited for a thread in between, it could hold a place in Raft's queue.
///
/// Calls of daemons and of the cluster's administrators have no tenant.
///
/// # Errors
/// As for [`run_listing`].
pub async fn run_scan<T: Send + 'static>(
    tenant: Option<Tenant>,
    handler: Work<T>,
) -> Result<T, Error> {
    let result = ResultSlot::new();
    run_to_end(tenant, result.filled_by(handler)).await?;
    result.take()
}

#[boxed]
async fn run_to_end(tenant: Option<Tenant>, handler: Work<()>) -> Result<(), Error> {
    let thread = match tenant {
        Some(tenant) if is_multi_threaded() => Some(first_thread(tenant).await?),
        _ => None,
    };
    let work = async move {
        let _thread = thread;
        handler.await;
    };
    CALLS.run(work).await;
    Ok(())
}

/// Carries a handler's result past the pool, whose code is then compiled once and not for each type of result.
struct ResultSlot<T>(Arc<Mutex<Option<T>>>);

impl<T: Send + 'static> ResultSlot<T> {
    fn new() -> Self {
        Self(Arc::new(Mutex::new(None)))
    }

    fn filled_by(&self, handler: Work<T>) -> Work<()> {
        let slot = self.0.clone();
        Box::pin(async move {
            let result = handler.await;
            *slot.lock() = Some(result);
        })
    }

    fn take(self) -> Result<T, Error> {
        self.0.lock().take().ok_or_else(|| Error::internal("a scan ended without a result"))
    }
}

async fn first_thread(tenant: Tenant) -> Result<Permit, Error> {
    let thread = CALL_THREADS.acquire(tenant, 1, QUEUE_TIMEOUT).await;
    thread.ok_or_else(|| overloaded(ErrorKind::Unavailable, "the call waits behind other listings"))
}

/// A handler's time on a thread, until this value is dropped.
struct Turn {
    number: u64,
    _thread: Permit,
}

impl Turn {
    fn begin(thread: Permit) -> Self {
        let mut turns = TURNS.lock();
        let number = turns.last_key_value().map_or(0, |(last, _)| last + 1);
        turns.insert(number, Stopwatch::start());
        Self { number, _thread: thread }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        TURNS.lock().remove(&self.number);
    }
}

/// For how long the slowest handler of a call has held its thread.
pub fn longest_turn() -> Duration {
    TURNS.lock().values().next().map_or(Duration::ZERO, Stopwatch::elapsed)
}

/// Waits for the next turn of a handler that has begun. There is no timeout, so that the handler's work so far is not
/// lost. The caller's deadline ends the wait.
async fn wait_for_thread(tenant: Tenant) -> Permit {
    loop {
        if let Some(thread) = CALL_THREADS.acquire(tenant, 1, QUEUE_TIMEOUT).await {
            return thread;
        }
        tokio::time::sleep(FULL_QUEUE_DELAY).await;
    }
}

fn thread_count() -> usize {
    (2 * core_count()).clamp(MIN_THREADS, MAX_THREADS)
}

fn core_count() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

fn is_multi_threaded() -> bool {
    Handle::try_current()
        .is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        sync::{Arc, mpsc},
        thread,
    };

    /// Blocks until a new task has run, and returns the name of that task's thread.
    fn block_on_new_task() -> String {
        let (sender, receiver) = mpsc::channel();
        tokio::spawn(async move { sender.send(thread::current().name().unwrap().to_owned()) });
        receiver
            .recv_timeout(Duration::from_secs(60))
            .expect("not within 60 s: another task runs beside the scan")
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_scan_leaves_the_only_serving_thread_free() {
        let thread = tokio::spawn(CALLS.run(async { block_on_new_task() })).await.unwrap();
        assert_ne!(thread, CALLS.thread_name);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn long_listings_and_purges_of_a_tenant_hold_up_no_other_tenant() {
        let account = AccountTag::of("scans");
        let end_of_scans = Arc::new(OnceLock::new());
        let mut calls = JoinSet::new();
        let (begun, mut has_begun) = tokio::sync::mpsc::unbounded_channel();
        let (proceed, may_proceed) = tokio::sync::watch::channel(false);
        for _ in 0..2 * MAX_THREADS {
            let (end, begun, mut may_proceed) =
                (end_of_scans.clone(), begun.clone(), may_proceed.clone());
            let scan = async move {
                begun.send(()).unwrap();
                may_proceed.changed().await.unwrap();
                begun.send(()).unwrap();
                end.wait();
            };
            calls.spawn(run_listing(Tenant::container(account, "large"), Box::pin(scan)));
        }
        // Calls that wait hold no thread, so all of them begin.
        for _ in 0..2 * MAX_THREADS {
            has_begun.recv().await.unwrap();
        }
        proceed.send(true).unwrap();
        has_begun.recv().await.unwrap();

        let other = run_listing(Tenant::container(account, "small"), Box::pin(async { 7 }));
        let other = tokio::time::timeout(Duration::from_secs(60), other).await;
        let longest = longest_turn();
        end_of_scans.set(()).unwrap();
        assert!(longest > Duration::ZERO, "health cannot see the long scans");
        assert_eq!(other.expect("not within 60 s: a thread beside the long scans"), Ok(7));
        assert!(calls.join_all().await.iter().all(Result::is_ok));

        // In the same test, because the pool is shared by the process.
        let end_of_purges = Arc::new(OnceLock::new());
        let mut purges = JoinSet::new();
        for _ in 0..2 * MAX_THREADS {
            let end = end_of_purges.clone();
            let purge = Box::pin(async move { *end.wait() });
            let mut call = Box::pin(run_scan(Some(Tenant::account(account)), purge));
            assert!(futures::poll!(&mut call).is_pending());
            purges.spawn(call);
        }
        let other = run_scan(Some(Tenant::account(AccountTag::of("other"))), Box::pin(async { 7 }));
        let other = tokio::time::timeout(Duration::from_secs(60), other).await;
        end_of_purges.set(()).unwrap();
        assert_eq!(other.expect("not within 60 s: a thread beside the purges"), Ok(7));
        assert!(purges.join_all().await.iter().any(Result::is_ok));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn searches_leave_half_of_the_cores_and_all_listings_free() {
        let end_of_searches = Arc::new(OnceLock::new());
        let (begun, mut has_begun) = tokio::sync::mpsc::unbounded_channel();
        let mut searches = JoinSet::new();
        for number in 0..2 * MAX_THREADS {
            let account: AccountName = format!("searcher{number}").parse().unwrap();
            let (end, begun) = (end_of_searches.clone(), begun.clone());
            let search = move || {
                begun.send(()).unwrap();
                *end.wait()
            };
            searches.spawn(async move { run_search(&account, search).await });
        }
        has_begun.recv().await.unwrap();

        let tenant = Tenant::container(AccountTag::of("searcher0"), "listed");
        let listing = run_listing(tenant, Box::pin(async { 7 }));
        let listing = tokio::time::timeout(Duration::from_secs(60), listing).await;
        let running = 1 + has_begun.len();
        end_of_searches.set(()).unwrap();
        assert_eq!(listing.expect("not within 60 s: a listing beside the searches"), Ok(7));
        assert!(running <= (core_count() / 2).max(1), "{running} searches ran at once");
        assert!(searches.join_all().await.iter().any(Result::is_ok));
    }
}
