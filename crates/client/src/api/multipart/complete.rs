//! Making a version of the parts of an upload.

use super::{UploadRef, of_upload};
use crate::{
    Changed, Client, Error,
    changes::{awaitable, of_a_request, takes_conditions},
    commit::Options,
    level::UPLOADS,
    metadata::ask,
    repeat::RequestIds,
};
use checksum::Md5;
use model::{AccountName, Checksum, ContainerName, ObjectName, Part, UploadId};
use proto::{
    convert::rules_to,
    v1::{self, CommitMode, uploads_client::UploadsClient},
};

impl Client {
    /// Makes a version of these parts of an upload, given by rising number. Its other parts are
    /// deleted. Completing it again with the same parts gives the same version.
    pub fn complete_upload(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        upload: UploadId,
        parts: &[Part],
    ) -> CompleteUpload {
        CompleteUpload {
            upload: UploadRef::new(self.place(account, container), object, upload),
            completion: Completion::of(parts),
            options: Options::default(),
        }
    }
}

/// Completes an upload when awaited. [`Error::Conflict`] says that a part is missing or was replaced:
/// the upload stays open.
#[must_use = "nothing happens until it is awaited"]
pub struct CompleteUpload {
    upload: UploadRef,
    completion: Completion,
    options: Options,
}

awaitable!(CompleteUpload => Changed);
takes_conditions!(CompleteUpload: options.conditions);
of_a_request!(CompleteUpload: options);

impl CompleteUpload {
    /// The entity tag of the version. By default it is S3's: the MD5 of the parts' MD5s, a dash, and
    /// the number of parts.
    pub fn etag(mut self, etag: String) -> Self {
        self.completion.etag = etag;
        self
    }

    /// The checksum of the version.
    pub fn checksum(mut self, checksum: Checksum) -> Self {
        self.completion.checksum = Some(checksum);
        self
    }

    /// As [`PutObject::keep_latest`](crate::PutObject::keep_latest).
    pub fn keep_latest(mut self) -> Self {
        self.options.mode = CommitMode::Keep;
        self
    }

    async fn run(self) -> Result<Changed, Error> {
        let Self { upload, completion, options } = self;
        // With a part that was sent again, it is another request.
        let blobs: Vec<u8> = completion.parts.iter().flat_map(|part| &part.blob).copied().collect();
        let ids = RequestIds::new(
            &upload.place,
            &upload.object,
            options.this_try,
            &[b"complete", &blobs],
        );
        Changed::of(completion.send(&upload, &options, &ids).await?)
    }
}

/// The content of the version that an upload becomes.
pub(crate) struct Completion {
    parts: Vec<v1::PartRef>,
    pub(crate) etag: String,
    pub(crate) checksum: Option<Checksum>,
}

impl Completion {
    pub(crate) fn of(parts: &[Part]) -> Self {
        let mut md5 = Md5::new();
        parts.iter().for_each(|part| md5.update(&part.md5));
        let etag = format!("{}-{}", hex::encode(md5.finish()), parts.len());
        Self { parts: parts.iter().map(Into::into).collect(), etag, checksum: None }
    }

    pub(crate) async fn send(
        &self,
        upload: &UploadRef,
        options: &Options,
        ids: &RequestIds,
    ) -> Result<v1::CommitResponse, Error> {
        let (metadata, route) = (&upload.place.metadata, upload.place.route());
        let send = |request_id| {
            let request = v1::CompleteUploadRequest {
                request_id,
                upload: Some(upload.message()),
                parts: self.parts.clone(),
                etag: self.etag.clone(),
                checksum: self.checksum.clone().map(Into::into),
                conditions: options.all_conditions(),
                rules: rules_to(upload.place.rules),
                content: options.content.map(|content| content.0.to_vec()),
                mode: options.mode.into(),
                delete_at: options.delete_at,
                cause: options.cause.clone().map(Into::into),
            };
            ask!(metadata, route, Write, UploadsClient::complete_upload, request, UPLOADS)
        };
        ids.send(send).await.map_err(of_upload)
    }
}
