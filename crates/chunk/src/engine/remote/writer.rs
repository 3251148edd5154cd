//! Writes of remote chunks. The data is spooled to an unsynced file, and sent to the provider in one
//! request before the write is acknowledged.

use super::RemoteEngine;
use crate::{
    VolumeError,
    engine::{ChunkWriter, READ_BYTES},
};
use async_trait::async_trait;
use bytes::Bytes;
use disk::{File, OpenMode, offload};
use futures::{StreamExt, stream};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use model::ChunkName;
use provider::{FailureKind, ProviderBody, UploadChecksum, UploadContent};
use std::{io, sync::Arc, time::Duration};
use tokio::{sync::oneshot, time::timeout};

/// Maximum chunks that are being received, queued or sent.
pub(crate) const MAX_UPLOADS: usize = 128;

/// The timeout for waiting in the queue. This plus the longest upload is still below the clients' timeout.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(4 * 60);

/// The reservation of a new chunk's name.
pub(super) struct UploadReservation {
    remote: RemoteEngine,
    name: ChunkName,
}

impl Drop for UploadReservation {
    fn drop(&mut self) {
        self.remote.0.state.lock().uploads.remove(&self.name);
        self.remote.0.uploaded.notify_waiters();
    }
}

impl UploadReservation {
    pub(super) async fn begin(
        remote: &RemoteEngine,
        name: &ChunkName,
        bytes: u64,
    ) -> Result<Self, VolumeError> {
        remote.check_writable()?;
        let (path, free) = (remote.0.dir.clone(), remote.free());
        if bytes >= free {
            return Err(VolumeError::Full { path, free, reserve: 0 });
        }
        match &mut remote.0.state.lock().uploads {
            uploads if uploads.contains_key(name) => return Err(VolumeError::Exists(*name)),
            uploads if uploads.len() >= MAX_UPLOADS => {
                return Err(VolumeError::TooManyRequests { path, limit: MAX_UPLOADS });
            }
            uploads => uploads.insert(*name, false),
        };
        let upload = Self { remote: remote.clone(), name: *name };
        match remote.bucket().head(&remote.key(name)).await {
            Ok(None) => Ok(upload),
            Ok(Some(_)) => Err(VolumeError::Exists(*name)),
            Err(error) => Err(remote.classify_error(name, error).await),
        }
    }

    /// Creates the spool file. It is unlinked, so it disappears with its last handle.
    pub(super) async fn spool(self) -> Result<RemoteWriter, VolumeError> {
        let name = self.name.to_string();
        let file = self.remote.in_local_dir("spool a chunk", move |disk, dir| {
            let path = dir.join("tmp").join(name);
            disk.open(&path, OpenMode::CreateNew)
                .and_then(|file| disk.remove_file(&path).map(|()| file))
        });
        Ok(RemoteWriter {
            file: file.await?,
            bytes: 0,
            checksum: self.remote.bucket().checksum(),
            upload: self,
        })
    }

    pub(super) async fn copy(self, from: ChunkName, bytes: u64) -> Result<(), VolumeError> {
        let (remote, to) = (self.remote.clone(), self.remote.key(&self.name));
        self.send(bytes, from, async move { remote.bucket().copy(&remote.key(&from), &to).await })
            .await
    }

    /// Runs the request in a separate task, because a cancelled request could still create the chunk after a deletion
    /// has looked for it. Errors are attributed to the chunk `error_subject`.
    async fn send(
        self,
        bytes: u64,
        error_subject: ChunkName,
        call: impl Future<Output = Result<(), provider::Error>> + Send + 'static,
    ) -> Result<(), VolumeError> {
        let (remote, (sender, receiver)) = (self.remote.clone(), oneshot::channel());
        remote.check_lease()?;
        remote.0.state.lock().uploads.insert(self.name, true);
        tokio::spawn(async move {
            let Self { remote, name } = &self;
            let outcome = match call.await {
                Ok(()) => {
                    remote
                        .0
                        .state
                        .lock()
                        .usage
                        .change(&remote.key(name), |totals| totals.add(bytes));
                    Ok(())
                }
                // A request that timed out or was interrupted may have reached the provider.
                Err(error) if matches!(error.kind, FailureKind::Transient(_)) => {
                    Err(unconfirmed(remote.classify_error(&error_subject, error).await))
                }
                Err(error) => Err(remote.classify_error(&error_subject, error).await),
            };
            if sender.send(outcome).is_err_and(|undelivered| undelivered.is_ok()) {
                // If this fails, reconciliation finds the orphan.
                let _ = remote.remove(name, None).await;
            }
        });
        receiver.await.unwrap_or_else(|_| {
            Err(unconfirmed(remote.unreachable_error("the server is stopping")))
        })
    }
}

/// Converts the error of an upload that may have created its chunk.
fn unconfirmed(error: VolumeError) -> VolumeError {
    match error {
        VolumeError::Unreachable { url, why } => VolumeError::Unconfirmed { url, why },
        other => other,
    }
}

impl RemoteEngine {
    /// Waits until no upload of the chunk to the provider is in flight.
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

pub(super) struct RemoteWriter {
    upload: UploadReservation,
    file: Arc<dyn File>,
    bytes: u64,
    checksum: UploadChecksum,
}

#[async_trait]
impl ChunkWriter for RemoteWriter {
    async fn write(&mut self, slices: Vec<Bytes>) -> Result<(), VolumeError> {
        if slices.is_empty() {
            return Ok(());
        }
        let (file, offset, mut checksum) = (self.file.clone(), self.bytes, self.checksum.clone());
        self.bytes += slices.iter().map(|slice| slice.len() as u64).sum::<u64>();
        let written = self.upload.remote.in_local_dir("spool a chunk", move |_, _| {
            slices.iter().for_each(|slice| checksum.update(slice));
            file.write_all_at(
                &Vec::from_iter(slices.iter().map(|slice| io::IoSlice::new(slice))),
                offset,
            )
            .map(|()| checksum)
        });
        self.checksum = written.await?;
        Ok(())
    }

    async fn commit(self: Box<Self>) -> Result<(), VolumeError> {
        let Self { upload, file, bytes, checksum } = *self;
        let (remote, name, disk) =
            (upload.remote.clone(), upload.name, upload.remote.0.dependencies.disk.clone());
        let content = UploadContent {
            bytes,
            checksum,
            open: Arc::new(move || body(disk.clone(), file.clone(), bytes)),
        };
        let permit = timeout(QUEUE_TIMEOUT, remote.0.queue.clone().acquire(bytes)).await;
        let permit = permit.map_err(|_| {
            remote.unreachable_error(format_args!(
                "chunk {name} waited {QUEUE_TIMEOUT:?} for earlier uploads: the connection \
                 to the provider is too slow for this many concurrent writes"
            ))
        })?;
        let put = async move {
            remote
                .bucket()
                .put(&remote.key(&name), &content)
                .await
                .map(|()| permit.release_after_success())
        };
        upload.send(bytes, name, put).await
    }
}

fn body(disk: Arc<dyn disk::Disk>, file: Arc<dyn File>, bytes: u64) -> ProviderBody {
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
