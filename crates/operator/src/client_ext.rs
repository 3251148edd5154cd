//! The entry points, as methods of the client.

use crate::{cluster::Cluster, rewind::RewindContainer, sites::Sites};
use client::Client;
use model::{AccountName, ContainerName};

/// Adds the operator's calls to [`Client`].
pub trait ClientExt {
    /// Returns the API for administering the cluster. Most of its calls are for operators.
    fn cluster(&self) -> Cluster;

    /// Plans how to make every object as it was at the time `to`, in microseconds since 1970.
    /// [`RewindContainer::apply`] carries out the plan. The container must keep all versions.
    ///
    /// # Errors
    /// [`Error::Conflict`](client::Error::Conflict) about [`Subject::Object`](model::Subject::Object), also for a
    /// plan, if the time is in the container's [lost history](Client::lost_history), unless
    /// [`RewindContainer::accept_loss`] is set.
    fn rewind_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
        to: u64,
    ) -> RewindContainer;

    /// Returns the API for remotes and account mirrors.
    #[doc(hidden)]
    fn sites(&self) -> Sites;
}

impl ClientExt for Client {
    #[inline]
    fn cluster(&self) -> Cluster {
        Cluster::of(self)
    }

    fn rewind_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
        to: u64,
    ) -> RewindContainer {
        RewindContainer::new(self, account, container, to)
    }

    fn sites(&self) -> Sites {
        Sites::of(self)
    }
}
