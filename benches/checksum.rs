//! Compares the speed of `multimd5` with the `md-5` crate, for one stream and for many.
//!
//! `cargo bench -p cairn-multimd5 --bench checksum`
//!
//! Rates drift with the CPU's clock and the machine's load, so only ratios matter. Each round runs every candidate once
//! for a fraction of a millisecond. A cell is the median of the rounds' ratios. Rates are totals over all streams.
#![allow(clippy::print_stdout)]

use std::hint::black_box;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::executor::block_on;
use futures::future::join_all;
use md5::Digest;
use multimd5::{Hashers, Kernel, Md5};

const KIB: usize = 1024;
const ROUNDS: usize = 61;
/// The run time of one candidate in a round: long enough for the timer, short enough to be rarely interrupted.
const SAMPLE_TIME: Duration = Duration::from_micros(400);
/// Padding between the streams' data. Streams that are a multiple of 4 KiB apart would compete for the same L1 cache
/// lines.
const PADDING: usize = 64;

struct Candidate<'a> {
    name: String,
    run: Box<dyn FnMut() + 'a>,
}

fn random_bytes(bytes: usize) -> Vec<u8> {
    let mut state = 1u64;
    let next = |_| {
        state = state.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        (state >> 56) as u8
    };
    (0..bytes).map(next).collect()
}

/// Measures hashing `streams` streams of `len` bytes each.
fn measure_kernels(streams: usize, len: usize) -> Vec<(String, [f64; 2])> {
    let random_bytes = random_bytes(streams * (len + PADDING));
    let data: Vec<&[u8]> = random_bytes.chunks(len + PADDING).map(|data| &data[..len]).collect();
    let mut candidates = Vec::new();
    let mut baseline = vec![md5::Md5::new(); streams];
    let inputs = data.clone();
    candidates.push(Candidate {
        name: "md-5".to_owned(),
        run: Box::new(move || {
            baseline.iter_mut().zip(&inputs).for_each(|(md5, data)| md5.update(data));
        }),
    });
    for kernel in Kernel::ALL {
        let Some(md5) = Md5::with_kernel(kernel) else { continue };
        let (mut cairn_md5, data) = (vec![md5; streams], data.clone());
        candidates.push(Candidate {
            name: kernel.to_string(),
            run: Box::new(move || {
                let mut batch: Vec<_> = cairn_md5.iter_mut().zip(data.iter().copied()).collect();
                Md5::update_together(&mut batch);
            }),
        });
    }
    measure(candidates, streams * len)
}

/// Returns each candidate's name, its rate in GB/s, and that rate relative to the first candidate.
fn measure(mut candidates: Vec<Candidate>, bytes: usize) -> Vec<(String, [f64; 2])> {
    let mut calls = Vec::new();
    for candidate in &mut candidates {
        (candidate.run)();
        let start = Instant::now();
        (0..2).for_each(|_| (candidate.run)());
        calls.push(
            (SAMPLE_TIME.as_secs_f64() / (start.elapsed().as_secs_f64() / 2.0)).ceil() as usize
        );
    }
    let mut rounds = vec![Vec::new(); candidates.len()];
    for _ in 0..ROUNDS {
        let rate = |(candidate, calls): (&mut Candidate, &usize)| {
            let start = Instant::now();
            (0..*calls).for_each(|_| black_box(&mut candidate.run)());
            (bytes * calls) as f64 / start.elapsed().as_secs_f64() / 1e9
        };
        let rates: Vec<f64> = candidates.iter_mut().zip(&calls).map(rate).collect();
        for (cell, rate) in rounds.iter_mut().zip(&rates) {
            cell.push([*rate, rate / rates[0]]);
        }
    }
    let median = |rounds: &[[f64; 2]], i: usize| {
        let mut values: Vec<f64> = rounds.iter().map(|round| round[i]).collect();
        values.sort_by(f64::total_cmp);
        values[ROUNDS / 2]
    };
    let medians = rounds.iter().map(|r| [median(r, 0), median(r, 1)]);
    candidates.into_iter().map(|c| c.name).zip(medians).collect()
}

/// The CPU seconds used by all threads of this process.
fn cpu_seconds() -> f64 {
    let tasks = std::fs::read_dir("/proc/self/task").expect("this is Linux");
    let nanos = tasks.filter_map(|task| {
        let stat = std::fs::read_to_string(task.ok()?.path().join("schedstat")).ok()?;
        stat.split(' ').next()?.parse::<f64>().ok()
    });
    nanos.sum::<f64>() / 1e9
}

