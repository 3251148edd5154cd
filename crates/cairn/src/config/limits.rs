//! The `[limits]` section: transfer memory and the shutdown timeout.

use super::{
    ByteSize, TimeSpan,
    section::{ArgExt, section},
};
use crate::failure::usage;
use rustix::process::{Resource, getrlimit};
use s3::access::MAX_PARSED_POLICY_BYTES;
use std::{path::Path, sync::LazyLock, time::Duration};
use transport::{Budget, InternerMemory};

const DEFAULT_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// The minimum transfer memory: enough for two large transfers of one account.
const MIN_TRANSFER_BYTES: u64 = 16 << 20;

/// The upper bound of the default transfer memory: about 2,000 large transfers.
const MAX_DEFAULT_BYTES: u64 = 8 << 30;

/// The metadata cache of a small store.
const USUAL_CACHE_BYTES: u64 = 32 << 20;

/// The least memory for parsed policies that the accounts share fairly.
const MIN_POLICY_BYTES: u64 = 8 << 20;

/// What a server needs before any memory is left for policies.
const BASE_BYTES: u64 = 128 << 20;

/// The transfer memory that each file descriptor allows. A chunk request uses 256 KiB and one open file, and an account
/// may use half of the memory, so one account can use a quarter of the descriptors.
const BYTES_PER_DESCRIPTOR: u64 = 128 * 1024;

section! {
    /// `[limits]`
    pub struct LimitsSection {}

    /// The flags of `[limits]` for the daemons that transfer data: all but `cairn meta`.
    pub struct TransferFlags {
        /// Memory limit for uploads and downloads; one account may use half, and a gateway returns
        /// SlowDown to requests over the limit [default: a third of the memory of the machine or
        /// cgroup, at most 8GiB]
        #[arg(long, value_name = "SIZE", variable = "CAIRN_TRANSFER_MEMORY")]
        transfer_memory: Option<ByteSize>,
    }

    /// The flags of `[limits]` for all daemons.
    pub struct LimitsFlags {
        /// Time that in-flight requests get to finish after SIGTERM
        #[arg(long, value_name = "TIME", variable = "CAIRN_SHUTDOWN_TIMEOUT",
              help_default = TimeSpan(DEFAULT_SHUTDOWN_TIMEOUT))]
        shutdown_timeout: Option<TimeSpan>,
    }
}

impl LimitsSection {
    /// How long requests in flight may continue during shutdown.
    pub fn shutdown_timeout(&self) -> Duration {
        self.shutdown_timeout.map_or(DEFAULT_SHUTDOWN_TIMEOUT, |span| span.0)
    }

    /// The memory budget for transfers.
    pub fn transfer_memory(&self) -> anyhow::Result<Budget> {
        match self.transfer_memory {
            Some(ByteSize(bytes @ ..MIN_TRANSFER_BYTES)) => {
                Err(usage!("--transfer-memory must be 16MiB or more, not {bytes} bytes"))
            }
            Some(ByteSize(bytes)) => Ok(Budget::new(bytes)),
            None => Ok(Budget::new(default_transfer_bytes())),
        }
    }
}

/// A third of the memory: connections, metadata and the kernel's socket buffers need the rest.
fn default_transfer_bytes() -> u64 {
    let descriptors = getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX);
    let bytes = (usable_memory() / 3).min(descriptors.saturating_mul(BYTES_PER_DESCRIPTOR));
    bytes.clamp(MIN_TRANSFER_BYTES, MAX_DEFAULT_BYTES)
}

/// The memory budget for the calls that a metadata node gets over the network.
pub fn call_memory() -> Budget {
    Budget::new((usable_memory() / 8).clamp(MIN_TRANSFER_BYTES, MAX_DEFAULT_BYTES))
}

/// The memory for parsed policies. However small the process is, one account can hold the largest policies of a user.
/// A gateway and a metadata node in one process share the overflow that this takes.
pub(super) fn policy_memory() -> InternerMemory {
    static MEMORY: LazyLock<InternerMemory> = LazyLock::new(|| {
        InternerMemory::new(policy_bytes_for(usable_memory()))
            .with_room_for(MAX_PARSED_POLICY_BYTES / 2)
    });
    InternerMemory::clone(&MEMORY)
}

/// Reaches its maximum at 1 GiB of memory.
fn policy_bytes_for(memory: u64) -> u64 {
    (memory.saturating_sub(BASE_BYTES) / 7).clamp(MIN_POLICY_BYTES, MAX_PARSED_POLICY_BYTES)
}

