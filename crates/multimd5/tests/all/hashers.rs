//! Streams that are hashed on threads have correct digests, use bounded memory, and leak nothing.

use bytes::Bytes;
use futures::{FutureExt, executor::block_on, future::join_all};
use md5::Digest;
use multimd5::{Hashers, Md5, Md5Stream};
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

const KIB: usize = 1024;

fn noise(bytes: usize, seed: usize) -> Bytes {
    (0..bytes).map(|i| ((i + seed * 977).wrapping_mul(0x9E37_79B9) >> 15) as u8).collect()
}

fn expected(data: &[u8]) -> [u8; 16] {
    md5::Md5::digest(data).into()
}

fn all_pool_sizes() -> [Hashers; 4] {
    let start = |threads| Hashers::start(threads).unwrap();
    [Hashers::inline(), start(1), start(2), start(5)]
}

/// A buffer that keeps a count of its live instances.
struct CountedBuffer(Vec<u8>, Arc<AtomicUsize>);

impl CountedBuffer {
    fn bytes(count: &Arc<AtomicUsize>, bytes: usize) -> Bytes {
        count.fetch_add(1, Ordering::SeqCst);
        Bytes::from_owner(Self(vec![7; bytes], count.clone()))
    }
}

impl AsRef<[u8]> for CountedBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for CountedBuffer {
    fn drop(&mut self) {
        self.1.fetch_sub(1, Ordering::SeqCst);
    }
}

#[test]
fn concurrent_streams_of_any_length_have_correct_digests() {
    // More streams than lanes, with short ones, which are hashed inline, among the long ones.
    let inputs: Vec<Bytes> = (0..90).map(|i| noise(i * i * i * i % 700_001, i)).collect();
    for hashers in all_pool_sizes() {
        let stream = |(number, data): (usize, &Bytes)| {
            let (mut md5, data) = (hashers.md5(), data.clone());
            async move {
                let mut rest = data;
                for step in number.. {
                    let piece = rest.len().min([1, 63, 64, 1000, 20_000, 65_536][step % 6]);
                    md5.update(rest.split_to(piece)).await;
                    if rest.is_empty() {
                        break;
                    }
                }
                md5.finish().await
            }
        };
        let digests = block_on(join_all(inputs.iter().enumerate().map(stream)));
        for (digest, data) in digests.into_iter().zip(&inputs) {
            assert_eq!(digest, expected(data), "{hashers:?}, {} bytes", data.len());
        }
    }
}

#[test]
fn batches_of_any_length_and_alignment_have_both_digests() {
    let data = noise(3000 * KIB, 1);
    for hashers in all_pool_sizes() {
        let stream = |seed: usize| {
            let md5 = Md5::with_sha256().filter(|_| !seed.is_multiple_of(4));
            let has_sha256 = md5.is_some();
            let mut stream = hashers.stream(md5.unwrap_or_default());
            let length = if seed < 130 { seed } else { seed.pow(3) * 31 % (2900 * KIB) };
            let data = data.slice(seed..seed + length);
            for batch in data.chunks(700_001) {
                stream.push(batch.chunks(60_000 + seed).map(|it| data.slice_ref(it)).collect());
            }
            async move {
                let hashes = stream.into_state().await;
                assert_eq!(hashes.finish(), expected(&data), "{seed}");
                assert_eq!(hashes.sha256(), has_sha256.then(|| sha2::Sha256::digest(&data).into()));
            }
        };
        block_on(join_all((0..145).map(stream)));
    }
}

#[test]
fn callers_on_many_threads() {
    let hashers = Hashers::start(2).unwrap();
    let callers: Vec<_> = (0..12)
        .map(|seed| {
            let hashers = hashers.clone();
            std::thread::spawn(move || {
                let data = noise(400_000 + seed, seed);
                for _ in 0..4 {
                    let digest = block_on(async {
                        let mut md5 = hashers.md5();
                        for piece in data.chunks(50_000) {
                            md5.update(data.slice_ref(piece)).await;
                        }
                        md5.finish().await
                    });
                    assert_eq!(digest, expected(&data));
                }
            })
        })
        .collect();
    callers.into_iter().for_each(|caller| caller.join().unwrap());
}

#[test]
fn a_stream_holds_a_bounded_number_of_bytes() {
    let hashers = Hashers::start(1).unwrap();
    let count = Arc::new(AtomicUsize::new(0));
    let mut md5 = hashers.md5();
    block_on(async {
        for _ in 0..500 {
            md5.update(CountedBuffer::bytes(&count, 64 * KIB)).await;
            let held = count.load(Ordering::SeqCst);
            // One MiB, plus the piece that is partly hashed.
            assert!(held <= 17, "{held} pieces of 64 KiB are held");
        }
        assert_eq!(md5.finish().await, expected(&vec![7; 500 * 64 * KIB]));
    });
    assert_eq!(count.load(Ordering::SeqCst), 0);
}

#[test]
fn short_and_inline_streams_never_wait() {
    let hashers = Hashers::start(1).unwrap();
    let short = async {
        let mut md5 = hashers.md5();
        md5.update(noise(60 * KIB, 1)).await;
        md5.finish().await
    };
    assert_eq!(short.now_or_never(), Some(expected(&noise(60 * KIB, 1))));
    let inline = async {
        let mut md5 = Hashers::inline().md5();
        md5.update(noise(4096 * KIB, 1)).await;
        md5.finish().await
    };
    assert_eq!(inline.now_or_never(), Some(expected(&noise(4096 * KIB, 1))));
    assert_eq!(hashers.md5().finish().now_or_never(), Some(expected(b"")));
}

#[test]
fn a_stream_does_not_wait_for_idle_streams() {
    let hashers = Hashers::start(1).unwrap();
    let data = noise(3000 * KIB, 1);
    block_on(async {
        let mut idle: Vec<_> = (0..3).map(|_| hashers.md5()).collect();
        for md5 in &mut idle {
            md5.update(data.slice(..100 * KIB)).await;
        }
        for bytes in [70 * KIB, 600 * KIB, 3000 * KIB] {
            let mut md5 = hashers.md5();
            for piece in data[..bytes].chunks(64 * KIB) {
                md5.update(data.slice_ref(piece)).await;
            }
            assert_eq!(md5.finish().await, expected(&data[..bytes]));
        }
        for md5 in idle {
            assert_eq!(md5.finish().await, expected(&data[..100 * KIB]));
        }
    });
}

#[test]
fn dropped_streams_leak_nothing_and_the_threads_exit() {
    let count = Arc::new(AtomicUsize::new(0));
    for round in 0..50 {
        let hashers = Hashers::start(1 + round % 2).unwrap();
        let mut streams: Vec<Md5Stream> = (0..20).map(|_| hashers.md5()).collect();
        // Some updates are cancelled while they wait for the backlog to shrink.
        for md5 in &mut streams {
            for _ in 0..=round {
                md5.update(CountedBuffer::bytes(&count, 40 * KIB)).now_or_never();
            }
        }
        let last = streams.pop().unwrap();
        drop(streams);
        // The last stream keeps the threads alive.
        drop(hashers);
        let digest = block_on(last.finish());
        let hashed_pieces = (0..=round + 1).find(|n| digest == expected(&vec![7; n * 40 * KIB]));
        assert!(hashed_pieces.is_some(), "a piece was hashed in part, or twice");
        // The threads have exited and released all buffers.
        assert_eq!(count.load(Ordering::SeqCst), 0);
    }
}
