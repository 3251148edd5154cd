//! The tokens of STS: the session tokens that Cairn issues, and the web identity tokens of OIDC providers.

mod key_set;
mod session_token;
#[cfg(test)]
mod tests;
mod web_token;

pub use key_set::KeySet;
pub use session_token::{SessionKey, TemporaryKey};
pub use web_token::{VerifiedToken, WebToken, referred_claim};
