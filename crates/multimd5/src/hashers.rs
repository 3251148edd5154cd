//! Thread pools that hash the streams of a process together.
//!
//! A thread takes as many streams from the queue as its kernel has lanes, hashes one piece of each, and requeues those
//! that have more. It leaves lanes empty only if no other stream is active, or if a stream is *due*: its caller waits,
//! or soon will. Callers go on with their work meanwhile, so the delay costs them nothing.

mod pool;
mod stream;

pub use stream::Md5Stream;

use crate::Md5;
use pool::HasherThreads;
use std::{
    fmt, io,
    sync::{Arc, LazyLock},
    thread,
};

/// The number of streams whose MD5 and SHA-256 fill a core.
const SHA256_LANES: usize = 2;

/// Hashes streams, either on shared threads or inline in the caller. Cheap to clone. The threads exit when the last
/// clone and the last stream are dropped.
#[derive(Clone)]
pub struct Hashers(Option<Arc<Pools>>);

struct Pools {
    md5: Arc<HasherThreads>,
    /// Only gateways need these threads.
    with_sha256: LazyLock<Option<Arc<HasherThreads>>>,
}

static PROCESS_HASHERS: LazyLock<Hashers> = LazyLock::new(|| {
    // If the process cannot spawn threads, hashing still works, only more slowly.
    Hashers::start(threads_for(Md5::new().kernel().lanes())).unwrap_or_else(|_| Hashers::inline())
});

/// With a vector kernel, one thread can hash what several processors encode and send.
fn threads_for(lanes: usize) -> usize {
    let processors = thread::available_parallelism().map_or(1, usize::from);
    if lanes > 4 { (processors / 8).clamp(1, 8) } else { (processors / 2).clamp(1, 16) }
}

impl Hashers {
    /// The process-wide threads, which start on first use.
    pub fn of_the_process() -> Self {
        PROCESS_HASHERS.clone()
    }

    /// Hashes each stream immediately in its caller, without threads. For deterministic or single-threaded programs.
    pub fn inline() -> Self {
        Self(None)
    }

    /// Starts separate threads, at least one.
    ///
    /// # Errors
    /// The system's error if a thread cannot be spawned.
    pub fn start(threads: usize) -> io::Result<Self> {
        let md5 = HasherThreads::start(threads, Md5::new().kernel().lanes())?;
        let start = || HasherThreads::start(threads_for(SHA256_LANES), SHA256_LANES).ok();
        Ok(Self(Some(Arc::new(Pools { md5, with_sha256: LazyLock::new(start) }))))
    }

    /// Starts a stream that continues `md5`.
    pub fn stream(&self, md5: Md5) -> Md5Stream {
        let threads = self.0.as_ref().and_then(|pools| match md5.has_sha256() {
            true => pools.with_sha256.clone(),
            false => Some(pools.md5.clone()),
        });
        Md5Stream::new(md5, threads)
    }

    /// Starts the MD5 of a new stream.
    pub fn md5(&self) -> Md5Stream {
        self.stream(Md5::new())
    }
}

impl fmt::Debug for Hashers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let threads = self.0.as_ref().map_or(0, |pools| pools.md5.count());
        f.debug_struct("Hashers").field("threads", &threads).finish()
    }
}
