//! Starts a multipart upload.

use crate::{
    Client, Error,
    builder::awaitable,
    rpc::{container_handle::ContainerHandle, metadata::call},
    write::{
        commit::DEFAULT_MEDIA_TYPE,
        encrypt::{KeySource, default_key, needs_encryption},
    },
};
use model::{
    AccountName, ContainerName, Description, JobId, Lock, ObjectName, PolicyName, Protection,
    UploadId, UserName,
};
use proto::{
    convert::{lock_to, protection_to},
    v1::{self, uploads_client::UploadsClient},
};

impl Client {
    /// Starts a multipart upload in an existing container. The upload stays open, and its parts count against the
    /// quota, until it is completed or aborted.
    pub fn create_upload(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> CreateUpload {
        CreateUpload::new(self.handle(account, container), object, None)
    }
}

/// Starts a multipart upload when awaited, and returns its ID.
#[must_use = "nothing happens until it is awaited"]
pub struct CreateUpload {
    handle: ContainerHandle,
    object: ObjectName,
    request: v1::CreateUploadRequest,
    key_source: Option<KeySource>,
}

awaitable!(CreateUpload => UploadId);

impl CreateUpload {
    /// `job` is the snapshot job, if the container is a snapshot's target, or the session of a replica.
    pub(crate) fn new(handle: ContainerHandle, object: &ObjectName, job: Option<JobId>) -> Self {
        let request = v1::CreateUploadRequest {
            request_id: handle.metadata.request_id(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            object: object.to_string(),
            job: job.map(|job| job.0.to_vec()),
            ..Default::default()
        };
        Self { handle, object: object.clone(), request, key_source: None }
            .description(Description::default())
    }

    /// Sets the object's metadata. An empty media type selects the default. A checksum with an empty value specifies
    /// the algorithm that the uploaders of parts should use.
    pub fn description(mut self, mut description: Description) -> Self {
        if description.media_type.is_empty() {
            description.media_type = DEFAULT_MEDIA_TYPE.to_owned();
        }
        self.request.description = Some(description.into());
        self
    }

    /// Sets owner, ACL and encryption, like [`PutObject::protection`](crate::PutObject::protection).
    pub fn protection(mut self, protection: Protection) -> Self {
        self.request.protection = protection_to(protection);
        self
    }

    /// Encrypts the parts, like [`PutObject::encrypt`](crate::PutObject::encrypt).
    pub fn encrypt(mut self) -> Self {
        self.key_source.get_or_insert(KeySource::Cluster(None));
        self
    }

    /// Encrypts the parts, like [`PutObject::kms_key`](crate::PutObject::kms_key).
    pub fn kms_key(mut self, name: impl Into<String>) -> Self {
        self.key_source = Some(KeySource::Cluster(Some(name.into())));
        self
    }

    /// Sets retention and legal hold, like [`PutObject::lock`](crate::PutObject::lock). The container's default
    /// retention is applied on completion.
    pub fn lock(mut self, lock: Lock) -> Self {
        self.request.lock = lock_to(lock);
        self
    }

    /// Sets the storage policy of all parts, regardless of their size. Defaults to the container's.
    pub fn policy(mut self, policy: PolicyName) -> Self {
        self.request.policy = Some(policy.to_string());
        self
    }

    /// Sets the user that listings show as the initiator. For gateways and operators.
    pub fn initiator(mut self, user: UserName) -> Self {
        self.request.initiator = Some(user.to_string());
        self
    }

    async fn run(mut self) -> Result<UploadId, Error> {
        let has_key = self.request.protection.as_ref().is_some_and(|p| p.encryption.is_some());
        let key = match &self.key_source {
            Some(key_source) => key_source.generate(&self.handle, &self.object).await?,
            None => match self.send().await {
                Err(error) if needs_encryption(&error) && !has_key => {
                    default_key(&self.handle, &self.object).await?
                }
                outcome => return outcome,
            },
        };
        self.request.protection.get_or_insert_default().encryption = Some(key.sealed.into());
        self.send().await
    }

    /// Starts the upload without adding a key. Links and snapshots need that, because they share their parts' bytes.
    pub(crate) async fn send(&self) -> Result<UploadId, Error> {
        let (metadata, route, request) =
            (&self.handle.metadata, self.handle.route(), self.request.clone());
        let response = call!(metadata, route, Write, UploadsClient::create_upload, request);
        Ok(UploadId::try_from(&response.await?.upload[..])?)
    }
}
