//! Authentication and authorization: users, access keys, tokens, capabilities, and the rights that each call needs.

pub(crate) mod access_keys;
pub(crate) mod capabilities;
pub(crate) mod master_key;
pub(crate) mod properties;
pub(crate) mod rights;
pub(crate) mod tokens;
pub(crate) mod users;
