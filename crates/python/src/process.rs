//! The process's runtime, and values that are bound to the process.
//!
//! A forked child has none of its parent's threads, and shares its parent's sockets. So the child starts its own
//! runtime, and neither uses nor drops anything of the parent's.

use crate::error::Result;
use client::Hashers;
use pyo3::{exceptions::PyValueError, prelude::*};
use std::{
    pin::pin,
    sync::{Mutex, PoisonError},
    time::Duration,
};
use tokio::runtime::{Builder, Runtime};

const MAX_THREADS: usize = 4;

/// How often a waiting thread lets Python handle signals.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(100);

/// The runtime of the current process. The mutex is locked only while holding the GIL, which `os.fork` also needs, so a
/// child never inherits it locked.
static CURRENT: Mutex<Option<&'static Process>> = Mutex::new(None);

/// The runtime and the MD5 threads of one process. Never dropped, because that would wait for the threads while holding
/// the GIL.
pub struct Process {
    id: u32,
    pub runtime: Runtime,
    pub hashers: Hashers,
}

impl Process {
    pub fn current(_attached: Python<'_>) -> PyResult<&'static Self> {
        let mut current = CURRENT.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(process) = current.filter(|process| process.is_current()) {
            return Ok(process);
        }
        let threads = std::thread::available_parallelism().map_or(1, usize::from).min(MAX_THREADS);
        let runtime = Builder::new_multi_thread().worker_threads(threads).enable_all().build()?;
        let process = Self { id: std::process::id(), runtime, hashers: Hashers::start(threads)? };
        Ok(*current.insert(Box::leak(Box::new(process))))
    }

    fn is_current(&self) -> bool {
        self.id == std::process::id()
    }

    /// Blocks on a future, unless a signal handler raises an exception. Handlers run outside the runtime, so they may
    /// make calls themselves.
    pub fn wait<T: Send>(
        &self,
        py: Python<'_>,
        future: impl Future<Output = T> + Send,
    ) -> PyResult<T> {
        let mut future = pin!(future);
        loop {
            let turn = async { tokio::time::timeout(SIGNAL_INTERVAL, future.as_mut()).await };
            match py.detach(|| self.runtime.block_on(turn)) {
                Ok(output) => return Ok(output),
                Err(_) => py.check_signals()?,
            }
        }
    }

    /// Runs a call as a task, which is aborted if a signal handler raises an exception.
    pub fn run<T: Send + 'static>(
        &self,
        py: Python<'_>,
        call: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        let mut task = self.runtime.spawn(call);
        self.wait(py, &mut task).inspect_err(|_| task.abort())??
    }

    pub fn bind<T>(&'static self, value: T) -> ProcessLocal<T> {
        ProcessLocal { process: self, value: Some(value) }
    }
}

/// Returns the output of a future, or the timeout if that expires first.
pub async fn within<T>(
    timeout: Option<Duration>,
    future: impl Future<Output = T>,
) -> std::result::Result<T, Duration> {
    match timeout {
        Some(timeout) => tokio::time::timeout(timeout, future).await.map_err(|_| timeout),
        None => Ok(future.await),
    }
}

/// A value that is usable only in the process that created it.
pub struct ProcessLocal<T> {
    pub process: &'static Process,
    value: Option<T>,
}

impl<T> ProcessLocal<T> {
    /// Returns the value, unless this is a forked child or the value was taken.
    pub fn get(&mut self) -> PyResult<&mut T> {
        if !self.process.is_current() {
            return Err(PyValueError::new_err(
                "the file was opened before the fork: open it again in this process",
            ));
        }
        self.value.as_mut().ok_or_else(|| PyValueError::new_err("the file is closed"))
    }

    pub fn take(&mut self) -> Option<T> {
        self.value.take_if(|_| self.process.is_current())
    }
}

impl<T> Drop for ProcessLocal<T> {
    fn drop(&mut self) {
        match self.take() {
            Some(value) => {
                let _runtime_guard = self.process.runtime.enter();
                drop(value);
            }
            None => std::mem::forget(self.value.take()),
        }
    }
}
