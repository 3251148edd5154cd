//! Multipart uploads: by one writer ([`MultipartUpload`]), or by many that share an ID ([`MultipartStore`]).

use crate::{
    attributes::ObjectSettings,
    bucket::CairnStore,
    error::invalid,
    identifiers::{multipart_etag, object_name, put_result, quoted, unquoted},
    put::source_of,
};
use async_trait::async_trait;
use cairn_client::{
    Part, Upload, UploadId,
    types::{MAX_PARTS, PartsPage},
};
use object_store::{
    MultipartId, MultipartUpload, PutMultipartOptions, PutPayload, PutResult, Result, UploadPart,
    multipart::{MultipartStore, PartId},
    path::Path,
};
use std::sync::{Arc, OnceLock};

impl CairnStore {
    pub(crate) async fn start_writer(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> Result<UploadWriter> {
        let id = self.create_upload(path, options).await?;
        match self.parts_page(path, id, 0, 0).await {
            Ok(PartsPage { upload, .. }) => {
                let (store, upload) = (self.clone(), Arc::new(upload));
                Ok(UploadWriter { store, path: path.clone(), upload, parts: Vec::new() })
            }
            Err(error) => {
                // The caller gets no handle with which to abort. If this fails too, the upload stays open, and empty.
                self.abort_upload(path, id).await.ok();
                Err(error)
            }
        }
    }

    async fn create_upload(&self, path: &Path, options: PutMultipartOptions) -> Result<UploadId> {
        let PutMultipartOptions { tags, attributes, extensions: _ } = options;
        let ObjectSettings { description, policy } = ObjectSettings::new(&attributes, &tags)?;
        let name = object_name(path)?;
        let mut create = self.client.create_upload(&self.account, &self.bucket, &name);
        if let Some(policy) = policy {
            create = create.policy(policy);
        }
        create.description(description).await.map_err(|error| self.error(error, path))
    }

    async fn parts_page(
        &self,
        path: &Path,
        id: UploadId,
        after: u32,
        limit: u32,
    ) -> Result<PartsPage> {
        let name = object_name(path)?;
        let page = self.client.list_parts(&self.account, &self.bucket, &name, id, after, limit);
        page.await.map_err(|error| self.error(error, path))
    }

    /// Returns the upload, and its parts in the order of their numbers.
    async fn all_parts(&self, path: &Path, id: UploadId) -> Result<(Upload, Vec<Part>)> {
        let mut parts: Vec<Part> = Vec::new();
        loop {
            let after = parts.last().map_or(0, |part| part.number);
            let page = self.parts_page(path, id, after, MAX_PARTS).await?;
            let is_last = !page.truncated || page.parts.is_empty();
            parts.extend(page.parts);
            if is_last {
                return Ok((page.upload, parts));
            }
        }
    }

    /// `index` counts from 0.
    async fn store_part(&self, upload: &Upload, index: usize, data: PutPayload) -> Result<Part> {
        if index >= MAX_PARTS as usize {
            let message = format!("an upload has at most {MAX_PARTS} parts: use larger parts");
            return Err(invalid(message));
        }
        let number = index as u32 + 1;
        let put =
            self.client.put_part(&self.account, &self.bucket, upload, number, source_of(data));
        put.await.map_err(|error| self.error(error, upload.object.as_str()))
    }

    async fn complete_upload(&self, upload: &Upload, mut parts: Vec<Part>) -> Result<PutResult> {
        // Cairn, like S3, needs at least one part.
        if parts.is_empty() {
            parts.push(self.store_part(upload, 0, PutPayload::new()).await?);
        }
        let Self { client, account, bucket } = self;
        let etag = multipart_etag(&parts);
        let complete = client.complete_upload(account, bucket, &upload.object, upload.id, &parts);
        let changed = complete.etag(etag.clone()).await;
        let changed = changed.map_err(|error| self.error(error, upload.object.as_str()))?;
        Ok(put_result(&etag, changed.id))
    }

    async fn abort_upload(&self, path: &Path, id: UploadId) -> Result<()> {
        let name = object_name(path)?;
        let abort = self.client.abort_upload(&self.account, &self.bucket, &name, id);
        abort.await.map_err(|error| self.error(error, path))
    }
}

/// An open upload whose parts are numbered in the order of the calls.
#[derive(Debug)]
pub(crate) struct UploadWriter {
    store: CairnStore,
    path: Path,
    upload: Arc<Upload>,
    /// A place for each part that was started, filled when the part is stored.
    parts: Vec<Arc<OnceLock<Part>>>,
}

#[async_trait]
impl MultipartUpload for UploadWriter {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        let (store, upload) = (self.store.clone(), self.upload.clone());
        let index = self.parts.len();
        let place = Arc::new(OnceLock::new());
        self.parts.push(place.clone());
        Box::pin(async move {
            let part = store.store_part(&upload, index, data).await?;
            place.get_or_init(|| part);
            Ok(())
        })
    }

    async fn complete(&mut self) -> Result<PutResult> {
        let parts: Option<Vec<Part>> = self.parts.iter().map(|part| part.get().cloned()).collect();
        let Some(parts) = parts else {
            return Err(invalid(format!(
                "a part of {} has failed or is unfinished: await every part, or abort the upload",
                self.path
            )));
        };
        self.store.complete_upload(&self.upload, parts).await
    }

    async fn abort(&mut self) -> Result<()> {
        self.store.abort_upload(&self.path, self.upload.id).await
    }
}

/// The IDs of uploads and parts are those of S3.
#[async_trait]
impl MultipartStore for CairnStore {
    async fn create_multipart(&self, path: &Path) -> Result<MultipartId> {
        self.create_multipart_opts(path, PutMultipartOptions::default()).await
    }

    async fn create_multipart_opts(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> Result<MultipartId> {
        Ok(self.create_upload(path, options).await?.to_string())
    }

    async fn put_part(
        &self,
        path: &Path,
        id: &MultipartId,
        index: usize,
        data: PutPayload,
    ) -> Result<PartId> {
        let upload = self.parts_page(path, parse_id(id)?, 0, 0).await?.upload;
        let part = self.store_part(&upload, index, data).await?;
        Ok(PartId { content_id: quoted(&hex::encode(part.md5)) })
    }

    async fn complete_multipart(
        &self,
        path: &Path,
        id: &MultipartId,
        listed: Vec<PartId>,
    ) -> Result<PutResult> {
        let (upload, mut parts) = self.all_parts(path, parse_id(id)?).await?;
        for (index, PartId { content_id }) in listed.iter().enumerate() {
            let is_listed = |part: &Part| {
                part.number as usize == index + 1 && hex::encode(part.md5) == unquoted(content_id)
            };
            if !parts.get(index).is_some_and(is_listed) {
                return Err(invalid(format!(
                    "{path} has no such part at index {index}: list the parts in order, as last put"
                )));
            }
        }
        parts.truncate(listed.len());
        self.complete_upload(&upload, parts).await
    }

    async fn abort_multipart(&self, path: &Path, id: &MultipartId) -> Result<()> {
        self.abort_upload(path, parse_id(id)?).await
    }
}

fn parse_id(id: &str) -> Result<UploadId> {
    id.parse().map_err(invalid)
}
