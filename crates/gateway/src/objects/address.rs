//! Where objects are.

use client::{AccountName, ContainerName, ObjectName, Which};
use std::fmt;

/// An object by its names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Names {
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The object.
    pub object: ObjectName,
}

impl fmt::Display for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { account, container, object } = self;
        write!(f, "{container}/{object} of account {account}")
    }
}

impl Names {
    /// Where its current version is.
    pub fn place(&self) -> Place<'_> {
        let Self { account, container, object } = self;
        Place { account, container, object, which: Which::Current }
    }
}

/// Where an object is.
#[derive(Debug, Clone, Copy)]
pub struct Place<'a> {
    /// The account.
    pub account: &'a AccountName,
    /// The container.
    pub container: &'a ContainerName,
    /// The object.
    pub object: &'a ObjectName,
    /// The revision.
    pub which: Which,
}

impl Place<'_> {
    /// The names alone.
    pub fn names(self) -> Names {
        let Self { account, container, object, .. } = self;
        Names { account: account.clone(), container: container.clone(), object: object.clone() }
    }
}
