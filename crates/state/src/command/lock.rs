//! Commands of object lock.

use super::{CreateContainer, Flush};
use model::{Condition, ContainerId, ContainerLock, ObjectName, Retention, Version, Which};
use serde::{Deserialize, Serialize};

/// Turns object lock on for a container that keeps versions, or changes its default retention.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockContainer {
    /// Changes an existing container.
    Existing(ContainerId, ContainerLock),
    /// Creates the container with its lock. An existing container is left unchanged.
    New(CreateContainer, ContainerLock),
}

/// Changes the retention or the legal hold of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockObject {
    /// The container, whose object lock must be on.
    pub container: ContainerId,
    pub object: ObjectName,
    /// Conditions on the version.
    pub conditions: Vec<Condition>,
    /// The version.
    pub which: Which,
    /// `None`: unchanged; `Some(None)`: none.
    pub retention: Option<Option<Retention>>,
    /// `None`: unchanged.
    pub hold: Option<bool>,
    /// Allows any change of a governance retention, which can otherwise only be extended.
    pub bypass: bool,
}

/// One step of emptying a container. It resumes after the locked versions that earlier steps skipped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlushUnlocked {
    /// The container and the bounds of the step.
    pub flush: Flush,
    /// The last revision that the previous step visited.
    pub after: Option<(ObjectName, Version)>,
}
