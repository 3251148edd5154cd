//! What `cairn restore` and `cairn backup --offline` need to run the procedure of `recovery::restore` on this machine.

use crate::{
    daemon::{self, shell_quote},
    failure::RefusalError,
};
use chunk::ChunkDependencies;
use recovery::restore::{Environment, Error, Request, Source};
use std::path::{Path, PathBuf};
use transport::Secret;

/// The cache of each node's state stores.
const CACHE_BYTES: u64 = 32 << 20;

/// Removes the scratch directory when it is dropped.
pub struct Machine {
    pub environment: Environment,
}

impl Machine {
    /// The scratch directory is beside `target`, whose disk needs space for several backups anyway. `secret` is for
    /// contacting chunk servers.
    pub fn new(target: &Path, secret: Option<Secret>) -> anyhow::Result<Self> {
        let secret = secret.unwrap_or_else(|| Secret::new(rand::random()));
        let seams = daemon::seams(secret.connector(), CACHE_BYTES);
        let name = format!(".cairn-restore-{:016x}", rand::random::<u64>());
        let environment = Environment {
            chunk: ChunkDependencies::new(seams.disk.clone()),
            seams,
            secret,
            scratch: std::path::absolute(target)?.with_file_name(name),
            probe: None,
        };
        Ok(Self { environment })
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        // Most restores of a file have not created it.
        let _ = std::fs::remove_dir_all(&self.environment.scratch);
    }
}

pub fn request(sources: &[PathBuf], accept_loss: bool) -> Request {
    let source = |path: &PathBuf| match path.to_str() {
        Some(text) if is_server(path) => Source::Server(text.to_owned()),
        _ => Source::Path(path.clone()),
    };
    Request { sources: sources.iter().map(source).collect(), accept_loss }
}

pub fn is_server(source: &Path) -> bool {
    source.to_str().is_some_and(|text| is_address(text) && !text.contains('/')) && !source.exists()
}

pub fn is_address(text: &str) -> bool {
    text.rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
}

pub fn shell_words(words: &[impl AsRef<Path>]) -> String {
    Vec::from_iter(words.iter().map(|word| shell_quote(word.as_ref()))).join(" ")
}

/// `command` is as for [`recovery::restore::Refusal::text`].
pub fn explain(error: Error, command: impl Fn(&[String], bool) -> String) -> anyhow::Error {
    match error {
        Error::Refused(refusal) => {
            RefusalError { kind: refusal.kind, text: refusal.text(command) }.into()
        }
        other => other.into(),
    }
}
