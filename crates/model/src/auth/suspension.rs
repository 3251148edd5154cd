//! Suspensions, with which an operator locks out a user or a whole account.

use crate::{Error, rejection};
use serde::{Deserialize, Serialize};

/// Why a user or IAM role is locked out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Suspension {
    /// The user is suspended, and possibly its account too.
    User,
    /// The account is suspended.
    Account,
}

impl Suspension {
    /// The reason of a denial, as in the audit log.
    pub fn reason(self) -> &'static str {
        match self {
            Self::User => "the user is suspended",
            Self::Account => "the account is suspended",
        }
    }

    /// The error for a login with the right key.
    pub fn login_error(self) -> Error {
        match self {
            Self::User => rejection::suspended("the user"),
            Self::Account => rejection::suspended("the user's account"),
        }
    }
}
