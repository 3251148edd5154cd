//! The layout of a cluster: the cluster map, its metadata nodes, and its volumes with their locations, classes and
//! status.

pub mod absence;
pub(crate) mod capacity;
pub(crate) mod class;
pub(crate) mod disks;
pub(crate) mod goal;
pub(crate) mod location;
pub(crate) mod map;
pub(crate) mod members;
pub(crate) mod redundancy;
pub(crate) mod sets;
pub mod trial;
pub mod volume_start;
pub(crate) mod volume_status;
