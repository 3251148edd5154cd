//! Errors of the codec. None is transient: the same call fails again.

use crate::kernel::Kernel;

/// An invalid call. No buffer has been written when an error is returned.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The code has no data fragments, or more fragments than [`MAX_FRAGMENTS`](crate::MAX_FRAGMENTS).
    #[error(
        "{data}+{parity} is not a valid code: it needs at least one data fragment, and at \
         most 32 fragments in all"
    )]
    Shape {
        /// The requested number of data fragments.
        data: usize,
        /// The requested number of parity fragments.
        parity: usize,
    },
    /// The processor or the target architecture does not support the kernel.
    #[error("this processor cannot run the {kernel} kernel")]
    KernelUnavailable {
        /// The requested kernel.
        kernel: Kernel,
    },
    /// A list of fragments has the wrong number of entries.
    #[error("expected {expected} fragments, but got {found}")]
    FragmentCount {
        /// Entries the code needs in that list.
        expected: usize,
        /// Entries in the list.
        found: usize,
    },
    /// A fragment's length differs from that of the first one given.
    #[error("fragment {fragment} has {found} bytes, but the first one has {expected}")]
    FragmentLength {
        /// Number of the fragment in the stripe, parity after data.
        fragment: usize,
        /// Length of the first fragment given, in bytes.
        expected: usize,
        /// Length of this one, in bytes.
        found: usize,
    },
    /// More fragments are lost than the code has parity.
    #[error("too few fragments to rebuild the stripe: {present} present, {needed} needed")]
    TooFewPresent {
        /// Fragments that were given.
        present: usize,
        /// Fragments that a reconstruction needs.
        needed: usize,
    },
    /// A requested fragment is beyond the end of the stripe.
    #[error("cannot rebuild fragment {fragment}: the code has only {total} fragments")]
    NoSuchFragment {
        /// The requested fragment.
        fragment: usize,
        /// Fragments in the code, data and parity.
        total: usize,
    },
    /// A requested fragment is present, so there is nothing to rebuild.
    #[error("cannot rebuild fragment {fragment}: it is already present")]
    AlreadyPresent {
        /// The requested fragment.
        fragment: usize,
    },
    /// A fragment is requested more than once.
    #[error("fragment {fragment} is requested twice")]
    RequestedTwice {
        /// The requested fragment.
        fragment: usize,
    },
}
