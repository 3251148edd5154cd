//! The rights of a caller, as its protocol knows them.

use crate::objects::error::Error;
use client::{AccountName, ContainerName};
use futures::future::BoxFuture;
use http::Method;

/// An action that needs a right.
#[derive(Debug, Clone, Copy)]
pub struct Action<'a> {
    /// The method of a request that asks for it.
    pub method: &'a Method,
    /// The account.
    pub account: &'a AccountName,
    /// The container, unless the action is about the account itself.
    pub container: Option<&'a ContainerName>,
    /// Whether the action is about an object of that container.
    pub in_object: bool,
}

/// Rights that come with a permitted action.
#[derive(Debug, Clone, Copy)]
pub struct Privileges {
    /// Whether settings that are the owner's business may be seen and changed.
    pub owner: bool,
    /// Whether the quotas of accounts do not hold for the caller.
    pub exceeds_quotas: bool,
}

/// The rights of a caller.
pub trait Rights: Send + Sync {
    /// Refuses an action that the caller has no right to.
    fn permit<'a>(&'a self, action: Action<'a>) -> BoxFuture<'a, Result<Privileges, Error>>;
}
