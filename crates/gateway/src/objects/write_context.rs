//! The context that a write passes to the metadata nodes with its command.

use client::{Cause, Condition};

/// The preconditions, sender and idempotency key of a write.
#[derive(Debug, Clone, Default)]
pub struct ChangeContext {
    /// The preconditions.
    pub conditions: Vec<Condition>,
    /// The sender, for notifications.
    pub cause: Option<Cause>,
    /// A hash shared by all attempts of an SDK call, and this attempt's number, from 1.
    pub attempt: Option<([u8; 32], u32)>,
}

/// Adds a [`ChangeContext`] to a call of the client library. The calls share these methods, but no trait.
macro_rules! requested {
    ($call:expr, $request:expr) => {{
        let (mut call, request) = ($call, $request);
        for condition in request.conditions {
            call = call.condition(condition);
        }
        if let Some(cause) = request.cause {
            call = call.cause(cause);
        }
        match request.attempt {
            Some((key, number)) => call.repeatable(key, number),
            None => call,
        }
    }};
}

pub(crate) use requested;
