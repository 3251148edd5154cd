//! The policy actions that Swift's requests stand for. No I/O.

use crate::{
    objects::{address::VersionAddress, audit_trail::event_on},
    swift::path::SwiftTarget,
};
use audit::Event;
use client::{AccountName, ContainerName, ObjectName, Tags, Which};
use http::Method;
use model::Action;
use s3::access::{Keys, swift};

/// One action that a request needs.
#[derive(Clone, Copy)]
pub struct SwiftAction<'a> {
    /// The method, by which roles, ACLs and signatures decide.
    pub method: &'a Method,
    /// The action, by which policies decide.
    pub name: Action,
    pub account: &'a AccountName,
    /// The container, unless the action is on the account.
    pub container: Option<&'a ContainerName>,
    pub object: Option<&'a ObjectName>,
    /// The object's version.
    pub which: Which,
    /// Whether the action is on all objects of the container, or on all containers of the account.
    pub keys: Keys<'a>,
    /// A listing's prefix.
    pub prefix: Option<&'a str>,
    /// The tags of a new object.
    pub tags: Option<&'a Tags>,
    /// Whether a write fails if the object exists.
    pub if_absent: bool,
    /// Whether roles and ACLs allow the action only to the account's owners.
    pub needs_owner: bool,
}

impl<'a> SwiftAction<'a> {
    /// A method on an account, a container or an object.
    pub fn new(
        method: &'a Method,
        account: &'a AccountName,
        container: Option<&'a ContainerName>,
        object: Option<&'a ObjectName>,
    ) -> Self {
        let name = match (container, object, method.as_str()) {
            (_, Some(_), "GET" | "HEAD" | "COPY") => Action::GetObject,
            (_, Some(_), "DELETE") => Action::DeleteObject,
            (_, Some(_), _) => Action::PutObject,
            (Some(_), _, "GET") => Action::ListBucket,
            (Some(_), _, "HEAD") => Action::GetBucketLocation,
            (Some(_), _, "PUT") => Action::CreateBucket,
            (Some(_), _, "DELETE") => Action::DeleteBucket,
            (Some(_), ..) => Action::PutBucketTagging,
            (None, _, "GET" | "HEAD") => Action::ListAllMyBuckets,
            (None, ..) => Action::CairnUpdateAccount,
        };
        Self {
            method,
            name,
            account,
            container,
            object,
            which: Which::Current,
            keys: Keys::Named,
            prefix: None,
            tags: None,
            if_absent: false,
            needs_owner: false,
        }
    }

    /// A method on the target of a path.
    pub fn on_target(method: &'a Method, target: &'a SwiftTarget) -> Self {
        Self::new(method, &target.account.name, target.container.as_ref(), target.object.as_ref())
    }

    /// A method on an object or one of its versions.
    pub fn on_object(method: &'a Method, address: VersionAddress<'a>) -> Self {
        let VersionAddress { account, container, object, which } = address;
        let action = Self::new(method, account, Some(container), Some(object));
        let name = match action.name {
            _ if which == Which::Current => return action,
            Action::GetObject => Action::GetObjectVersion,
            Action::DeleteObject => Action::DeleteObjectVersion,
            name => name,
        };
        // A PUT makes the version current, and so uncovers it.
        let needs_owner = swift::needs_owner(name) || name == Action::PutObject;
        Self { name, which, needs_owner, ..action }
    }

    /// Listing the names with a prefix.
    pub fn listing(
        account: &'a AccountName,
        container: &'a ContainerName,
        prefix: &'a str,
    ) -> Self {
        Self { prefix: Some(prefix), ..Self::new(&Method::GET, account, Some(container), None) }
    }

    /// Another action that the same request needs. An account's ACL and keys open all its containers.
    pub fn named(self, name: Action) -> Self {
        let opens_all = self.container.is_none()
            && [Action::GetBucketAcl, Action::PutBucketAcl].contains(&name);
        Self { name, keys: if opens_all { Keys::All("") } else { self.keys }, ..self }
    }

    /// The action for the audit log.
    pub fn event(&self) -> Event<'a> {
        event_on(self.name, Some(self.account), self.container, self.object)
    }
}
