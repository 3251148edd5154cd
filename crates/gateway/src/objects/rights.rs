//! The interface through which each protocol authorizes its callers.

use crate::objects::{address::VersionAddress, error::Error};
use client::{AccountName, ContainerName, Object};
use futures::future::BoxFuture;
use http::Method;

/// An action that needs a right.
#[derive(Debug, Clone, Copy)]
pub struct RequestedAction<'a> {
    /// The HTTP method that stands for the action.
    pub method: &'a Method,
    /// The account.
    pub account: &'a AccountName,
    /// The container, unless the action is about the account itself.
    pub container: Option<&'a ContainerName>,
    /// Whether the action is on an object of that container, rather than on the container itself.
    pub targets_object: bool,
}

/// Rights that come with a permitted action.
#[derive(Debug, Clone, Copy)]
pub struct CallerPrivileges {
    /// Whether the caller may read and change owner-only settings.
    pub is_owner: bool,
    /// Whether the caller is exempt from account quotas.
    pub is_quota_exempt: bool,
}

/// The rights of a caller.
pub trait CallerRights: Send + Sync {
    /// Authorizes an action.
    fn permit<'a>(
        &'a self,
        action: RequestedAction<'a>,
    ) -> BoxFuture<'a, Result<CallerPrivileges, Error>>;

    /// Authorizes reading a symlink target or segment or, if `_object` is `None`, learning that it does not exist. Only
    /// protocols with per-object rights override this.
    fn permit_object<'a>(
        &'a self,
        _address: VersionAddress<'a>,
        _object: Option<&'a Object>,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }

    /// Authorizes listing the segments with a prefix. Only protocols with per-object rights override this.
    fn permit_prefix<'a>(
        &'a self,
        _account: &'a AccountName,
        _container: &'a ContainerName,
        _prefix: &'a str,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }
}

/// Rights that deny following any symlink or manifest.
pub struct NoTargetRights;

impl CallerRights for NoTargetRights {
    fn permit<'a>(
        &'a self,
        _: RequestedAction<'a>,
    ) -> BoxFuture<'a, Result<CallerPrivileges, Error>> {
        Box::pin(async { Err(Error::Denied) })
    }
}

/// The rights of a caller whose own token is passed to the metadata nodes, which do the authorization.
pub struct ClusterEnforcedRights(pub CallerPrivileges);

impl CallerRights for ClusterEnforcedRights {
    fn permit<'a>(
        &'a self,
        _: RequestedAction<'a>,
    ) -> BoxFuture<'a, Result<CallerPrivileges, Error>> {
        Box::pin(async { Ok(self.0) })
    }
}
