//! Multi-buffer MD5: hashes many streams in parallel, with SIMD kernels chosen at run time.
//!
//! MD5 is slow because each step depends on the previous one, not because it is much work: sixteen streams in vector
//! lanes take little longer than one. [`Md5`] hashes one or several streams in the calling thread. [`Hashers`] batches
//! the streams of a whole process on its own threads, while the callers continue. The digests are identical to those
//! of the `md-5` crate, which is also the portable kernel and the reference in the tests. Where the processor has
//! instructions for SHA-256, a stream can compute that in the same loop.
//!
//! ```
//! use multimd5::Hashers;
//!
//! # futures::executor::block_on(async {
//! let mut md5 = Hashers::of_the_process().md5();
//! md5.update("any bytes, ".into()).await;
//! md5.update("shared and not copied".into()).await;
//! assert_eq!(md5.finish().await[..4], [0x80, 0x63, 0x9d, 0x2a]);
//! # });
//! ```
//!
//! # Scope
//!
//! The crate uses no I/O or randomness, and its futures work on any executor. Timing affects only which streams share a
//! batch. MD5 is not secure; Cairn computes it because S3 and Swift use it for ETags.
//!
//! # Modules
//!
//! - `md5`: [`Md5`], which hashes in the calling thread.
//! - `hashers`: the thread pool [`Hashers`], and its [`Md5Stream`].
//! - `kernel`: [`Kernel`], with one submodule for each instruction set. The only unsafe code.

mod hashers;
mod kernel;
mod md5;

pub use hashers::{Hashers, Md5Stream};
pub use kernel::Kernel;
pub use md5::Md5;
