//! Discarding an object's data, and looking objects up by content ID. OpenIO calls the former a *drain*; it is
//! unrelated to the drain of a volume.

use crate::{
    Client, Error,
    builder::awaitable,
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use boxed::boxed;
use model::{AccountName, ContainerName, ContentId, ObjectName, Precondition, Version};
use proto::v1::{self, metadata_client::MetadataClient};

impl Client {
    /// Permanently deletes an object's data and keeps its metadata. The object is still listed with its size, and
    /// its properties can be changed. Calls that need the data fail with [`Error::Drained`]. Idempotent.
    pub fn drain_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> DrainObject {
        DrainObject {
            handle: self.handle(account, container),
            object: object.clone(),
            version: None,
            precondition: Precondition::None,
        }
    }

    /// Returns the name and version of the object with this content ID. All other calls address objects by name.
    #[boxed]
    pub async fn resolve_content(
        &self,
        account: &AccountName,
        container: &ContainerName,
        content: &ContentId,
    ) -> Result<(ObjectName, Version), Error> {
        let handle = self.handle(account, container);
        let request = v1::ResolveContentRequest {
            account: account.to_string(),
            container: container.to_string(),
            content: content.0.to_vec(),
        };
        let (metadata, route) = (&handle.metadata, handle.route());
        let response =
            call!(metadata, route, Read, MetadataClient::resolve_content, request).await?;
        Ok((response.object.parse()?, Version(response.version)))
    }
}

/// Permanently deletes an object's data when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct DrainObject {
    handle: ContainerHandle,
    object: ObjectName,
    version: Option<Version>,
    precondition: Precondition,
}

awaitable!(DrainObject => ());

impl DrainObject {
    /// Selects the version. Defaults to the latest.
    pub fn version(mut self, version: Version) -> Self {
        self.version = Some(version);
        self
    }

    /// Sets a precondition on the object.
    pub fn precondition(mut self, precondition: Precondition) -> Self {
        self.precondition = precondition;
        self
    }

    async fn run(self) -> Result<(), Error> {
        let (metadata, route) = (&self.handle.metadata, self.handle.route());
        let request = v1::DrainObjectRequest {
            request_id: metadata.request_id(),
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            object: self.object.to_string(),
            version: self.version.map(|v| v.0),
            precondition: Some(self.precondition.clone().into()),
        };
        call!(metadata, route, Write, MetadataClient::drain_object, request).await?;
        Ok(())
    }
}
