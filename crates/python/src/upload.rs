//! An upload that Python feeds piece by piece.

use crate::{
    arguments::Arguments,
    error::Result,
    objects,
    process::{Owned, Process},
};
use bytes::Bytes;
use client::{Client, Source};
use pyo3::{exceptions::PyValueError, prelude::*, pybacked::PyBackedBytes};
use serde_json::Value;
use std::{io, task::Poll, time::Duration};
use tokio::{sync::mpsc, task::JoinHandle};

const PIECE_BYTES: usize = 1 << 20;
const PIECES_AHEAD: usize = 2;

/// How long an abandoned upload may delete its chunks before the caller goes on.
const TIDY: Duration = Duration::from_secs(3);

/// Stores the object only by `finish`: dropped before that, it fails its source.
#[pyclass(module = "cairn._native")]
pub struct Upload(Owned<Running>);

struct Running {
    /// `None` is the end of the content.
    pieces: mpsc::Sender<Option<Bytes>>,
    task: JoinHandle<Result<Value>>,
}

impl Upload {
    pub fn start(
        process: &'static Process,
        client: &Client,
        arguments: &Arguments,
    ) -> Result<Self> {
        let (pieces, mut receiver) = mpsc::channel(PIECES_AHEAD);
        let stream = futures::stream::poll_fn(move |task| {
            Poll::Ready(match std::task::ready!(receiver.poll_recv(task)) {
                Some(piece) => Option::map(piece, Ok),
                None => Some(Err(io::Error::other("the upload was abandoned"))),
            })
        });
        let mut source = Source::stream(futures::StreamExt::fuse(stream));
        if let Some(size) = arguments.get("size")? {
            source = source.sized(size);
        }
        let put = objects::put(client, arguments, source)?;
        let task = process.runtime.spawn(objects::stored(put));
        Ok(Self(process.own(Running { pieces, task })))
    }

    /// Waits for the task, which has been told the end or has failed.
    fn outcome(&mut self, py: Python<'_>) -> Result<Value> {
        let process = self.0.process;
        let outcome = process.wait(py, &mut self.0.get()?.task);
        let outcome = outcome.inspect_err(|_| self.abandon(py))?;
        self.0.take();
        outcome?
    }

    /// Whether the task took all pieces. An interrupted upload has a gap, so it is abandoned.
    fn send(
        &mut self,
        py: Python<'_>,
        pieces: impl Iterator<Item = Option<Bytes>> + Send,
    ) -> PyResult<bool> {
        let process = self.0.process;
        let sender = &self.0.get()?.pieces;
        let send = async move {
            for piece in pieces {
                if sender.send(piece).await.is_err() {
                    return false;
                }
            }
            true
        };
        process.wait(py, send).inspect_err(|_| self.abandon(py))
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

    /// Stores the object, and gives the answer as JSON.
    fn finish(&mut self, py: Python<'_>) -> Result<String> {
        self.send(py, std::iter::once(None))?;
        Ok(self.outcome(py)?.to_string())
    }

    /// Fails the source, and waits until the chunks are deleted. Does nothing after the end.
    fn abandon(&mut self, py: Python<'_>) {
        let Some(Running { pieces, mut task }) = self.0.take() else { return };
        drop(pieces);
        let runtime = &self.0.process.runtime;
        let tidy = async { tokio::time::timeout(TIDY, &mut task).await.is_ok() };
        if !py.detach(|| runtime.block_on(tidy)) {
            task.abort();
        }
    }
}
