//! The calls of a volume, in a bucket. A chunk in the trash stays in its place, and has a mark in the directory.

use super::{CHUNKS, Remote, key, reader::Reader, writer::Upload};
use crate::{
    VolumeError,
    engine::{ChunkReader, ChunkWriter, Engine, TrashOrder},
};
use async_trait::async_trait;
use bytes::Bytes;
use disk::{Mode, Space};
use futures::{StreamExt, stream};
use model::ChunkName;
use std::{ops::Bound, sync::Arc};

/// Blobs that are deleted at a time, and chunks of each.
const BLOBS: usize = 16;
const OF_BLOB: usize = 4;

#[async_trait]
impl Engine for Remote {
    async fn put(
        &self,
        name: &ChunkName,
        bytes: Option<u64>,
    ) -> Result<Box<dyn ChunkWriter>, VolumeError> {
        Ok(Box::new(Upload::begin(self, name, bytes.unwrap_or(0)).await?.spool().await?))
    }

    async fn get(&self, name: &ChunkName) -> Result<Arc<dyn ChunkReader>, VolumeError> {
        Ok(Arc::new(Reader::new(self.clone(), *name, self.stat(name).await?)))
    }

    async fn read_short(
        &self,
        name: &ChunkName,
        offset: u64,
        bytes: usize,
    ) -> Result<(Bytes, u64), VolumeError> {
        let reader = self.get(name).await?;
        let end = offset.saturating_add(bytes as u64).min(reader.bytes());
        reader.expect(end);
        Ok((reader.read(offset, end.saturating_sub(offset) as usize).await?, reader.bytes()))
    }

    fn tidy(&self) {}

    async fn clone_chunk(&self, from: &ChunkName, to: &ChunkName) -> Result<u64, VolumeError> {
        if (from.metachunk, from.position) != (to.metachunk, to.position) {
            return Err(VolumeError::OtherPlace { from: *from, to: *to });
        }
        let bytes = self.stat(from).await?;
        Upload::begin(self, to, bytes).await?.copy(*from, bytes).await?;
        Ok(bytes)
    }

    async fn delete(&self, names: Vec<ChunkName>) -> Vec<Result<bool, VolumeError>> {
        let mut answers = Vec::with_capacity(names.len());
        let blobs: Vec<_> =
            names.chunk_by(|a, b| a.blob == b.blob).map(<[ChunkName]>::to_vec).collect();
        let mut deleted =
            stream::iter(blobs).map(|names| self.delete_of_blob(names)).buffered(BLOBS);
        while let Some(of_blob) = deleted.next().await {
            answers.extend(of_blob);
        }
        answers
    }

    async fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, VolumeError> {
        let (mut names, mut after) = (Vec::new(), format!("{CHUNKS}{after}"));
        loop {
            let listed = self.bucket().list(CHUNKS, &after, limit - names.len()).await;
            let (mut files, more) = listed.map_err(|error| self.fail(error))?;
            let chunks = files.iter().filter_map(|it| it.name.strip_prefix(CHUNKS)?.parse().ok());
            names.extend(
                chunks.filter(|name: &ChunkName| !self.0.state.lock().trash.contains(name)),
            );
            match files.pop().filter(|_| more && names.len() < limit) {
                Some(last) => after = last.name,
                None => break,
            }
        }
        // An emptied bucket lists nothing.
        if names.len() < limit {
            self.confirm().await?;
        }
        names.truncate(limit);
        Ok(names)
    }

    async fn stat(&self, name: &ChunkName) -> Result<u64, VolumeError> {
        match self.bucket().head(&key(name)).await {
            Ok(Some(bytes)) => Ok(bytes),
            Ok(None) => Err(self.missing(name).await),
            Err(error) => Err(self.judge(name, error).await),
        }
    }

    /// The provider's listing is complete.
    async fn complete_list(&self) -> Result<(), VolumeError> {
        Ok(())
    }

    async fn forget(&self, _: &ChunkName) -> Result<(), VolumeError> {
        Ok(())
    }

