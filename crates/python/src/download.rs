//! One version of an object, read range by range.

use crate::{
    connector::with_connection_timeout,
    error::{BindingError, Result},
    objects,
    process::{ProcessLocal, within},
    session::PendingCall,
};
use client::{ByteRange, OpenObject};
use futures::TryStreamExt;
use pyo3::{prelude::*, types::PyBytes};
use std::time::Duration;

#[pyclass(module = "cairn._native")]
pub struct Download(ProcessLocal<DownloadState>);

struct DownloadState {
    object: OpenObject,
    /// The range that is being read.
    stream: Option<client::Download>,
    /// The timeout for the next piece of data.
    timeout: Option<Duration>,
}

impl Download {
    pub fn open(py: Python<'_>, call: PendingCall) -> Result<Self> {
        let PendingCall { process, client, connector, arguments } = call;
        let timeout = arguments.timeout("read_timeout")?;
        let slices: Option<Vec<(i64, Option<i64>)>> = arguments.get("slices")?;
        let ranges = slices.into_iter().flatten().map(|(start, end)| counted_range(start, end));
        let get = objects::get(&client, &arguments)?.ranges(ranges);
        let open = async move { get.open().await.map_err(BindingError::from) };
        let object = process.run(py, Box::pin(with_connection_timeout(connector, open)))?;
        Ok(Self(process.bind(DownloadState { object, stream: None, timeout })))
    }

    fn next(&mut self, py: Python<'_>) -> Result<Option<bytes::Bytes>> {
        let process = self.0.process;
        let state = self.0.get()?;
        let timeout = state.timeout;
        let Some(stream) = &mut state.stream else { return Ok(None) };
        match process.wait(py, within(timeout, stream.try_next()))? {
            Ok(piece) => Ok(piece?),
            Err(timeout) => Err(BindingError::TimedOut(format!(
                "the download received no data for {timeout:?}: try again, or raise \
                 read_timeout"
            ))),
        }
    }
}

/// A range as long as Python's slice `[start:end]`, or longer if that depends on the object's size. The metadata node
/// counts the range as the download; the reads do not use it.
fn counted_range(start: i64, end: Option<i64>) -> ByteRange {
    let offset = start.unsigned_abs();
    match (start, end) {
        (0.., None) => ByteRange::From(offset),
        (0.., Some(end @ ..0)) => ByteRange::From(offset + end.unsigned_abs()),
        (0.., Some(end)) if end <= start => ByteRange::Last(0),
        (0.., Some(end)) => ByteRange::Span { first: offset, last: end.unsigned_abs() - 1 },
        (..0, Some(end @ ..0)) => ByteRange::Last(offset.saturating_sub(end.unsigned_abs())),
        (..0, _) => ByteRange::Last(offset),
    }
}

#[pymethods]
impl Download {
    /// Returns the object's metadata as JSON.
    fn describe(&mut self) -> PyResult<String> {
        Ok(objects::object_json(self.0.get()?.object.object()).to_string())
    }

    /// Returns a second download of the same version, which can read another range at the same time.
    fn duplicate(&mut self) -> PyResult<Self> {
        let process = self.0.process;
        let state = self.0.get()?;
        let (object, timeout) = (state.object.clone(), state.timeout);
        Ok(Self(process.bind(DownloadState { object, stream: None, timeout })))
    }

    /// Starts reading the range `start..end`, replacing the previous range.
    fn start(&mut self, start: u64, end: u64) -> Result<()> {
        let process = self.0.process;
        let state = self.0.get()?;
        let _runtime_guard = process.runtime.enter();
        state.stream = None;
        if start < end {
            state.stream = Some(state.object.read([(start, end - 1)])?);
        }
        Ok(())
    }

    /// Returns the next bytes of the range; empty at its end.
    fn piece<'py>(&mut self, py: Python<'py>) -> Result<Bound<'py, PyBytes>> {
        loop {
            match self.next(py)? {
                Some(piece) if piece.is_empty() => {}
                piece => return Ok(PyBytes::new(py, &piece.unwrap_or_default())),
            }
        }
    }

    /// Returns all bytes of a range that was just started.
    fn all<'py>(&mut self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        let length = self.0.get()?.stream.as_ref().map_or(0, client::Download::length);
        let length_error = || {
            BindingError::from(model::Error::internal(
                "the download returned the wrong number of bytes",
            ))
        };
        PyBytes::new_with(py, length as usize, |mut rest| {
            while let Some(piece) = self.next(py)? {
                rest.split_off_mut(..piece.len()).ok_or_else(length_error)?.copy_from_slice(&piece);
                py.check_signals()?;
            }
            if rest.is_empty() { Ok(()) } else { Err(length_error().into()) }
        })
    }

    fn close(&mut self) {
        if let Some(state) = self.0.take() {
            let _runtime_guard = self.0.process.runtime.enter();
            drop(state);
        }
    }
}
