//! The facts of a request that go with its command to the store.

use client::{Cause, Condition};

/// The request behind a change.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// The conditions of the change.
    pub conditions: Vec<Condition>,
    /// Its sender, for notifications.
    pub cause: Option<Cause>,
    /// A hash that all tries of an SDK's call share, and the number of this try, from 1.
    pub attempt: Option<([u8; 32], u32)>,
}

/// Adds a [`Request`] to a call of the client library. The calls share these methods, but no trait.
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
