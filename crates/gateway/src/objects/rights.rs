//! The rights of a caller, as its protocol knows them.

use crate::objects::{error::Error, place::Place};
use client::{AccountName, ContainerName, Object};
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

    /// Refuses an object that a link or a manifest names, or the news that it was not `found`. For
    /// protocols whose rights differ among the objects of a container.
    fn permit_object<'a>(
        &'a self,
        _place: Place<'a>,
        _found: Option<&'a Object>,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }

    /// Likewise, refuses the listing of the segments that have a prefix.
    fn permit_prefix<'a>(
        &'a self,
        _account: &'a AccountName,
        _container: &'a ContainerName,
        _prefix: &'a str,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }
}

/// The rights of a caller who may read nothing through links and manifests.
pub struct NothingNamed;

impl Rights for NothingNamed {
    fn permit<'a>(&'a self, _: Action<'a>) -> BoxFuture<'a, Result<Privileges, Error>> {
        Box::pin(async { Err(Error::Denied) })
    }
}

/// The rights of a caller whose own token goes to the store, which refuses all else.
pub struct OfTheStore(pub Privileges);

impl Rights for OfTheStore {
    fn permit<'a>(&'a self, _: Action<'a>) -> BoxFuture<'a, Result<Privileges, Error>> {
        Box::pin(async { Ok(self.0) })
    }
}
