//! Commands of object lock, from feature level 4 on.

use super::{CreateContainer, Flush};
use model::{Condition, ContainerId, ContainerLock, ObjectName, Retention, Version, Which};
use serde::{Deserialize, Serialize};

/// Turns object lock on for a container that keeps versions, or changes its default retention.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockContainer {
    /// Of a container that exists.
    Existing(ContainerId, ContainerLock),
    /// Makes the container with its lock. One that exists stays as it is.
    New(CreateContainer, ContainerLock),
}

/// Changes the retention or the legal hold of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockObject {
    /// The container, whose object lock must be on.
    pub container: ContainerId,
    /// The object's name.
    pub object: ObjectName,
    /// Conditions on the version.
    pub conditions: Vec<Condition>,
    /// The version.
    pub which: Which,
    /// `None`: unchanged; `Some(None)`: none.
    pub retention: Option<Option<Retention>>,
    /// `None`: unchanged.
    pub hold: Option<bool>,
    /// Allows every change of a governance retention, which can only be prolonged otherwise.
    pub bypass: bool,
}

/// A flush that goes on behind the locked versions that earlier steps have passed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlushUnlocked {
    /// The container and the bounds of the step.
    pub flush: Flush,
    /// The last revision that the step before looked at.
    pub after: Option<(ObjectName, Version)>,
}