    async fn trash(
        &self,
        order: TrashOrder,
        mut names: Vec<ChunkName>,
    ) -> Result<u64, VolumeError> {
        self.check_held()?;
        if order != TrashOrder::Purge {
            return self.mark(names, order == TrashOrder::Trash).await;
        }
        names.retain(|name| self.0.state.lock().trash.contains(name));
        self.delete(names).await.into_iter().map(|it| it.map(u64::from)).sum()
    }

    fn list_trash(&self, from: Bound<ChunkName>, limit: usize) -> Vec<ChunkName> {
        self.0.state.lock().trash.range((from, Bound::Unbounded)).take(limit).copied().collect()
    }

    fn chunks(&self) -> u64 {
        self.0.state.lock().used.0
    }

    async fn space(&self) -> Result<Space, VolumeError> {
        Ok(Space { total: self.0.config.capacity, free: self.free(), read_only: false })
    }

    async fn close(&self) {
        self.release().await;
    }
}

impl Remote {
    pub(super) fn free(&self) -> u64 {
        self.0.config.capacity.saturating_sub(self.0.state.lock().used.1)
    }

    /// One listing serves all chunks of a blob, unless it has very many.
    async fn delete_of_blob(&self, names: Vec<ChunkName>) -> Vec<Result<bool, VolumeError>> {
        for name in &names {
            self.wait_for_upload(name).await;
        }
        let listed = match &names[..] {
            [first, _, ..] if self.check_held().is_ok() => {
                self.bucket().versions(&format!("{CHUNKS}{}.", first.blob)).await.ok()
            }
            _ => None,
        };
        let listed = listed.and_then(|(versions, more)| (!more).then_some(versions));
        let listed = listed.as_deref();
        let delete = |name| async move {
            let was_there = self.remove(&name, listed).await?;
            self.mark(vec![name], false).await?;
            Ok(was_there)
        };
        stream::iter(names).map(delete).buffered(OF_BLOB).collect().await
    }

    /// Deletes every version of a chunk, and answers whether there was one. They are listed unless that is done.
    pub(super) async fn remove(
        &self,
        name: &ChunkName,
        listed: Option<&[bucket::File]>,
    ) -> Result<bool, VolumeError> {
        self.check_held()?;
        let whole = key(name);
        let mut versions = match listed {
            Some(listed) => listed.iter().filter(|it| it.name == whole).cloned().collect(),
            None => match self.bucket().versions(&whole).await {
                Ok((versions, _)) => versions,
                Err(error) => return Err(self.judge(name, error).await),
            },
        };
        versions.retain(|it| it.name == whole);
        for version in &versions {
            self.check_held()?;
            if let Err(error) = self.bucket().delete(version).await {
                return Err(self.judge(name, error).await);
            }
        }
        let Some(newest) = versions.first() else { return Ok(false) };
        let (chunks, bytes) = &mut self.0.state.lock().used;
        (*chunks, *bytes) = (chunks.saturating_sub(1), bytes.saturating_sub(newest.bytes));
        Ok(true)
    }

    /// Sets or removes marks of the trash, and answers how many have changed.
    async fn mark(&self, mut names: Vec<ChunkName>, is_trash: bool) -> Result<u64, VolumeError> {
        names.retain(|name| self.0.state.lock().trash.contains(name) != is_trash);
        if names.is_empty() {
            return Ok(0);
        }
        let (remote, count) = (self.clone(), names.len() as u64);
        self.on_disk("mark the trash", move |disk, dir| {
            let (dir, state) = (dir.join("trash"), &remote.0.state);
            for name in names {
                let file = dir.join(name.to_string());
                match (is_trash, disk.exists(&file)?) {
                    (true, false) => drop(disk.open(&file, Mode::CreateNew)?),
                    (false, true) => disk.remove_file(&file)?,
                    _ => {}
                }
                _ = if is_trash {
                    state.lock().trash.insert(name)
                } else {
                    state.lock().trash.remove(&name)
                };
            }
            disk.sync_dir(&dir).map(|()| count)
        })
        .await
    }
}
