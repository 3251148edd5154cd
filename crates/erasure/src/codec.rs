//! The codec, which validates its arguments and runs a kernel on them.

use std::sync::Arc;

use crate::error::Error;
use crate::kernel::{Kernel, SupportedKernel};
use crate::rows::coefficients;

/// The maximum number of fragments in a stripe, data and parity together.
pub const MAX_FRAGMENTS: usize = 32;

/// The maximum number of coefficients in a matrix: `k * m` is largest when both are half of [`MAX_FRAGMENTS`].
pub(crate) const MAX_COEFFICIENTS: usize = (MAX_FRAGMENTS / 2) * (MAX_FRAGMENTS / 2);

/// A systematic Reed-Solomon code of `k` data and `m` parity fragments.
///
/// Immutable, cheap to clone and free to share between threads. Fragments are numbered from 0,
/// parity after data.
#[derive(Clone, Debug)]
pub struct Codec {
    data: usize,
    parity: usize,
    kernel: SupportedKernel,
    /// The coding matrix: one row of `data` coefficients for each parity fragment.
    rows: Arc<[u8]>,
}

impl Codec {
    /// Creates a code of `data` and `parity` fragments that uses the fastest kernel for this processor.
    ///
    /// # Errors
    /// [`Error::Shape`] unless there is at least one data fragment, and at most [`MAX_FRAGMENTS`] fragments in all.
    pub fn new(data: usize, parity: usize) -> Result<Self, Error> {
        Self::build(data, parity, SupportedKernel::best())
    }

    /// Creates a code that uses a specific kernel, for tests and benchmarks.
    ///
    /// # Errors
    /// As [`new`](Self::new), and [`Error::KernelUnavailable`].
    pub fn with_kernel(data: usize, parity: usize, kernel: Kernel) -> Result<Self, Error> {
        let supported = SupportedKernel::of(kernel).ok_or(Error::KernelUnavailable { kernel })?;
        Self::build(data, parity, supported)
    }

    fn build(data: usize, parity: usize, supported: SupportedKernel) -> Result<Self, Error> {
        if data == 0 || data > MAX_FRAGMENTS || parity > MAX_FRAGMENTS - data {
            return Err(Error::Shape { data, parity });
        }
        let numbers: [u8; MAX_FRAGMENTS] = std::array::from_fn(|i| i as u8);
        let mut rows = [0; MAX_COEFFICIENTS];
        let rows = &mut rows[..data * parity];
        coefficients(&numbers[..data], &numbers[data..data + parity], rows);
        Ok(Self { data, parity, kernel: supported, rows: Arc::from(&*rows) })
    }

    /// The number of data fragments in a stripe.
    pub fn data(&self) -> usize {
        self.data
    }

    /// The number of parity fragments in a stripe, which is the number of losses that it survives.
    pub fn parity(&self) -> usize {
        self.parity
    }

    /// The total number of fragments in a stripe.
    pub fn total(&self) -> usize {
        self.data + self.parity
    }

    /// The kernel this code runs on.
    pub fn kernel(&self) -> Kernel {
        self.kernel.kernel()
    }

    /// Overwrites `parity` with the parity fragments of `data`. All fragments must have the same length, which is
    /// arbitrary.
    ///
    /// # Errors
    /// [`Error::FragmentCount`] or [`Error::FragmentLength`]; nothing is written then.
    pub fn encode(&self, data: &[&[u8]], parity: &mut [&mut [u8]]) -> Result<(), Error> {
        check_count(self.data, data.len())?;
        check_count(self.parity, parity.len())?;
        let lengths = data.iter().map(|f| f.len()).chain(parity.iter().map(|f| f.len()));
        check_lengths(lengths.enumerate())?;
        self.kernel.apply(&self.rows, data, parity);
        Ok(())
    }

    /// Rebuilds the `missing` data or parity fragments, each given as its number and an output buffer, from any `k`
    /// that are `present`. Fragments in neither list cost nothing.
    ///
    /// `present` has one entry for each fragment of the stripe. If more than `k` are present, the first `k` are used.
    /// All fragments and buffers must have the same length, which is arbitrary.
    ///
    /// # Errors
    /// [`Error::TooFewPresent`] if more than `m` fragments are lost; the other variants if the arguments do not match
    /// the code or each other. Nothing is written then.
    pub fn reconstruct(
        &self,
        present: &[Option<&[u8]>],
        missing: &mut [(usize, &mut [u8])],
    ) -> Result<(), Error> {
        check_count(self.total(), present.len())?;
        self.check_requested(present, missing)?;
        let found = present.iter().flatten().count();
        if found < self.data {
            return Err(Error::TooFewPresent { present: found, needed: self.data });
        }
        let survivors =
            present.iter().enumerate().filter_map(|(number, &fragment)| Some((number, fragment?)));
        let present_lengths = survivors.clone().map(|(number, fragment)| (number, fragment.len()));
        let missing_lengths = missing.iter().map(|(number, buffer)| (*number, buffer.len()));
        check_lengths(present_lengths.chain(missing_lengths))?;

        let mut source_numbers = [0; MAX_FRAGMENTS];
        let mut sources: [&[u8]; MAX_FRAGMENTS] = [&[]; MAX_FRAGMENTS];
        for (slot, (number, fragment)) in survivors.take(self.data).enumerate() {
            source_numbers[slot] = number as u8;
            sources[slot] = fragment;
        }

        let output_count = missing.len();
        let mut output_numbers = [0; MAX_FRAGMENTS];
        let mut outputs: [&mut [u8]; MAX_FRAGMENTS] = std::array::from_fn(|_| &mut [][..]);
        for (slot, (number, buffer)) in missing.iter_mut().enumerate() {
            output_numbers[slot] = *number as u8;
            outputs[slot] = buffer;
        }

        let mut rows = [0; MAX_COEFFICIENTS];
        let rows = &mut rows[..self.data * output_count];
        coefficients(&source_numbers[..self.data], &output_numbers[..output_count], rows);
        self.kernel.apply(rows, &sources[..self.data], &mut outputs[..output_count]);
        Ok(())
    }

    /// Checks that every requested fragment is in the stripe, is not present, and is listed once. With `k` fragments
    /// present there are then at most `m` requests, which bounds the arrays in `reconstruct`.
    fn check_requested(
        &self,
        present: &[Option<&[u8]>],
        missing: &[(usize, &mut [u8])],
    ) -> Result<(), Error> {
        let mut seen = [false; MAX_FRAGMENTS];
        for &(fragment, _) in missing {
            match present.get(fragment) {
                None => return Err(Error::NoSuchFragment { fragment, total: self.total() }),
                Some(Some(_)) => return Err(Error::AlreadyPresent { fragment }),
                Some(None) if seen[fragment] => return Err(Error::RequestedTwice { fragment }),
                Some(None) => seen[fragment] = true,
            }
        }
        Ok(())
    }
}

fn check_count(expected: usize, found: usize) -> Result<(), Error> {
    if found == expected { Ok(()) } else { Err(Error::FragmentCount { expected, found }) }
}

/// Checks that all fragments, given as number and length, have the same length.
fn check_lengths(mut fragments: impl Iterator<Item = (usize, usize)>) -> Result<(), Error> {
    let Some((_, expected)) = fragments.next() else { return Ok(()) };
    match fragments.find(|(_, found)| *found != expected) {
        None => Ok(()),
        Some((fragment, found)) => Err(Error::FragmentLength { fragment, expected, found }),
    }
}
