//! `update_object` and `touch_object`: changes of single properties, and of the modification time.

use crate::{
    Client, Error,
    builder::{PropertyEdits, awaitable, changes_properties, expiry_to},
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use futures::{
    FutureExt,
    future::{BoxFuture, pending},
};
use model::{AccountName, ContainerName, ObjectName, Rules, Version};
use proto::v1::{self, metadata_client::MetadataClient};
use std::{
    pin::Pin,
    task::{Context, Poll},
};

impl Client {
    /// Prefer [`Client::set_object_metadata`], which has conditions, tags and headers, but replaces all properties at once.
    ///
    /// Changes single properties of an object, its media type or its expiry.
    pub fn update_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> UpdateObject {
        UpdateObject {
            handle: self.handle(account, container),
            object: object.clone(),
            version: None,
            changes: PropertyEdits::default(),
            mime_type: None,
            delete_at: None,
        }
    }

    /// Updates an object's modification time, and nothing else. The bucket's webhooks receive
    /// the object's `ObjectCreated` event again.
    pub fn touch_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> TouchObject {
        let update = Some(self.update_object(account, container, object));
        TouchObject { update, running: pending().boxed() }
    }
}

/// Changes an object's metadata atomically when awaited. Without any changes, it touches the object.
#[must_use = "nothing happens until it is awaited"]
pub struct UpdateObject {
    handle: ContainerHandle,
    object: ObjectName,
    version: Option<Version>,
    changes: PropertyEdits,
    mime_type: Option<String>,
    delete_at: Option<Option<u64>>,
}

changes_properties!(UpdateObject);
awaitable!(UpdateObject => ());

impl UpdateObject {
    /// Selects the version to change. Defaults to the latest.
    pub fn version(mut self, version: Version) -> Self {
        self.version = Some(version);
        self
    }

    /// Sets the media type.
    pub fn mime_type(mut self, mime_type: impl Into<String>) -> Self {
        self.mime_type = Some(mime_type.into());
        self
    }

    /// Sets the version's expiry in seconds since 1970; `None` removes it.
    pub fn delete_at(mut self, seconds: Option<u64>) -> Self {
        self.delete_at = Some(seconds);
        self
    }

    async fn run(self) -> Result<(), Error> {
        if self.delete_at.is_some() && self.handle.rules == Some(Rules::Swift) {
            return Err(Error::invalid(
                "under Swift's rules, only `set_object_metadata` can change an expiry",
            ));
        }
        let metadata = &self.handle.metadata;
        let request = v1::UpdateObjectRequest {
            request_id: metadata.request_id(),
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            object: self.object.to_string(),
            version: self.version.map(|v| v.0),
            properties: Some(self.changes.clone().into_message()),
            mime_type: self.mime_type,
            delete_at: expiry_to(self.delete_at),
        };
        let route = self.handle.route();
        call!(metadata, route, Write, MetadataClient::update_object, request).await?;
        Ok(())
    }
}

/// Updates an object's modification time when awaited. Unlike the other builders, this type implements `Future`.
#[must_use = "nothing happens until it is awaited"]
pub struct TouchObject {
    /// The update, until the first poll starts it.
    update: Option<UpdateObject>,
    running: BoxFuture<'static, Result<(), Error>>,
}

impl TouchObject {
    /// Selects the version to touch. Defaults to the latest.
    pub fn version(mut self, version: Version) -> Self {
        self.update = self.update.map(|update| update.version(version));
        self
    }
}

impl Future for TouchObject {
    type Output = Result<(), Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        if let Some(update) = self.update.take() {
            self.running = update.into_future();
        }
        self.running.as_mut().poll(cx)
    }
}
