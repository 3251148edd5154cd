//! Code that exists only for the data and the clients of older releases.
//!
//! - `clock`: checks expiry against the leader's clock, which entries below feature level 2 do not carry.
//! - `commands`: commands of release 0.1 that newer ones replace.
//! - `format1`: the meaning of the records that release 0.1 wrote.
//! - `messages`: the error messages that releases 0.1 and 0.2 record.

mod clock;
pub(crate) mod commands;
pub(crate) mod format1;
pub(crate) mod messages;
