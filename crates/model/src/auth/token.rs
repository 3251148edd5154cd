//! The purposes of single-use tokens.

use crate::UserName;
use serde::{Deserialize, Serialize};

/// The purpose of a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenKind {
    /// Lets a machine join the cluster and receive the cluster secret.
    Machine,
    /// Logs a browser in to the console as this user.
    Console(UserName),
}

impl TokenKind {
    /// Maximum lifetime of a token, in seconds.
    pub const MAX_SECONDS: u64 = 24 * 3600;
}
