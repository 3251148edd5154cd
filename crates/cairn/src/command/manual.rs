//! `cairn manual`.

use crate::{arguments::Cli, output::Output};
use anyhow::Context;
use clap::CommandFactory;
use serde::Serialize;
use std::path::Path;

/// The directory of the man pages, for `--json`.
#[derive(Serialize)]
struct ManPagesView<'a> {
    directory: &'a Path,
}

pub fn run(directory: &Path, output: Output) -> anyhow::Result<()> {
    std::fs::create_dir_all(directory)
        .and_then(|()| clap_mangen::generate_to(Cli::command(), directory))
        .with_context(|| format!("cannot write manual pages to {}", directory.display()))?;
    output.show(&ManPagesView { directory }, |written| {
        format!("wrote the manual pages to {}", written.directory.display())
    })?;
    Ok(())
}
