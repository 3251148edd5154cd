//! AWS's Security Token Service. `serve` reads and authenticates the calls, and the gateway accepts the keys.
//!
//! - `actions`: the four calls.
//! - `assume`: who gets which session. The console's single sign-on uses it too.

mod actions;
pub mod assume;

pub(crate) use actions::run;
