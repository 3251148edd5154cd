//! Addresses of objects and versions.

use client::{AccountName, ContainerName, ObjectName, Which};
use std::fmt;

/// An object's account, container and name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FullObjectName {
    pub account: AccountName,
    pub container: ContainerName,
    pub object: ObjectName,
}

impl fmt::Display for FullObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { account, container, object } = self;
        write!(f, "{container}/{object} of account {account}")
    }
}

impl FullObjectName {
    /// The address of the object's current version.
    pub fn address(&self) -> VersionAddress<'_> {
        let Self { account, container, object } = self;
        VersionAddress { account, container, object, which: Which::Current }
    }
}

/// The address of an object's version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VersionAddress<'a> {
    pub account: &'a AccountName,
    pub container: &'a ContainerName,
    pub object: &'a ObjectName,
    pub which: Which,
}

impl VersionAddress<'_> {
    /// An owned copy of the object's full name, without the version.
    pub fn full_name(self) -> FullObjectName {
        let Self { account, container, object, .. } = self;
        FullObjectName {
            account: account.clone(),
            container: container.clone(),
            object: object.clone(),
        }
    }
}