/// The default size of the cache for the metadata directory `dir`.
pub(super) fn default_cache_bytes(dir: &Path) -> u64 {
    cache_bytes_for(file_bytes(&dir.join("state")), usable_memory())
}

/// Room for the filters and indexes of the state stores. Scans would fill a larger cache, and no request would gain.
/// Below 1 GiB of memory, the write buffers follow the cache's size, and the metadata then gets about an eighth of it.
fn cache_bytes_for(state_bytes: u64, memory: u64) -> u64 {
    (state_bytes / 32).max(USUAL_CACHE_BYTES).min(memory / 32)
}

/// The bytes of the readable files below a directory. Links in it are not followed.
fn file_bytes(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let bytes_of = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => file_bytes(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    };
    entries.map(bytes_of).sum()
}

/// The memory that this process may use, in bytes.
pub fn usable_memory() -> u64 {
    let limits = [Resource::Data, Resource::As].map(|resource| getrlimit(resource).current);
    let machine_memory = memory_limit(|path| std::fs::read_to_string(path).ok());
    limits.into_iter().chain([machine_memory]).flatten().min().unwrap_or(u64::MAX)
}

/// The memory of the machine, or the lowest limit of this process's cgroups and their ancestors.
fn memory_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let text = |path: &str| read(Path::new(path)).unwrap_or_default();
    let total = text("/proc/meminfo").lines().find_map(|line| {
        line.strip_prefix("MemTotal:")?.strip_suffix("kB")?.trim().parse::<u64>().ok()
    });
    let mut limits = Vec::from_iter(total.map(|kibibytes| kibibytes * 1024));
    for line in text("/proc/self/cgroup").lines() {
        let (root, files, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("/sys/fs/cgroup", &["memory.max", "memory.high"][..], group),
            [_, "memory", group] => {
                ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes"][..], group)
            }
            _ => continue,
        };
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let texts =
                files.iter().filter_map(|file| read(&Path::new(root).join(group).join(file)));
            limits.extend(texts.filter_map(|text| text.trim().parse::<u64>().ok()));
        }
    }
    limits.into_iter().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_follows_the_metadata_within_its_share_of_the_memory() {
        let mebibytes = |state: u64, memory: u64| cache_bytes_for(state << 20, memory << 20) >> 20;
        assert_eq!(mebibytes(0, 65_536), 32);
        assert_eq!(mebibytes(3200, 65_536), 100);
        assert_eq!(mebibytes(400_000, 65_536), 2048);
        assert_eq!(mebibytes(0, 256), 8);

        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("tables")).unwrap();
        std::fs::write(dir.path().join("journal"), [0; 30]).unwrap();
        std::fs::write(dir.path().join("tables/1"), [0; 12]).unwrap();
        assert_eq!([dir.path(), &dir.path().join("missing")].map(file_bytes), [42, 0]);
    }

    #[test]
    fn the_policies_follow_the_memory_up_to_a_gibibyte() {
        let mebibytes = |memory: u64| policy_bytes_for(memory << 20) >> 20;
        assert_eq!([64, 256, 512, 1024, 65_536].map(mebibytes), [8, 18, 54, 128, 128]);
    }

    #[test]
    fn the_memory_is_the_lowest_limit_of_machine_and_cgroups() {
        let limit = |cgroup: &str| {
            let files = [
                ("/proc/meminfo", "MemTotal:       8 kB\nMemFree:  1 kB\n"),
                ("/proc/self/cgroup", cgroup),
                ("/sys/fs/cgroup/slice/memory.max", "5000\n"),
                ("/sys/fs/cgroup/slice/unit/memory.max", "max\n"),
                ("/sys/fs/cgroup/slice/tight/memory.high", "4000\n"),
                ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "3000\n"),
            ];
            memory_limit(|path| {
                Some(files.iter().find(|file| Path::new(file.0) == path)?.1.to_owned())
            })
        };
        assert_eq!(limit("0::/\n"), Some(8192));
        assert_eq!(limit("0::/slice/unit\n"), Some(5000));
        assert_eq!(limit("0::/slice/tight\n"), Some(4000));
        // A container with cgroups v1 sees its own group at the root.
        assert_eq!(limit("5:cpu:/slice\n4:memory:/docker/1234\n0::/\n"), Some(3000));
    }
}
