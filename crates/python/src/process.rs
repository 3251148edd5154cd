//! The runtime of the process, and values that belong to it.
//!
//! A forked child has none of its parent's threads and shares its parent's sockets. So the child
//! starts a runtime of its own, and neither uses nor drops anything of the parent's.

use crate::error::Result;
use client::Hashers;
use pyo3::{exceptions::PyValueError, prelude::*};
use std::{
    pin::pin,
    sync::{Mutex, PoisonError},
    time::Duration,
};
use tokio::runtime::{Builder, Runtime};

const MOST_THREADS: usize = 4;

/// How often a waiting thread lets Python handle signals.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(100);

/// Locked only while attached to the interpreter, as `os.fork` is: no child finds it locked.
static CURRENT: Mutex<Option<&'static Process>> = Mutex::new(None);

/// Never dropped: that would wait for its threads under the interpreter's lock.
pub struct Process {
    id: u32,
    pub runtime: Runtime,
    pub hashers: Hashers,
}

impl Process {
    pub fn current(_attached: Python<'_>) -> PyResult<&'static Self> {
        let mut current = CURRENT.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(process) = current.filter(|process| process.is_ours()) {
            return Ok(process);
        }
        let threads = std::thread::available_parallelism().map_or(1, usize::from).min(MOST_THREADS);
        let runtime = Builder::new_multi_thread().worker_threads(threads).enable_all().build()?;
        let process = Self { id: std::process::id(), runtime, hashers: Hashers::start(threads)? };
        Ok(*current.insert(Box::leak(Box::new(process))))
    }

    fn is_ours(&self) -> bool {
        self.id == std::process::id()
    }

    /// Waits for a future, unless a signal handler raises. Handlers run outside of the runtime, so
    /// they may make calls themselves.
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

    /// Runs a call as a task, which ends if a signal handler raises.
    pub fn run<T: Send + 'static>(
        &self,
        py: Python<'_>,
        call: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        let mut task = self.runtime.spawn(call);
        self.wait(py, &mut task).inspect_err(|_| task.abort())??
    }

    pub fn own<T>(&'static self, value: T) -> Owned<T> {
        Owned { process: self, value: Some(value) }
    }
}

/// A value that works only in the process that made it.
pub struct Owned<T> {
    pub process: &'static Process,
    value: Option<T>,
}

impl<T> Owned<T> {
    /// The value, unless this is a child or the value was taken.
    pub fn get(&mut self) -> PyResult<&mut T> {
        if !self.process.is_ours() {
            return Err(PyValueError::new_err(
                "the file was opened before the fork: open it again in this process",
            ));
        }
        self.value.as_mut().ok_or_else(|| PyValueError::new_err("the file is closed"))
    }

    pub fn take(&mut self) -> Option<T> {
        self.value.take_if(|_| self.process.is_ours())
    }
}

impl<T> Drop for Owned<T> {
    fn drop(&mut self) {
        match self.take() {
            Some(value) => {
                let _inside = self.process.runtime.enter();
                drop(value);
            }
            None => std::mem::forget(self.value.take()),
        }
    }
}
