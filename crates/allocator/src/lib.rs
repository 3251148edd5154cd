//! Makes a daemon's resident memory follow the memory that it uses.
//!
//! By default glibc has eight heaps (*arenas*) for each core of the host, and each keeps its peak. This crate limits
//! their number, and *trims* them: it returns their free pages to the system. It does not replace the allocator.

mod glibc;

use std::{
    io, thread,
    time::{Duration, Instant},
};

/// Blocks of this size are mapped. Unless the threshold is set, glibc raises it to 32 MiB, and every heap then keeps the
/// buffers of listings, packs and password hashes.
const MAPPED_BYTES: i32 = 1 << 20;

/// The free memory that a heap keeps at its end, so that a steady load does not shrink and grow it all the time.
const TOP_BYTES: i32 = 4 << 20;

/// With fewer heaps, threads wait for each other.
const MIN_ARENAS: u64 = 4;

/// The memory that allows one more heap.
const BYTES_PER_ARENA: u64 = 1 << 30;

/// How often the resident memory is checked, and so the shortest pause between trims.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The pause between trims while memory is plentiful. A load that goes on has to fault the pages in again.
const RELAXED_PAUSE: Duration = Duration::from_secs(10);

/// Limits the heaps of a process that may use `memory_bytes`, and starts a thread that trims them. Call this before
/// other threads start.
///
/// # Errors
/// The thread cannot be started.
pub fn start(memory_bytes: u64) -> io::Result<()> {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let arenas = i32::try_from(arenas_for(memory_bytes, cores as u64)).unwrap_or(i32::MAX);
    glibc::configure(arenas, MAPPED_BYTES, TOP_BYTES);
    let trimmer = thread::Builder::new().name("trim".to_owned()).stack_size(128 * 1024);
    trimmer.spawn(move || keep_trimming(memory_bytes)).map(drop)
}

fn arenas_for(memory_bytes: u64, cores: u64) -> u64 {
    (memory_bytes / BYTES_PER_ARENA).min(cores).max(MIN_ARENAS)
}

fn keep_trimming(memory_bytes: u64) {
    let mut last_began = Instant::now();
    let mut last_duration = Duration::ZERO;
    loop {
        thread::sleep(CHECK_INTERVAL);
        let is_scarce = anonymous_bytes().is_some_and(|bytes| bytes > memory_bytes / 2);
        if last_began.elapsed() >= pause_after(last_duration, is_scarce) {
            last_began = Instant::now();
            glibc::trim();
            last_duration = last_began.elapsed();
        }
    }
}

/// The pause after a trim that took `duration`. A trim locks one heap after the other, so it may take only a small part
/// of the time. A trim that has waited for a processor must not put the next one off for long.
fn pause_after(duration: Duration, is_scarce: bool) -> Duration {
    if is_scarce {
        (duration * 10).min(RELAXED_PAUSE)
    } else {
        (duration * 100).clamp(RELAXED_PAUSE, RELAXED_PAUSE * 6)
    }
}

/// The resident memory that no file backs.
fn anonymous_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let field = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
    let kibibytes: u64 = field.strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heaps_follow_the_memory_and_the_cores() {
        assert_eq!(arenas_for(256 << 20, 64), 4);
        assert_eq!(arenas_for(16 << 30, 64), 16);
        assert_eq!(arenas_for(u64::MAX, 8), 8);
        assert_eq!(arenas_for(u64::MAX, 1), 4);
    }

    #[test]
    fn trims_are_frequent_only_while_memory_is_scarce() {
        let pauses = |millis| {
            [true, false].map(|is_scarce| pause_after(Duration::from_millis(millis), is_scarce))
        };
        assert_eq!(pauses(1), [Duration::from_millis(10), RELAXED_PAUSE]);
        assert_eq!(pauses(200), [Duration::from_secs(2), Duration::from_secs(20)]);
        assert_eq!(pauses(5000), [RELAXED_PAUSE, Duration::from_secs(60)]);
    }

    /// The other tests of this program allocate next to nothing.
    #[test]
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    fn a_trim_returns_the_free_pages_between_blocks_in_use() {
        let blocks: Vec<_> =
            (0..1024).map(|_| std::hint::black_box(vec![1_u8; 64 * 1024])).collect();
        let kept: Vec<_> = blocks.into_iter().step_by(16).collect();
        let before = anonymous_bytes().unwrap();
        glibc::trim();
        let after = anonymous_bytes().unwrap();
        assert!(after + (32 << 20) < before, "{before} bytes before, {after} after");
        drop(std::hint::black_box(kept));
    }
}