/// Returns the median wall time and CPU time of `run`, in seconds.
fn timed(rounds: usize, mut run: impl FnMut()) -> [f64; 2] {
    run();
    let mut samples: Vec<[f64; 2]> = Vec::new();
    for _ in 0..rounds {
        let (cpu, start) = (cpu_seconds(), Instant::now());
        run();
        samples.push([start.elapsed().as_secs_f64(), cpu_seconds() - cpu]);
    }
    let median = |which: usize| {
        let mut values: Vec<f64> = samples.iter().map(|sample| sample[which]).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    [median(0), median(1)]
}

async fn hash(hashers: &Hashers, data: Bytes, piece: usize) -> [u8; 16] {
    let mut md5 = hashers.md5();
    for start in (0..data.len()).step_by(piece) {
        md5.update(data.slice(start..data.len().min(start + piece))).await;
    }
    md5.finish().await
}

/// Measures one hasher thread on streams that are fully in memory, in pieces of 64 KiB.
fn measure_hasher_thread() {
    println!("\nHashers, one thread, pieces of 64 KiB: GB/s, CPU seconds per GB, and inline");
    let hashers = Hashers::start(1).expect("a thread");
    let data = Bytes::from(random_bytes(32 << 20));
    for streams in [1, 2, 4, 8, 16, 32] {
        let bytes = data.len() / streams;
        let hash_all = |hashers: &Hashers| {
            let part = |n: usize| data.slice(n * bytes..(n + 1) * bytes);
            let streams = (0..streams).map(|n| hash(hashers, part(n), 64 * KIB));
            black_box(block_on(join_all(streams)));
        };
        let cairn_md5 = timed(15, || hash_all(&hashers));
        let inline = timed(5, || hash_all(&Hashers::inline()));
        let gb = (bytes * streams) as f64 / 1e9;
        println!(
            "{streams:3} streams |{:7.2}{:7.3} |{:7.2}{:7.3}",
            gb / cairn_md5[0],
            cairn_md5[1] / gb,
            gb / inline[0],
            inline[1] / gb,
        );
    }
}

/// Measures streams that receive stripes at a total of 400 MB/s, like uploads that wait for disks and the network.
fn measure_paced_streams() {
    println!(
        "\nHashers, one thread, 400 MB/s in stripes of 256 KiB: CPU seconds per GB, and inline"
    );
    let data = Bytes::from(random_bytes(8 << 20));
    let stripe = 256 * KIB;
    let hash_all = |hashers: Option<&Hashers>, streams: usize| {
        let mut md5s: Vec<_> = (0..streams).filter_map(|_| Some(hashers?.md5())).collect();
        let start = Instant::now();
        for n in 0..600 {
            let due = Duration::from_secs_f64((n * stripe) as f64 / 400e6);
            std::thread::sleep(due.saturating_sub(start.elapsed()));
            if let Some(md5) = md5s.get_mut(n % streams) {
                let at = n * stripe % data.len();
                for piece in data.slice(at..at + stripe).chunks(64 * KIB) {
                    block_on(md5.update(data.slice_ref(piece)));
                }
            }
        }
        black_box(block_on(join_all(md5s.into_iter().map(|md5| md5.finish()))));
    };
    let hashers = Hashers::start(1).expect("a thread");
    for streams in [1, 2, 4, 8, 32] {
        let cpu = |hashers: Option<&Hashers>| timed(3, || hash_all(hashers, streams))[1];
        let (idle, gb) = (cpu(None), (600 * stripe) as f64 / 1e9);
        let [cairn_md5, inline] =
            [&hashers, &Hashers::inline()].map(|h| (cpu(Some(h)) - idle) / gb);
        println!("{streams:3} streams |{cairn_md5:7.3} |{inline:7.3}");
    }
}

/// Measures whether a hasher thread pays off for short streams, hashed one at a time.
fn measure_short_streams() {
    println!(
        "\nOne stream of one piece, microseconds: wall time and CPU time, with a thread and \
     inline"
    );
    let hashers = Hashers::start(1).expect("a thread");
    for kib in [4, 16, 64, 128, 256] {
        let data = Bytes::from(random_bytes(kib * KIB));
        let count = 400;
        let hash_all = |hashers: &Hashers| {
            for _ in 0..count {
                black_box(block_on(hash(hashers, data.clone(), kib * KIB)));
                // Let the thread go idle, as it does between infrequent uploads.
                std::thread::sleep(Duration::from_micros(100));
            }
        };
        let sleeps = timed(5, || {
            (0..count).for_each(|_| std::thread::sleep(Duration::from_micros(100)));
        });
        let micros = |sample: [f64; 2], i: usize| (sample[i] - sleeps[i]) * 1e6 / count as f64;
        let (cairn_md5, inline) =
            (timed(5, || hash_all(&hashers)), timed(5, || hash_all(&Hashers::inline())));
        println!(
            "{kib:4} KiB |{:8.1}{:8.1} |{:8.1}{:8.1}",
            micros(cairn_md5, 0),
            micros(cairn_md5, 1),
            micros(inline, 0),
            micros(inline, 1),
        );
    }
}

fn main() {
    println!("Best kernel: {}", Md5::new().kernel());
    for len in [4 * KIB, 16 * KIB] {
        println!("\n{} KiB per stream: GB/s, and speed relative to md-5", len / KIB);
        for streams in [1, 2, 4, 8, 12, 16, 17, 24, 32, 48] {
            print!("{streams:3} streams");
            for (name, [rate, ratio]) in measure_kernels(streams, len) {
                print!(" | {name:8}{rate:7.2}{ratio:7.2}");
            }
            println!();
        }
    }
    measure_hasher_thread();
    measure_paced_streams();
    measure_short_streams();
}
