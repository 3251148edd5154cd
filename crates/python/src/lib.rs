//! `cairn._native`: the client library for the Python package `cairn`.
//!
//! Arguments and answers cross as JSON, contents as bytes. Defaults, data classes and files are
//! Python's part. Two rules keep the interpreter and the runtime from waiting for each other: a
//! thread detaches from the interpreter before it waits, and the runtime's threads never attach.
//!
//! - `process`: the runtime, waiting for it, and forks.
//! - `session`: credentials and their client.
//! - `arguments`, `error`: into the library's types and out of them.
//! - `accounts`, `containers`, `objects`: the calls, by name.
//! - `upload`, `download`: contents in pieces.

mod accounts;
mod arguments;
mod containers;
mod download;
mod error;
mod objects;
mod process;
mod session;
mod upload;

use client::ContainerId;
use pyo3::prelude::*;

/// The id of a container, which follows from its names.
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
