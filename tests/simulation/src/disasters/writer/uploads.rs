//! Uploads that stay open while backups are taken, or when the disaster comes.

use super::{METACHUNK, SMALL_BYTES, Writer};
use crate::disasters::record::{BucketPath, ObjectPath, Resource, Way, Write};
use bytes::Bytes;
use client::{Error, Part, Source, Upload};
use futures::{StreamExt, stream};
use std::future::ready;

/// A multipart upload, which advances between the writer's other requests.
pub(super) struct OpenUpload {
    upload: Upload,
    /// The version that a completion will write, without its bytes.
    write: Write,
    parts: Vec<(Part, Bytes)>,
    planned_parts: usize,
}

impl OpenUpload {
    fn resource(&self) -> Resource {
        Resource::OpenUpload(self.write.path.clone(), self.upload.id)
    }
}

impl Writer {
    pub(super) async fn begin_upload(&mut self, path: ObjectPath) -> Result<(), Error> {
        let write = Write {
            is_encrypted: self.rng.one_in(5),
            ..self.recorder.draft(&path, None, Way::Multipart)
        };
        let BucketPath { account, name: bucket } = &path.bucket;
        let create = self.client.create_upload(account, bucket, &path.name);
        let id = if write.is_encrypted { create.encrypt() } else { create }.await?;
        let upload = self.client.list_parts(account, bucket, &path.name, id, 0, 1).await?.upload;
        let planned_parts = self.rng.within(2..4) as usize;
        let mut open = OpenUpload { upload, write, parts: Vec::new(), planned_parts };
        self.recorder.create(open.resource(), ready(Ok(()))).await?;
        self.put_part(&mut open).await?;
        self.upload = Some(open);
        Ok(())
    }

    pub(super) async fn continue_upload(&mut self) -> Result<(), Error> {
        let Some(mut open) = self.upload.take() else { return Ok(()) };
        match self.rng.below(12) {
            0 => return self.abort_upload(open).await,
            // The last part is uploaded again, with other bytes.
            1 => drop(open.parts.pop()),
            _ => {}
        }
        self.put_part(&mut open).await?;
        if open.parts.len() == open.planned_parts {
            return self.complete_upload(open).await;
        }
        self.upload = Some(open);
        Ok(())
    }

    async fn put_part(&mut self, open: &mut OpenUpload) -> Result<(), Error> {
        let size = self.rng.within(SMALL_BYTES / 2..2 * SMALL_BYTES);
        let bytes = self.data(size);
        let BucketPath { account, name: bucket } = &open.write.path.bucket;
        let number = open.parts.len() as u32 + 1;
        let upload = (open.write.path.clone(), open.upload.id);
        self.recorder.record().parts.entry(upload).or_default().push((number, bytes.clone()));
        let part = self.client.put_part(account, bucket, &open.upload, number, bytes.clone());
        open.parts.push((part.await?, bytes));
        Ok(())
    }

    async fn abort_upload(&self, open: OpenUpload) -> Result<(), Error> {
        self.recorder.observer.count("uploads aborted");
        let ObjectPath { bucket, name } = &open.write.path;
        let abort = self.client.abort_upload(&bucket.account, &bucket.name, name, open.upload.id);
        self.recorder.delete(&[open.resource()], abort).await
    }

    async fn complete_upload(&self, open: OpenUpload) -> Result<(), Error> {
        let resources = [open.resource()];
        let (parts, pieces): (Vec<Part>, Vec<Bytes>) = open.parts.into_iter().unzip();
        let write = Write { bytes: Some(pieces.concat().into()), ..open.write };
        let ObjectPath { bucket, name } = &write.path;
        let complete = self.client.complete_upload(
            &bucket.account,
            &bucket.name,
            name,
            open.upload.id,
            &parts,
        );
        let call = self.recorder.delete(&resources, async { Ok(complete.await?.version) });
        let replaced = self.replaced_at(&write.path);
        self.recorder.commit(write, &replaced, call).await.map(drop)
    }

    /// Creates a bucket, and sends it the first metachunk of an object, but never the rest.
    pub async fn stall(mut self) -> Result<(), Error> {
        self.add_bucket().await?;
        let path = self.pick_path()?;
        let bytes = self.data(2 * METACHUNK);
        let start =
            stream::iter([Ok::<_, std::io::Error>(bytes.slice(..METACHUNK as usize + 100))]);
        let source = Source::stream(start.chain(stream::pending()));
        self.recorder.observer.count("uploads that never end");
        let BucketPath { account, name: bucket } = &path.bucket;
        let put = self.client.put_object(account, bucket, &path.name, source);
        let write = self.recorder.draft(&path, Some(bytes), Way::Plain);
        self.recorder.commit(write, &[], async { Ok(put.await?.version) }).await.map(drop)
    }
}
