//! Resolves container IDs to names. The mapping never changes, so it is cached.

use crate::{
    Client, Error,
    rpc::metadata::{CallRoute, call},
};
use boxed::boxed;
use model::{AccountName, Container, ContainerId, ContainerName};
use proto::v1::{self, metadata_client::MetadataClient};

/// The capacity of the cache, which is cleared when it is full.
const MAX_CACHED_NAMES: usize = 10_000;

impl Client {
    /// Returns the account and the name of the container with this ID. All other calls address containers by name.
    ///
    /// # Errors
    /// [`Error::NoSuchContainer`] if there is no such container. Results are cached, so the call may succeed for a
    /// container that has since been deleted.
    #[boxed]
    pub async fn resolve_container(
        &self,
        id: &ContainerId,
    ) -> Result<(AccountName, ContainerName), Error> {
        let names = &self.inner.container_names.0;
        if let Some(cached) = names.lock().get(id) {
            return Ok(cached.clone());
        }
        let request = v1::ContainerRequest { id: id.0.to_vec(), ..Default::default() };
        let route = CallRoute::Slot(id.slot());
        let response =
            call!(self.inner.metadata, route, Read, MetadataClient::show_container, request)
                .await?;
        let container = Container::try_from(response)?;
        let resolved = (container.account, container.name);
        let mut names = names.lock();
        if names.len() >= MAX_CACHED_NAMES {
            names.clear();
        }
        names.insert(*id, resolved.clone());
        Ok(resolved)
    }
}
