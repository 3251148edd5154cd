//! AWS's Security Token Service. `iam` reads and authenticates the calls, and `s3::authenticate` accepts the keys.
//!
//! - `actions`: the four calls.
//! - `assume`: who gets which session. The console's single sign-on uses it too.

mod actions;
pub mod assume;

pub(crate) use actions::run;
