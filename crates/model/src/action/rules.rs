//! The columns of the table of actions.

use super::Action;
use crate::{Permission, Right};

/// The service that the name of an action begins with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    /// `s3:`
    S3,
    /// `cairn:`. Only a base role grants such an action, and a policy can only deny it.
    Cairn,
    /// `iam:`
    Iam,
    /// `sts:`
    Sts,
    /// `kms:`
    Kms,
}

/// What an action of S3 or IAM does to its resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    /// Gets or lists.
    Read,
    /// Stores an object or a setting.
    Put,
    /// Deletes one.
    Delete,
    /// Any other action.
    Other,
}

/// The resource of an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource {
    /// An object.
    Object,
    /// A bucket.
    Bucket,
    /// An account as a whole.
    Account,
    /// An identity, a KMS key or the cluster.
    Service,
}

/// The resource whose owner and ACL must permit an action of S3.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// The bucket.
    Bucket,
    /// The object.
    Object,
    /// The bucket; the initiator and the owner of the open multipart upload are permitted too.
    Upload,
}

/// How the native API or the console decides an action in an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NativeRule {
    /// The API has no such call.
    NoCall,
    /// A base role with the right suffices, and so does an Allow.
    RoleOrAllow(Right),
    /// No policy replaces the base role.
    Role(Right),
    /// No policy replaces the base role that the action's RPC declares.
    RoleOfRpc,
    /// The base role counts as in S3.
    AsInS3,
    /// The response to another action has the value, unless a policy denies this one.
    FilteredFrom(Action),
}

/// Which policies can name an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Spelling {
    /// Any policy.
    Known,
    /// Only a wildcard matches the action.
    Unlisted,
}

/// The row of an action. Whatever a row omits grants nothing.
#[derive(Debug, Clone, Copy)]
pub struct Rules {
    /// The service.
    pub service: Service,
    /// What the action does.
    pub verb: Verb,
    /// Its resource.
    pub resource: Resource,
    /// Which policies can name it.
    pub spelling: Spelling,
    /// In S3, a base role with this right needs no Allow.
    pub right: Right,
    /// In S3, the resource whose owner must permit the action.
    pub owner: Owner,
    /// In S3, the permission in that resource's ACL that grants the action.
    pub permission: Option<Permission>,
    /// The rule of the native API.
    pub native: NativeRule,
    /// The rule of the console.
    pub console: NativeRule,
    /// The method of Swift's request, by which roles and ACLs decide; `None` if Swift has no such request.
    pub swift_method: Option<&'static str>,
}

const fn row(service: Service, verb: Verb, resource: Resource) -> Rules {
    Rules {
        service,
        verb,
        resource,
        spelling: Spelling::Known,
        right: Right::Manage,
        owner: Owner::Bucket,
        permission: None,
        native: NativeRule::NoCall,
        console: NativeRule::NoCall,
        swift_method: None,
    }
}

pub(super) const fn s3(verb: Verb, resource: Resource, right: Right) -> Rules {
    Rules { right, ..row(Service::S3, verb, resource) }
}

pub(super) const fn cairn(resource: Resource) -> Rules {
    row(Service::Cairn, Verb::Other, resource).native(NativeRule::RoleOfRpc)
}

pub(super) const fn iam(verb: Verb) -> Rules {
    row(Service::Iam, verb, Resource::Service)
}

pub(super) const fn sts() -> Rules {
    row(Service::Sts, Verb::Other, Resource::Service)
}

pub(super) const fn kms() -> Rules {
    row(Service::Kms, Verb::Other, Resource::Service)
}

impl Rules {
    pub(super) const fn owner(self, owner: Owner) -> Self {
        Self { owner, ..self }
    }

    pub(super) const fn acl(self, permission: Permission) -> Self {
        Self { permission: Some(permission), ..self }
    }

    /// The rule of the native API, and of the console unless [`Self::console()`] follows.
    pub(super) const fn native(self, native: NativeRule) -> Self {
        Self { native, console: native, ..self }
    }

    pub(super) const fn console(self, console: NativeRule) -> Self {
        Self { console, ..self }
    }

    pub(super) const fn swift(self, method: &'static str) -> Self {
        Self { swift_method: Some(method), ..self }
    }

    pub(super) const fn unlisted(self) -> Self {
        Self { spelling: Spelling::Unlisted, ..self }
    }
}
