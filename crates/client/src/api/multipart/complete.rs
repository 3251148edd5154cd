//! Completes a multipart upload.

use crate::{
    Changed, Client, Error,
    builder::{awaitable, of_a_request, takes_conditions},
    rpc::{
        metadata::call,
        request_ids::RequestIds,
        upload_handle::{UploadHandle, upload_error},
    },
    write::commit::CommitOptions,
};
use model::{AccountName, Checksum, ContainerName, ObjectName, Part, UploadId};
use multimd5::Md5;
use proto::{
    convert::{conditions_to, rules_to},
    v1::{self, CommitMode, uploads_client::UploadsClient},
};

impl Client {
    /// Creates a version from these parts of a multipart upload, which must be in ascending order of their numbers. The
    /// upload's other parts are deleted. Repeating the call with the same parts returns the same version.
    pub fn complete_upload(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        upload: UploadId,
        parts: &[Part],
    ) -> CompleteUpload {
        CompleteUpload {
            upload: UploadHandle::new(self.handle(account, container), object, upload),
            completion: UploadCompletion::of(parts),
            options: CommitOptions::default(),
        }
    }
}

/// Completes a multipart upload when awaited. [`Error::Conflict`] means that a part is missing or was replaced; the
/// upload then stays open.
#[must_use = "nothing happens until it is awaited"]
pub struct CompleteUpload {
    upload: UploadHandle,
    completion: UploadCompletion,
    options: CommitOptions,
}

awaitable!(CompleteUpload => Changed);
takes_conditions!(CompleteUpload: options.conditions);
of_a_request!(CompleteUpload: options);

impl CompleteUpload {
    /// Sets the version's ETag. The default is that of S3: the MD5 of the parts' MD5s, a dash, and the number of parts.
    pub fn etag(mut self, etag: String) -> Self {
        self.completion.etag = etag;
        self
    }

    /// Sets the version's checksum.
    pub fn checksum(mut self, checksum: Checksum) -> Self {
        self.completion.checksum = Some(checksum);
        self
    }

    /// Sets the content ID, like [`PutObject::content`](crate::PutObject::content).
    pub fn content(mut self, content: model::ContentId) -> Self {
        self.options.content = Some(content);
        self
    }

    /// Keeps the replaced version, like [`PutObject::keep_latest`](crate::PutObject::keep_latest).
    pub fn keep_latest(mut self) -> Self {
        self.options.mode = CommitMode::Keep;
        self
    }

    async fn run(self) -> Result<Changed, Error> {
        let Self { upload, completion, options } = self;
        // Derive the request IDs from the parts' blobs: once a part was uploaded again, a retry must count as a
        // different request.
        let blobs: Vec<u8> = completion.parts.iter().flat_map(|part| &part.blob).copied().collect();
        let ids = RequestIds::new(
            &upload.handle,
            &upload.object,
            options.caller_attempt,
            &[b"complete", &blobs],
        );
        Changed::from_response(completion.send(&upload, &options, &ids).await?)
    }
}

/// The parts, ETag and checksum of the version that an upload becomes.
pub(crate) struct UploadCompletion {
    parts: Vec<v1::PartRef>,
    pub(crate) etag: String,
    pub(crate) checksum: Option<Checksum>,
}

impl UploadCompletion {
    pub(crate) fn of(parts: &[Part]) -> Self {
        let mut md5 = Md5::new();
        parts.iter().for_each(|part| md5.update(&part.md5));
        let etag = format!("{}-{}", hex::encode(md5.finish()), parts.len());
        Self { parts: parts.iter().map(Into::into).collect(), etag, checksum: None }
    }

    pub(crate) async fn send(
        &self,
        upload: &UploadHandle,
        options: &CommitOptions,
        ids: &RequestIds,
    ) -> Result<v1::CommitResponse, Error> {
        let (metadata, route) = (&upload.handle.metadata, upload.handle.route());
        let send = |request_id| {
            let request = v1::CompleteUploadRequest {
                request_id,
                upload: Some(upload.message()),
                parts: self.parts.clone(),
                etag: self.etag.clone(),
                checksum: self.checksum.clone().map(Into::into),
                conditions: conditions_to(options.conditions.clone()),
                rules: rules_to(upload.handle.rules),
                content: options.content.map(|content| content.0.to_vec()),
                mode: options.mode.into(),
                delete_at: options.delete_at,
                cause: options.cause.clone().map(Into::into),
                moved_from: options.moved_from.clone().map(Into::into),
            };
            call!(metadata, route, Write, UploadsClient::complete_upload, request)
        };
        ids.send(send).await.map_err(upload_error)
    }
}
