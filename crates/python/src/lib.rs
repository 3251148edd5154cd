//! `cairn._native`: the client library for the Python package `cairn`.
//!
//! Arguments and results cross the boundary as JSON, and object data as bytes. Defaults, data classes and file objects
//! are implemented in Python. Two rules prevent deadlocks between the interpreter and the runtime: a thread detaches
//! from the interpreter before it blocks, and the runtime's threads never attach.
//!
//! - `process`: the runtime, blocking on it, and fork safety.
//! - `session`: credentials and their client.
//! - `connector`: connections with a timeout.
//! - `arguments`, `error`: conversions to and from the library's types.
//! - `accounts`, `containers`, `objects`: the calls, dispatched by name.
//! - `upload`, `download`: streaming of object data.

mod accounts;
mod arguments;
mod connector;
mod containers;
mod download;
mod error;
mod objects;
mod process;
mod session;
mod upload;

use client::types::ContainerId;
use pyo3::prelude::*;

/// Computes a container's ID from its account's name and its own name.
#[pyfunction]
fn container_id(account: &str, container: &str) -> error::Result<String> {
    Ok(ContainerId::of(&account.parse()?, &container.parse()?).to_string())
}

#[pymodule]
fn _native(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_class::<session::Session>()?;
    module.add_class::<upload::Upload>()?;
    module.add_class::<download::Download>()?;
    module.add_function(wrap_pyfunction!(container_id, module)?)
}
