//! Memory use is bounded: in a client for any object size, and in a chunk server for any number of writers.

use crate::harness::{
    DaemonId, Scene, Store, TestCluster, eventually, names, seeded_bytes, server_arguments,
    spawn_with_memory_limit,
};
use std::{
    io::{Read, Write},
    process::Child,
    time::Duration,
};

const OBJECT_BYTES: u64 = 1 << 30;
const LIMIT_BYTES: u64 = 128 << 20;
const TIMEOUT: Duration = Duration::from_secs(120);

/// The limit is `RLIMIT_DATA`: private writable memory, that is the heap and all stacks, whether touched or not. A
/// limit on the address space would count what the allocator reserves but never uses, and Linux has no limit on
/// resident memory.
#[test]
fn client_transfers_1_gib_within_128_mib_of_memory() {
    let scene = Scene::heavy();
    let mut server = scene.daemon("server", &server_arguments(&scene, &scene.path("data")));
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };

    let put =
        ["object", "put", "--create-bucket", "large", "object", "-", "--policy", "EC42", "--json"];
    let mut upload = spawn_with_memory_limit(&store.credentials, &put, LIMIT_BYTES);
    let mut input = upload.stdin.take().unwrap();
    let peak = PeakMemory::of(&upload);
    let mut sent = blake3::Hasher::new();
    for_each_piece(|piece| {
        sent.update(piece);
        input.write_all(piece).unwrap();
    });
    let sent = sent.finalize();
    drop(input);
    let mut stdout = String::new();
    upload.stdout.take().unwrap().read_to_string(&mut stdout).unwrap();
    assert_succeeds(upload);
    let stored: serde_json::Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(stored["size"], OBJECT_BYTES);
    assert_eq!(stored["hash"], sent.to_hex().as_str());
    peak.check("storing");

    let get = ["object", "get", "large", "object", "-"];
    let mut download = spawn_with_memory_limit(&store.credentials, &get, LIMIT_BYTES);
    let peak = PeakMemory::of(&download);
    let mut output = download.stdout.take().unwrap();
    let mut received = blake3::Hasher::new();
    let bytes = std::io::copy(&mut output, &mut received).unwrap();
    assert_succeeds(download);
    assert_eq!((bytes, received.finalize()), (OBJECT_BYTES, sent));
    peak.check("fetching");
}

/// Eight uploads send nine chunks each. One limit bounds the server's buffers for all of them.
#[test]
fn chunk_server_receives_many_uploads_within_80_mb_of_memory() {
    const STREAMS: usize = 8;
    const BYTES: u64 = 80_000_000;
    let scene = Scene::heavy();
    let mut cluster = TestCluster::start(&scene, 1, &[9]);
    let client = cluster.store.client(TIMEOUT);
    let bytes = bytes::Bytes::from(seeded_bytes(1, 32 << 20));
    let put = |number: usize| {
        let (account, container, object) = names("streams", &number.to_string());
        let put = client.put_object(&account, &container, &object, bytes.clone());
        put.policy("EC63".parse().unwrap()).into_future()
    };
    let stored = scene.run(futures::future::join_all((0..STREAMS).map(put)));
    for stored in stored {
        assert_eq!(stored.unwrap().total, bytes.len() as u64);
    }
    let status = format!("/proc/{}/status", cluster.daemon(DaemonId::Chunk(0)).pid());
    // The program's code is not counted: it takes about 20 MB when optimized, and twice that in this build.
    // A binary on a tmpfs counts as shared memory.
    let [on_disk, on_tmpfs] =
        ["RssFile:", "RssShmem:"].map(|label| kibibytes(&status, label).unwrap());
    let code_kibibytes = on_disk + on_tmpfs;
    let peak = (high_water(&status).unwrap() - code_kibibytes) * 1024;
    eprintln!("the chunk server had {} MB resident at most", peak / 1_000_000);
    assert!(peak <= BYTES, "the chunk server had {peak} bytes");
}

/// Passes the object's data to `take`, in distinct pieces.
fn for_each_piece(mut take: impl FnMut(&[u8])) {
    let mut noise = blake3::Hasher::new().finalize_xof();
    let mut piece = vec![0; 1 << 20];
    for _ in 0..OBJECT_BYTES / piece.len() as u64 {
        noise.fill(&mut piece);
        take(&piece);
    }
}

fn assert_succeeds(mut child: Child) {
    let mut error = String::new();
    child.stderr.take().unwrap().read_to_string(&mut error).unwrap();
    let status = eventually("the command exits", TIMEOUT, || child.try_wait().unwrap());
    assert!(status.success(), "{error}");
}

/// The peak resident memory of a process, sampled until it exits.
struct PeakMemory(std::thread::JoinHandle<u64>);

impl PeakMemory {
    fn of(child: &Child) -> Self {
        let status = format!("/proc/{}/status", child.id());
        Self(std::thread::spawn(move || {
            let mut peak = 0;
            // A process that has exited but is not reaped yet reports no memory.
            while let Some(kibibytes) = high_water(&status) {
                peak = kibibytes * 1024;
                std::thread::sleep(Duration::from_millis(5));
            }
            peak
        }))
    }

    fn check(self, phase: &str) {
        let peak = self.0.join().unwrap();
        eprintln!("{phase} had {} MiB resident at most", peak >> 20);
        assert!((1..=LIMIT_BYTES).contains(&peak), "{phase} had {peak} bytes");
    }
}

/// The high-water mark of resident memory, in KiB.
fn high_water(status: &str) -> Option<u64> {
    kibibytes(status, "VmHWM:")
}

fn kibibytes(status: &str, label: &str) -> Option<u64> {
    let status = std::fs::read_to_string(status).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(label))?;
    line.trim().strip_suffix("kB")?.trim().parse().ok()
}
