//! The interface through which each protocol authorizes its callers.

use crate::objects::{address::VersionAddress, error::Error};
use client::{AccountName, ContainerName, Object};
use futures::future::BoxFuture;

/// Rights that come with a permitted action.
#[derive(Debug, Clone, Copy)]
pub struct CallerPrivileges {
    /// Whether the caller may read and change owner-only settings.
    pub is_owner: bool,
    /// Whether the caller is exempt from account quotas.
    pub is_quota_exempt: bool,
    /// Whether the caller belongs to the bucket's account, and so learns which quota a write exceeds.
    pub sees_quotas: bool,
}

/// A pending authorization.
pub type Permission<'a> = BoxFuture<'a, Result<(), Error>>;

/// The rights of a caller to the objects that a read passes through.
pub trait CallerRights: Send + Sync {
    /// Authorizes reading an object or, if `object` is `None`, learning that it does not exist.
    fn permit_object<'a>(
        &'a self,
        address: VersionAddress<'a>,
        object: Option<&'a Object>,
    ) -> Permission<'a>;

    /// Authorizes listing the segments with a prefix.
    fn permit_prefix<'a>(
        &'a self,
        account: &'a AccountName,
        container: &'a ContainerName,
        prefix: &'a str,
    ) -> Permission<'a>;
}

/// Rights that deny resolving any name, and so following any symlink or manifest.
pub struct NoTargetRights;

impl CallerRights for NoTargetRights {
    fn permit_object<'a>(&'a self, _: VersionAddress<'a>, _: Option<&'a Object>) -> Permission<'a> {
        Box::pin(async { Err(Error::Denied) })
    }

    fn permit_prefix<'a>(
        &'a self,
        _: &'a AccountName,
        _: &'a ContainerName,
        _: &'a str,
    ) -> Permission<'a> {
        Box::pin(async { Err(Error::Denied) })
    }
}

/// The rights of a caller whose own token is passed to the metadata nodes, which do the authorization.
pub struct ClusterEnforcedRights;

impl CallerRights for ClusterEnforcedRights {
    fn permit_object<'a>(&'a self, _: VersionAddress<'a>, _: Option<&'a Object>) -> Permission<'a> {
        Box::pin(async { Ok(()) })
    }

    fn permit_prefix<'a>(
        &'a self,
        _: &'a AccountName,
        _: &'a ContainerName,
        _: &'a str,
    ) -> Permission<'a> {
        Box::pin(async { Ok(()) })
    }
}
