//! Systematic Reed-Solomon codes over GF(2^8), with kernels chosen at run time.
//!
//! A stripe of `k` data fragments gains `m` parity fragments of the same length, and any `k` of the `k + m` suffice to
//! rebuild the others. The output is identical to that of the `reed-solomon-erasure` crate (polynomial 0x11D, a
//! Vandermonde matrix made systematic), which is also the portable kernel and the reference in the tests. So a fragment
//! on disk does not depend on the processor that wrote it.
//!
//! ```
//! use erasure::Codec;
//!
//! let codec = Codec::new(4, 2)?;
//! let data: [&[u8]; 4] = [b"any ", b"four", b" of ", b"six!"];
//! let (mut p, mut q) = ([0; 4], [0; 4]);
//! codec.encode(&data, &mut [&mut p, &mut q])?;
//!
//! // Fragments 1 and 4 are lost; rebuild only fragment 1.
//! let present = [Some(data[0]), None, Some(data[2]), Some(data[3]), None, Some(&q[..])];
//! let mut rebuilt = [0; 4];
//! codec.reconstruct(&present, &mut [(1, &mut rebuilt)])?;
//! assert_eq!(&rebuilt, b"four");
//! # Ok::<(), erasure::Error>(())
//! ```
//!
//! # Scope
//!
//! The crate uses no I/O, async, clock, randomness or threads, and does not allocate after [`Codec::new`]. It does not
//! detect corruption: a corrupt input fragment yields corrupt output, so callers verify checksums first. It neither
//! splits objects into fragments nor pads them.
//!
//! # Performance
//!
//! The caller owns the buffers. The kernels accept any alignment, but run fastest if the buffers
//! - are reused, and start on 64-byte boundaries;
//! - hold stripes small enough (64 KiB per fragment) to still be in the cache for the next step;
//! - do not all start a multiple of 4 KiB apart, where they compete for the same lines of the first-level cache. At 8+4
//!   with 8 KiB fragments, a stride of 8 KiB plus one cache line encoded a third faster than a stride of 8 KiB.
//!
//! # Modules
//!
//! - `codec`: [`Codec`], which validates its arguments and passes them to a kernel.
//! - `rows`: the coefficients that compute any fragment from any `k` others.
//! - `field`: arithmetic in GF(2^8), and the kernels' lookup tables.
//! - `kernel`: [`Kernel`], with one submodule for each instruction set. The only unsafe code.
//! - `error`: [`Error`].

mod codec;
mod error;
mod field;
mod kernel;
mod rows;

pub use codec::{Codec, MAX_FRAGMENTS};
pub use error::Error;
pub use kernel::Kernel;
