//! An upload whose data the caller writes. A task runs an ordinary upload, whose source is a pipe.

use super::{PutObject, Stored};
use crate::{Error, Source, builder::awaitable};
use futures::FutureExt;
use model::Subject;
use std::{
    fmt,
    future::poll_fn,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf},
    sync::oneshot,
};
use tokio_util::task::AbortOnDropHandle;

/// The bytes that a writer accepts before the upload has taken them: one stripe of the code 4+2.
const PIPE_BYTES: usize = 256 << 10;

/// Starts an upload when awaited, and returns its [`ObjectWriter`].
#[must_use = "nothing happens until it is awaited"]
pub struct WriteObject {
    put: PutObject,
    pipe: Pipe,
}

awaitable!(WriteObject => ObjectWriter);

impl WriteObject {
    pub(crate) fn new(put_from: impl FnOnce(Source) -> PutObject) -> Self {
        let (data, received) = tokio::io::duplex(PIPE_BYTES);
        let (end, ended) = oneshot::channel();
        let source = Source::reader(PipeReader { data: received, end: Some(ended) });
        Self { put: put_from(source), pipe: Pipe { data, end } }
    }

    /// Sets any options of [`PutObject`], as in `.options(|put| put.mime_type("text/csv").encrypt())`.
    pub fn options(self, set: impl FnOnce(PutObject) -> PutObject) -> Self {
        Self { put: set(self.put), ..self }
    }

    async fn run(self) -> Result<ObjectWriter, Error> {
        let task = AbortOnDropHandle::new(tokio::spawn(self.put.into_future()));
        Ok(ObjectWriter { pipe: Some(self.pipe), state: UploadState::Running(task) })
    }
}

/// Writes an object, from [`Client::write_object`](crate::Client::write_object).
///
/// Nothing is stored until [`finish`](Self::finish) or `shutdown` commits the object; `flush` makes nothing durable.
/// Dropping the writer before that aborts the upload. If it is dropped during the commit, the object may or may not be
/// stored.
///
/// The writer buffers 256 KiB beside the upload's own [memory](crate::ClientBuilder::memory_bytes), and then waits for
/// the servers. A failure of the upload, such as a missing permission, is returned by a later write, or at the latest by
/// the commit. All calls after that fail too.
///
/// ```no_run
/// use tokio::io::AsyncWriteExt;
///
/// # async fn example(logs: cairn_client::InContainer) -> Result<(), Box<dyn std::error::Error>> {
/// let mut writer = logs.write_object(&"today.csv".parse()?).options(|put| put.mime_type("text/csv")).await?;
/// writer.write_all(b"time,event\n").await?;
/// println!("stored {} bytes", writer.finish().await?.size);
/// # Ok(())
/// # }
/// ```
#[must_use = "nothing is stored until the writer is finished"]
pub struct ObjectWriter {
    /// `None` once the writer takes no more data.
    pipe: Option<Pipe>,
    state: UploadState,
}

enum UploadState {
    Running(AbortOnDropHandle<Result<Stored, Error>>),
    Stored(Stored),
    /// The error for the calls after the one that returned the upload's own.
    Failed(model::Error),
}

impl fmt::Debug for ObjectWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ObjectWriter")
            .field("is_open", &self.pipe.is_some())
            .finish_non_exhaustive()
    }
}

impl ObjectWriter {
    /// Commits the object. After a successful `shutdown`, returns the result of that commit.
    ///
    /// # Errors
    /// Those of [`PutObject`]. Nothing was stored, unless the error is [`Error::Indeterminate`].
    pub async fn finish(mut self) -> Result<Stored, Error> {
        poll_fn(|cx| self.poll_commit(cx)).await
    }

    fn poll_commit(&mut self, cx: &mut Context<'_>) -> Poll<Result<Stored, Error>> {
        if let Some(pipe) = self.pipe.take() {
            // Sending fails only if the upload has ended, and then its outcome says why.
            pipe.end.send(()).ok();
        }
        self.poll_outcome(cx)
    }

    fn poll_outcome(&mut self, cx: &mut Context<'_>) -> Poll<Result<Stored, Error>> {
        let joined = match &mut self.state {
            UploadState::Running(task) => ready!(task.poll_unpin(cx)),
            UploadState::Stored(stored) => return Poll::Ready(Ok(stored.clone())),
            UploadState::Failed(error) => return Poll::Ready(Err(error.clone().into())),
        };
        let may_have_committed = self.pipe.take().is_none();
        let outcome = joined.unwrap_or_else(|error| {
            Err(if may_have_committed {
                Error::indeterminate(format!("the upload stopped during its commit: {error}"))
            } else {
                Error::internal(format!("the upload stopped, and nothing was stored: {error}"))
            })
        });
        self.state = match &outcome {
            Ok(stored) => UploadState::Stored(stored.clone()),
            Err(error) => {
                let reason = match error {
                    Error::Indeterminate(unknown) => unknown.to_string(),
                    other => other.to_string(),
                };
                let message = format!("the upload has already failed: {reason}");
                UploadState::Failed(model::Error::new(error.kind(), Subject::Request, message))
            }
        };
        Poll::Ready(outcome)
    }
}

impl AsyncWrite for ObjectWriter {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if let Some(pipe) = &mut self.pipe
            && let Ok(count) = ready!(Pin::new(&mut pipe.data).poll_write(cx, bytes))
        {
            return Poll::Ready(Ok(count));
        }
        // The pipe is closed: by the commit, or by an upload that is failing.
        ready!(self.poll_outcome(cx))?;
        let message = "the object is already stored, so its writer takes no more data";
        Poll::Ready(Err(io::Error::new(io::ErrorKind::BrokenPipe, message)))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.poll_outcome(cx) {
            Poll::Ready(Err(error)) => Poll::Ready(Err(error.into())),
            Poll::Ready(Ok(_)) | Poll::Pending => Poll::Ready(Ok(())),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_commit(cx))?;
        Poll::Ready(Ok(()))
    }
}

/// The writer's side of the pipe.
struct Pipe {
    data: DuplexStream,
    /// Confirms that the data is complete.
    end: oneshot::Sender<()>,
}

/// The upload's side of the pipe. A dropped writer closes the pipe too, and its task may run on for a moment. So the
/// data ends only with the writer's confirmation.
struct PipeReader {
    data: DuplexStream,
    /// `None` once the confirmation has arrived.
    end: Option<oneshot::Receiver<()>>,
}

impl AsyncRead for PipeReader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining();
        ready!(Pin::new(&mut self.data).poll_read(cx, buffer))?;
        let is_closed = room > 0 && buffer.remaining() == room;
        if is_closed && let Some(end) = &mut self.end {
            // The confirmation is sent before the pipe closes.
            end.try_recv().map_err(|_| io::Error::other("the writer was dropped"))?;
            self.end = None;
        }
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn a_closed_pipe_is_an_error_unless_its_end_was_confirmed() {
        for is_confirmed in [true, false] {
            let (mut data, received) = tokio::io::duplex(PIPE_BYTES);
            let (end, ended) = oneshot::channel();
            let mut reader = PipeReader { data: received, end: Some(ended) };
            data.write_all(b"stones").await.unwrap();
            if is_confirmed {
                end.send(()).unwrap();
            }
            drop(data);
            let read = reader.read_to_end(&mut Vec::new()).await;
            assert_eq!(read.ok(), is_confirmed.then_some(6));
            assert_eq!(reader.read(&mut [0]).await.ok(), is_confirmed.then_some(0));
        }
    }
}
