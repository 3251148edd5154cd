//! One version of an object, read range by range.

use crate::{
    error::{Failure, Result},
    objects,
    process::{Owned, Process},
};
use client::{GetObject, OpenObject};
use futures::TryStreamExt;
use pyo3::{prelude::*, types::PyBytes};

#[pyclass(module = "cairn._native")]
pub struct Download(Owned<Reading>);

struct Reading {
    object: OpenObject,
    /// The range that is being read.
    stream: Option<client::Download>,
}

impl Download {
    pub fn open(py: Python<'_>, process: &'static Process, get: GetObject) -> Result<Self> {
        let object = process.run(py, Box::pin(async move { Ok(get.open().await?) }))?;
        Ok(Self(process.own(Reading { object, stream: None })))
    }

    fn next(&mut self, py: Python<'_>) -> Result<Option<bytes::Bytes>> {
        let process = self.0.process;
        let Some(stream) = &mut self.0.get()?.stream else { return Ok(None) };
        Ok(process.wait(py, stream.try_next())??)
    }
}

#[pymethods]
impl Download {
    /// The object as JSON.
    fn describe(&mut self) -> PyResult<String> {
        Ok(objects::described(self.0.get()?.object.object()).to_string())
    }

    /// Begins to read from `start` to before `end`, in place of the range before.
    fn start(&mut self, start: u64, end: u64) -> Result<()> {
        let process = self.0.process;
        let reading = self.0.get()?;
        let _inside = process.runtime.enter();
        reading.stream = None;
        if start < end {
            reading.stream = Some(reading.object.read([(start, end - 1)])?);
        }
        Ok(())
    }

    /// The next bytes of the range; empty at its end.
    fn piece<'py>(&mut self, py: Python<'py>) -> Result<Bound<'py, PyBytes>> {
        loop {
            match self.next(py)? {
                Some(piece) if piece.is_empty() => {}
                piece => return Ok(PyBytes::new(py, &piece.unwrap_or_default())),
            }
        }
    }

    /// All bytes of a range that was just started.
    fn all<'py>(&mut self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        let length = self.0.get()?.stream.as_ref().map_or(0, client::Download::length);
        let broken = || Failure::from(model::Error::internal("a read gave another length"));
        PyBytes::new_with(py, length as usize, |mut rest| {
            while let Some(piece) = self.next(py)? {
                rest.split_off_mut(..piece.len()).ok_or_else(broken)?.copy_from_slice(&piece);
                py.check_signals()?;
            }
            if rest.is_empty() { Ok(()) } else { Err(broken().into()) }
        })
    }

    fn close(&mut self) {
        if let Some(reading) = self.0.take() {
            let _inside = self.0.process.runtime.enter();
            drop(reading);
        }
    }
}
