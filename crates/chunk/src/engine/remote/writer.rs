//! New chunks in a bucket. Their bytes gather in an unsynced file, and go to the provider in one request before
//! anybody is answered.

use super::{Remote, key};
use crate::{
    VolumeError,
    engine::{ChunkWriter, READ_BYTES},
};
use async_trait::async_trait;
use bucket::{Body, Content, Kind, Sum};
use bytes::Bytes;
use disk::{File, Mode, offload};
use futures::{StreamExt, stream};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use model::ChunkName;
use std::{io, sync::Arc};
use tokio::sync::oneshot;

/// Uploads under way at a time.
const MAX_UPLOADS: usize = 64;

/// The claim to a new name.
pub(super) struct Upload {
    remote: Remote,
    name: ChunkName,
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.remote.0.state.lock().uploads.remove(&self.name);
        self.remote.0.uploaded.notify_waiters();
    }
}

impl Upload {
    pub(super) async fn begin(
        remote: &Remote,
        name: &ChunkName,
        bytes: u64,
    ) -> Result<Self, VolumeError> {
        remote.check_open()?;
        let (path, free) = (remote.0.dir.clone(), remote.free());
        if bytes >= free {
            return Err(VolumeError::Full { path, free, reserve: 0 });
        }
        match &mut remote.0.state.lock().uploads {
            uploads if uploads.contains_key(name) => return Err(VolumeError::Exists(*name)),
            uploads if uploads.len() >= MAX_UPLOADS => {
                return Err(VolumeError::Crowded { path, limit: MAX_UPLOADS });
            }
            uploads => uploads.insert(*name, false),
        };
        let upload = Self { remote: remote.clone(), name: *name };
        match remote.bucket().head(&key(name)).await {
            Ok(None) => Ok(upload),
            Ok(Some(_)) => Err(VolumeError::Exists(*name)),
            Err(error) => Err(remote.judge(name, error).await),
        }
    }

    /// The file has no name, so it goes with its last user.
    pub(super) async fn spool(self) -> Result<Writer, VolumeError> {
        let name = self.name.to_string();
        let file = self.remote.on_disk("gather a chunk", move |disk, dir| {
            let path = dir.join("tmp").join(name);
            disk.open(&path, Mode::CreateNew)
                .and_then(|file| disk.remove_file(&path).map(|()| file))
        });
        Ok(Writer { file: file.await?, bytes: 0, sum: self.remote.bucket().sum(), upload: self })
    }

    pub(super) async fn copy(self, from: ChunkName, bytes: u64) -> Result<(), VolumeError> {
        let (remote, to) = (self.remote.clone(), key(&self.name));
        self.send(bytes, from, async move { remote.bucket().copy(&key(&from), &to).await }).await
    }

    /// Runs as a task of its own: a request that is cut off may still make the chunk, behind the back of a deletion.
    /// A refusal is `about` a chunk.
    async fn send(
        self,
        bytes: u64,
        about: ChunkName,
        call: impl Future<Output = Result<(), bucket::Error>> + Send + 'static,
    ) -> Result<(), VolumeError> {
        let (remote, (tell, told)) = (self.remote.clone(), oneshot::channel());
        remote.check_held()?;
        remote.0.state.lock().uploads.insert(self.name, true);
        tokio::spawn(async move {
            let Self { remote, name } = &self;
            let outcome = match call.await {
                Ok(()) => {
                    let used = &mut remote.0.state.lock().used;
                    *used = (used.0 + 1, used.1 + bytes);
                    Ok(())
                }
                // A request that timed out or broke off may have reached the provider.
                Err(error) if matches!(error.kind, Kind::Passing(_)) => {
                    Err(unconfirmed(remote.judge(&about, error).await))
                }
                Err(error) => Err(remote.judge(&about, error).await),
            };
            if tell.send(outcome).is_err_and(|unheard| unheard.is_ok()) {
                // If that fails, the comparison finds the chunk.
                let _ = remote.remove(name, None).await;
            }
        });
        told.await
            .unwrap_or_else(|_| Err(unconfirmed(remote.unreachable("the server is stopping"))))
    }
}

/// The same failure, of an upload that may have made its chunk.
fn unconfirmed(error: VolumeError) -> VolumeError {
    match error {
        VolumeError::Unreachable { url, why } => VolumeError::Unconfirmed { url, why },
        other => other,
    }
}

impl Remote {
    /// Returns when the provider is not being sent a chunk.
    pub(super) async fn wait_for_upload(&self, name: &ChunkName) {
        loop {
            let ended = self.0.uploaded.notified();
            if self.0.state.lock().uploads.get(name) != Some(&true) {
                return;
            }
            ended.await;
        }
    }
}

pub(super) struct Writer {
    upload: Upload,
    file: Arc<dyn File>,
    bytes: u64,
    sum: Sum,
}

#[async_trait]
impl ChunkWriter for Writer {
    async fn write(&mut self, slices: Vec<Bytes>) -> Result<(), VolumeError> {
        let (file, offset, mut sum) = (self.file.clone(), self.bytes, self.sum.clone());
        self.bytes += slices.iter().map(|it| it.len() as u64).sum::<u64>();
        let written = self.upload.remote.on_disk("gather a chunk", move |_, _| {
            slices.iter().for_each(|it| sum.update(it));
            file.write_all_at(&Vec::from_iter(slices.iter().map(|it| io::IoSlice::new(it))), offset)
                .map(|()| sum)
        });
        self.sum = written.await?;
        Ok(())
    }

    async fn commit(self: Box<Self>) -> Result<(), VolumeError> {
        let Self { upload, file, bytes, sum } = *self;
        let (remote, name, disk) =
            (upload.remote.clone(), upload.name, upload.remote.0.seams.disk.clone());
        let content =
            Content { bytes, sum, open: Arc::new(move || body(disk.clone(), file.clone(), bytes)) };
        upload
            .send(bytes, name, async move { remote.bucket().put(&key(&name), &content).await })
            .await
    }
}

fn body(disk: Arc<dyn disk::Disk>, file: Arc<dyn File>, bytes: u64) -> Body {
    let piece = move |offset: u64| {
        let (disk, file) = (disk.clone(), file.clone());
        let read = move || {
            let mut piece = vec![0; (bytes - offset).min(READ_BYTES as u64) as usize];
            match file.read_at(&mut piece, offset)? == piece.len() {
                true => Ok(Frame::data(Bytes::from(piece))),
                false => Err(io::ErrorKind::UnexpectedEof.into()),
            }
        };
        async move { offload(&*disk, read).await }
    };
    StreamBody::new(stream::iter((0..bytes).step_by(READ_BYTES)).then(piece)).boxed_unsync()
}
