//! Counters that notice an underflow.
//!
//! Counters decide things: a container without objects can be deleted, and the trash is purged only while no repair
//! waits. So a counter that has drifted must leave a trace. It must not be fatal, though, because all replicas would
//! halt at the same entry.

use crate::txn::Txn;
use std::ops::Sub;

/// A command has subtracted more from a counter than the counter held. The counter was wrong, and is now 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Underflow {
    /// The record and the field, such as `container.objects`.
    pub counter: &'static str,
    /// By how much the counter was too low, at least.
    pub missing: u64,
}

impl Txn<'_> {
    /// Subtracts `amount` from a counter. Stops at 0, and then notes an [`Underflow`].
    pub(crate) fn decrease<N>(&mut self, name: &'static str, counter: &mut N, amount: N)
    where
        N: Copy + Default + Ord + Sub<Output = N> + TryInto<u64>,
    {
        if amount <= *counter {
            *counter = *counter - amount;
        } else {
            let missing = (amount - *counter).try_into().unwrap_or(u64::MAX);
            self.underflows.push(Underflow { counter: name, missing });
            *counter = N::default();
        }
    }
}
