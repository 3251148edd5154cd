//! An upload that Python feeds piece by piece.

use crate::{
    connector::with_connection_timeout,
    error::{BindingError, Result},
    objects,
    process::{ProcessLocal, within},
    session::PendingCall,
};
use bytes::Bytes;
use client::Source;
use pyo3::{exceptions::PyValueError, prelude::*, pybacked::PyBackedBytes};
use serde_json::Value;
use std::{io, task::Poll, time::Duration};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
};

const PIECE_BYTES: usize = 1 << 20;
const PIECES_AHEAD: usize = 2;

/// How long an abandoned upload may spend deleting its chunks before the caller continues.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(3);

/// Only `finish` stores the object. If the upload is dropped earlier, its source fails.
#[pyclass(module = "cairn._native")]
pub struct Upload(ProcessLocal<UploadState>);

struct UploadState {
    /// `None` marks the end of the data.
    pieces: mpsc::Sender<Option<Bytes>>,
    /// Receives once only the commit remains. `None` after `prepare`.
    prepared: Option<oneshot::Receiver<()>>,
    /// Allows the commit.
    commit: Option<oneshot::Sender<()>>,
    task: JoinHandle<Result<Value>>,
    /// The timeout for the cluster to accept a piece, or to finish.
    timeout: Option<Duration>,
}

fn abandoned_error() -> io::Error {
    io::Error::other("the upload was abandoned")
}

impl Upload {
    pub fn start(call: PendingCall) -> Result<Self> {
        let PendingCall { process, client, connector, arguments } = call;
        let timeout = arguments.timeout("write_timeout")?;
        let (pieces, mut receiver) = mpsc::channel(PIECES_AHEAD);
        let stream = futures::stream::poll_fn(move |task| {
            Poll::Ready(match std::task::ready!(receiver.poll_recv(task)) {
                Some(piece) => Option::map(piece, Ok),
                None => Some(Err(abandoned_error())),
            })
        });
        let mut source = Source::stream(futures::StreamExt::fuse(stream));
        if let Some(size) = arguments.get("size")? {
            source = source.sized(size);
        }
        let (report_prepared, prepared) = oneshot::channel::<()>();
        let (commit, may_commit) = oneshot::channel::<()>();
        let put = objects::put(&client, &arguments, source)?.before_commit(async move {
            report_prepared.send(()).ok();
            may_commit.await.map_err(|_| client::Error::Source(abandoned_error()))
        });
        let upload = objects::run_upload(put, arguments.get("if_absent")?);
        let task = process.runtime.spawn(Box::pin(with_connection_timeout(connector, upload)));
        let (prepared, commit) = (Some(prepared), Some(commit));
        Ok(Self(process.bind(UploadState { pieces, prepared, commit, task, timeout })))
    }

    /// Waits for the task, which has received the end of the data or has failed.
    fn outcome(&mut self, py: Python<'_>) -> Result<Value> {
        let process = self.0.process;
        let state = self.0.get()?;
        let outcome = process.wait(py, within(state.timeout, &mut state.task));
        let outcome = outcome.inspect_err(|_| self.abandon(py))?;
        let state = self.0.take();
        match outcome {
            Ok(outcome) => outcome?,
            Err(timeout) => {
                // A commit must not start after the failure was reported to the caller.
                if let Some(state) = state {
                    state.task.abort();
                }
                let message =
                    format!("the upload did not finish within the write_timeout of {timeout:?}");
                Err(model::Error::indeterminate(message).into())
            }
        }
    }

    /// Sends pieces to the upload task, and returns whether it accepted them all. If a signal interrupts this, the data
    /// has a gap, so the upload is abandoned.
    fn send(
        &mut self,
        py: Python<'_>,
        pieces: impl Iterator<Item = Option<Bytes>> + Send,
    ) -> Result<bool> {
        let process = self.0.process;
        let state = self.0.get()?;
        let (sender, timeout) = (&state.pieces, state.timeout);
        let send = async move {
            for piece in pieces {
                if within(timeout, sender.send(piece)).await?.is_err() {
                    return Ok(false);
                }
            }
            Ok::<bool, Duration>(true)
        };
        let sent = process.wait(py, send).inspect_err(|_| self.abandon(py))?;
        sent.map_err(|timeout| self.give_up(timeout))
    }

    /// Ends an upload that has timed out before its commit.
    fn give_up(&mut self, timeout: Duration) -> BindingError {
        // The task deletes its chunks when the cluster responds again.
        self.0.take();
        BindingError::TimedOut(format!(
            "the cluster accepted no data for {timeout:?}, and nothing was stored: try again, or \
             raise write_timeout"
        ))
    }
}

#[pymethods]
impl Upload {
    fn write(&mut self, py: Python<'_>, data: PyBackedBytes) -> Result<()> {
        let mut data = Bytes::from_owner(data);
        let pieces = std::iter::from_fn(move || {
            (!data.is_empty()).then(|| Some(data.split_to(data.len().min(PIECE_BYTES))))
        });
        if self.send(py, pieces)? {
            return Ok(());
        }
        self.outcome(py)?;
        Err(PyValueError::new_err("the object was complete before this write").into())
    }

    /// Ends the data, and waits until only the commit remains. The upload then holds no connection.
    fn prepare(&mut self, py: Python<'_>) -> Result<()> {
        let process = self.0.process;
        let state = self.0.get()?;
        let timeout = state.timeout;
        let Some(prepared) = state.prepared.take() else { return Ok(()) };
        self.send(py, std::iter::once(None))?;
        let waited = process.wait(py, within(timeout, prepared));
        match waited.inspect_err(|_| self.abandon(py))? {
            Ok(Ok(())) => Ok(()),
            // The task has failed.
            Ok(Err(_)) => self.outcome(py).map(drop),
            Err(timeout) => Err(self.give_up(timeout)),
        }
    }

    /// Stores the object, and returns the result as JSON.
    fn finish(&mut self, py: Python<'_>) -> Result<String> {
        let state = self.0.get()?;
        if let Some(commit) = state.commit.take() {
            // Sending fails only if the task has ended, and then its outcome says why.
            commit.send(()).ok();
        }
        if state.prepared.is_some() {
            self.send(py, std::iter::once(None))?;
        }
        Ok(self.outcome(py)?.to_string())
    }

    /// Fails the source, and waits until the chunks are deleted. Does nothing once the upload has finished.
    fn abandon(&mut self, py: Python<'_>) {
        let Some(UploadState { pieces, commit, mut task, .. }) = self.0.take() else { return };
        drop((pieces, commit));
        let runtime = &self.0.process.runtime;
        let cleanup = async { tokio::time::timeout(CLEANUP_TIMEOUT, &mut task).await.is_ok() };
        if !py.detach(|| runtime.block_on(cleanup)) {
            task.abort();
        }
    }
}
