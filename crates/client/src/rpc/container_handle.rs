//! A reference to one container, through which requests about it are routed.

use crate::{
    Error,
    rpc::metadata::{CallRoute, MetadataRpc, call},
};
use model::{AccountName, Container, ContainerName, ContainerRole, JobId, Rules};
use proto::v1::{self, metadata_client::MetadataClient};
use std::sync::Arc;

/// A container handle: account and container name, with the metadata client.
#[derive(Clone)]
pub struct ContainerHandle {
    pub(crate) metadata: Arc<MetadataRpc>,
    pub(crate) account: AccountName,
    pub(crate) container: ContainerName,
    /// The calling client's protocol rules.
    pub(crate) rules: Option<Rules>,
    /// The session on whose behalf a replica is written.
    pub(crate) session: Option<JobId>,
}

impl ContainerHandle {
    pub fn route(&self) -> CallRoute<'_> {
        CallRoute::container(&self.account, &self.container)
    }

    /// Creates the container, unless it exists.
    pub(crate) async fn create_container(&self) -> Result<(), Error> {
        let request = v1::CreateContainerRequest {
            request_id: self.metadata.request_id(),
            account: self.account.to_string(),
            container: self.container.to_string(),
            ..Default::default()
        };
        let (metadata, route) = (&self.metadata, self.route());
        call!(metadata, route, Write, MetadataClient::create_container, request).await?;
        Ok(())
    }

    /// Fetches the container's metadata.
    pub(crate) async fn show(&self) -> Result<Container, Error> {
        Ok(self.show_with_role().await?.0)
    }

    pub(crate) async fn show_with_role(&self) -> Result<(Container, ContainerRole), Error> {
        let response = self.fetch().await?;
        let role = response.role.unwrap_or_default().into();
        Ok((response.try_into()?, role))
    }

    pub async fn fetch(&self) -> Result<v1::Container, Error> {
        let request = v1::ContainerRequest {
            account: self.account.to_string(),
            container: self.container.to_string(),
            id: Vec::new(),
        };
        let (metadata, route) = (&self.metadata, self.route());
        call!(metadata, route, Read, MetadataClient::show_container, request).await
    }
}
