//! The constructor, and the trait's methods, each handed to the module that implements it.

use crate::{bucket::CairnStore, error::invalid};
use async_trait::async_trait;
use bytes::Bytes;
use cairn_client::{Client, types::Rules};
use futures::stream::BoxStream;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, RenameOptions, Result, path::Path,
};
use std::ops::Range;

impl CairnStore {
    /// Addresses a bucket, without a request. No call creates the bucket: if it is missing, each fails with
    /// [`NotFound`](object_store::Error::NotFound).
    ///
    /// # Errors
    /// A name is empty, or has more than 256 bytes.
    pub fn new(client: &Client, account: &str, bucket: &str) -> Result<Self> {
        Ok(Self {
            client: client.with_rules(Rules::S3),
            account: account.parse().map_err(invalid)?,
            bucket: bucket.parse().map_err(invalid)?,
        })
    }
}

#[async_trait]
impl ObjectStore for CairnStore {
    async fn put_opts(
        &self,
        path: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        self.put_payload(path, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Ok(Box::new(self.start_writer(path, options).await?))
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        self.read(path, options).await
    }

    async fn get_ranges(&self, path: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        self.read_ranges(path, ranges).await
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        self.delete_in_batches(paths)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.list_after(prefix, "")
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        self.list_after(prefix, offset.as_ref())
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.list_folder(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.copy_object(from, to, options.mode).await
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        self.rename_object(from, to, options.target_mode).await
    }
}
