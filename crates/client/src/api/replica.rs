//! The calls with which gateways write a replica, compare versions and look up aliases. They need the cluster secret, and
//! are not part of the stable API.

mod heal;
mod sync;

pub use sync::{SyncData, SyncObject};

use crate::{
    Client, Error, Source,
    api::multipart::{CreateUpload, PutPart},
    management::replication::{Replication, replication_call},
    rpc::{
        container_handle::ContainerHandle, context::ClientContext, metadata::call,
        upload_handle::upload_error,
    },
};
use boxed::boxed;
use model::{
    AccountName, Container, ContainerLock, ContainerName, ContainerRole, DetailsPage, DetailsQuery,
    JobId, MAX_DETAILS, ObjectName, Peer, ReplicaStatus, Upload, UploadId, Version, Versioning,
};
use proto::{
    convert::{peer_from, versioning_to},
    v1::{
        self,
        replicas_client::ReplicasClient,
        update_session_request::{AbortUpload, Progress, Update},
    },
};
use std::sync::Arc;

#[doc(hidden)]
impl Client {
    /// Like [`Self::show_container`], with the container's part in replication and imports. Open to users.
    #[boxed]
    pub async fn show_container_with_role(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(Container, ContainerRole), Error> {
        self.handle(account, container).show_with_role().await
    }
}

#[doc(hidden)]
impl Replication {
    /// Returns a page of the container's versions with all their attributes.
    #[boxed]
    pub async fn details(&self, query: &DetailsQuery) -> Result<DetailsPage, Error> {
        let page = replication_call!(
            self.handle,
            list_version_details,
            ListVersionDetailsRequest { query: Some(query.into()) }
        )?;
        Ok(page.try_into()?)
    }

    /// Returns the alias of each version that exists and has one.
    #[boxed]
    pub async fn aliases(
        &self,
        versions: &[(ObjectName, Version)],
    ) -> Result<Vec<Option<String>>, Error> {
        let items = Vec::from_iter(versions.iter().map(|(name, version)| v1::VersionAlias {
            object: name.to_string(),
            version: Some(version.0),
            alias: None,
        }));
        Ok(self.look_up(&items).await?.into_iter().map(|item| item.alias).collect())
    }

    /// Returns the version of each alias that exists.
    #[boxed]
    pub async fn resolve_aliases(
        &self,
        aliases: &[(ObjectName, String)],
    ) -> Result<Vec<Option<Version>>, Error> {
        let items = Vec::from_iter(aliases.iter().map(|(name, alias)| v1::VersionAlias {
            object: name.to_string(),
            version: None,
            alias: Some(alias.clone()),
        }));
        Ok(self.look_up(&items).await?.into_iter().map(|item| item.version.map(Version)).collect())
    }

    async fn look_up(&self, items: &[v1::VersionAlias]) -> Result<Vec<v1::VersionAlias>, Error> {
        let mut found = Vec::new();
        for items in items.chunks(MAX_DETAILS) {
            let response = replication_call!(
                self.handle,
                look_up_aliases,
                LookUpAliasesRequest { items: items.to_vec() }
            )?;
            found.extend(response.items);
        }
        Ok(found)
    }

    /// Opens a session as in [`model::ReplicaAction::Open`], and returns its ID and the replica's identity. The caller
    /// checks that it serves the replica's user.
    #[boxed]
    pub async fn open(
        &self,
        source: Peer,
        discard: bool,
        versioning: Versioning,
        lock: Option<ContainerLock>,
    ) -> Result<(JobId, Peer), Error> {
        let opened = replication_call!(
            self.handle,
            open_session,
            OpenSessionRequest {
                request_id: self.handle.metadata.request_id(),
                source: Some(source.into()),
                discard,
                versioning: versioning_to(versioning),
                lock: lock.map(Into::into),
            }
        )?;
        Ok((JobId::try_from(&opened.session[..])?, peer_from(opened.identity)?))
    }

    /// Returns a handle for an open session. Sends no request.
    pub fn session(&self, id: JobId) -> ReplicaSession {
        let handle = ContainerHandle { session: Some(id), ..self.handle.clone() };
        ReplicaSession { client: self.client.clone(), handle }
    }
}

/// The session that writes a replica. Once it has ended, its calls fail with an [`Error::replica_refusal`].
#[doc(hidden)]
#[derive(Clone)]
pub struct ReplicaSession {
    client: Arc<ClientContext>,
    handle: ContainerHandle,
}

impl ReplicaSession {
    /// Returns the replica's state.
    #[boxed]
    pub async fn status(&self) -> Result<ReplicaStatus, Error> {
        let (metadata, route) = (&self.handle.metadata, self.handle.route());
        let status = call!(metadata, route, Read, ReplicasClient::show_session, self.message());
        Ok(status.await?.try_into()?)
    }

    /// Sets [`ReplicaStatus::complete_up_to`] and [`model::Checkpoints::received`].
    #[boxed]
    pub async fn progress(
        &self,
        complete_up_to: Option<u64>,
        checkpoint: u64,
    ) -> Result<(), Error> {
        self.update(Update::Progress(Progress { complete_up_to, checkpoint })).await
    }

    /// Starts a multipart upload, which outlasts the session. [`SyncData::Parts`] completes it.
    pub fn create_upload(&self, object: &ObjectName) -> CreateUpload {
        CreateUpload::new(self.handle.clone(), object, self.handle.session)
    }

    /// Uploads a part. Its bytes are stored as they are, except with [`PutPart::encrypt_with`].
    pub fn put_part(&self, upload: &Upload, number: u32, source: impl Into<Source>) -> PutPart {
        PutPart::new(self.client.clone(), self.handle.clone(), upload, number, source.into())
    }

    /// Aborts a multipart upload.
    #[boxed]
    pub async fn abort_upload(&self, object: &ObjectName, upload: UploadId) -> Result<(), Error> {
        let abort = AbortUpload { object: object.to_string(), upload: upload.0.to_vec() };
        self.update(Update::AbortUpload(abort)).await.map_err(upload_error)
    }

    async fn update(&self, update: Update) -> Result<(), Error> {
        let (metadata, route) = (&self.handle.metadata, self.handle.route());
        let request = v1::UpdateSessionRequest {
            request_id: metadata.request_id(),
            session: Some(self.message()),
            update: Some(update),
        };
        call!(metadata, route, Write, ReplicasClient::update_session, request).await?;
        Ok(())
    }

    fn message(&self) -> v1::SessionRef {
        v1::SessionRef {
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            id: self.handle.session.map(|id| id.0.to_vec()).unwrap_or_default(),
        }
    }
}
