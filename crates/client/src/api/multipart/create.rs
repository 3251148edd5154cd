//! Beginning an upload.

use crate::{
    Client, Error, changes::awaitable, commit::DEFAULT_MEDIA_TYPE, container::Place,
    level::UPLOADS, metadata::ask,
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
    /// Begins an upload made of parts, in a container that exists. It stays open, and its parts count
    /// against the quota, until it is completed or aborted.
    pub fn create_upload(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> CreateUpload {
        CreateUpload::new(self.place(account, container), object, None)
    }
}

/// Begins an upload when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct CreateUpload {
    place: Place,
    request: v1::CreateUploadRequest,
}

awaitable!(CreateUpload => UploadId);

impl CreateUpload {
    /// `job` makes the snapshot that the container is to become.
    pub(crate) fn new(place: Place, object: &ObjectName, job: Option<JobId>) -> Self {
        let request = v1::CreateUploadRequest {
            request_id: place.metadata.request_id(),
            account: place.account.to_string(),
            container: place.container.to_string(),
            object: object.to_string(),
            job: job.map(|job| job.0.to_vec()),
            ..Default::default()
        };
        Self { place, request }.description(Description::default())
    }

    /// The description of the object. An empty media type stands for the default. A checksum with an
    /// empty value tells the writers of parts which kind to keep.
    pub fn description(mut self, mut description: Description) -> Self {
        if description.media_type.is_empty() {
            description.media_type = DEFAULT_MEDIA_TYPE.to_owned();
        }
        self.request.description = Some(description.into());
        self
    }

    /// As [`PutObject::protection`](crate::PutObject::protection).
    pub fn protection(mut self, protection: Protection) -> Self {
        self.request.protection = protection_to(protection);
        self
    }

    /// As [`PutObject::lock`](crate::PutObject::lock). The default applies at the completion.
    pub fn lock(mut self, lock: Lock) -> Self {
        self.request.lock = lock_to(lock);
        self
    }

    /// The policy of all parts, whatever their size; the container's otherwise.
    pub fn policy(mut self, policy: PolicyName) -> Self {
        self.request.policy = Some(policy.to_string());
        self
    }

    /// The user whom listings name as the initiator. For gateways and operators.
    pub fn initiator(mut self, user: UserName) -> Self {
        self.request.initiator = Some(user.to_string());
        self
    }

    async fn run(self) -> Result<UploadId, Error> {
        let (metadata, route, request) = (&self.place.metadata, self.place.route(), self.request);
        let answer = ask!(metadata, route, Write, UploadsClient::create_upload, request, UPLOADS);
        Ok(UploadId::try_from(&answer.await?.upload[..])?)
    }
}
