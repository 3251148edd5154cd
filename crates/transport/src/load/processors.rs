//! Whether this process has used up its processors, by the statistics of the kernel's scheduler.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};
use tokio::{task::spawn_blocking, time::Instant};

const INTERVAL: Duration = Duration::from_secs(5);

static ARE_EXHAUSTED: AtomicBool = AtomicBool::new(false);

/// Whether this process has needed more processor time in the last seconds than it got.
pub fn are_processors_exhausted() -> bool {
    ARE_EXHAUSTED.load(Ordering::Relaxed)
}

#[derive(Debug, Clone, Copy, Default)]
struct ThreadTimes {
    running: Duration,
    /// The time spent ready to run, behind other threads or a CPU quota.
    waiting: Duration,
}

impl ThreadTimes {
    /// Parses a thread's `schedstat`.
    fn parse(text: &str) -> Option<Self> {
        let mut times = text.split(' ').map(|nanos| nanos.parse().map(Duration::from_nanos));
        Some(Self { running: times.next()?.ok()?, waiting: times.next()?.ok()? })
    }

    /// The runtime has one thread for each processor, so no thread waits if this process alone uses them up.
    fn exhaust(self, processors: u32, interval: Duration) -> bool {
        let uses_all = self.running >= interval * processors * 9 / 10;
        let mostly_waits = self.waiting >= self.running.max(interval / 2);
        uses_all || mostly_waits
    }
}

/// By thread ID. Empty if the kernel keeps no statistics.
fn read_threads() -> BTreeMap<OsString, ThreadTimes> {
    let read = |thread: std::fs::DirEntry| {
        let text = std::fs::read_to_string(thread.path().join("schedstat")).ok()?;
        Some((thread.file_name(), ThreadTimes::parse(&text)?))
    };
    std::fs::read_dir("/proc/self/task").into_iter().flatten().flatten().filter_map(read).collect()
}

pub(super) async fn watch() {
    let processors = std::thread::available_parallelism().map_or(1, |count| count.get() as u32);
    let mut previous = BTreeMap::<OsString, ThreadTimes>::new();
    loop {
        let started = Instant::now();
        tokio::time::sleep(INTERVAL).await;
        let threads = spawn_blocking(read_threads).await.unwrap_or_default();
        let mut sum = ThreadTimes::default();
        for (id, times) in &threads {
            let before = previous.get(id).copied().unwrap_or_default();
            sum.running += times.running.saturating_sub(before.running);
            sum.waiting += times.waiting.saturating_sub(before.waiting);
        }
        ARE_EXHAUSTED.store(sum.exhaust(processors, started.elapsed()), Ordering::Relaxed);
        previous = threads;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processors_are_exhausted_by_this_process_by_others_or_by_a_quota() {
        let exhaust =
            |text| ThreadTimes::parse(text).unwrap().exhaust(4, Duration::from_nanos(100));
        assert!(exhaust("380 5 17\n"));
        assert!(exhaust("10 90 17\n"));
        assert!(!exhaust("200 60 17\n"), "half of the processors are free");
        assert!(!exhaust("1 9 17\n"), "the process has almost nothing to do");
    }
}
