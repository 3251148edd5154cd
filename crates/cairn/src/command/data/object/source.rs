//! The source of an upload, with progress reporting.

use crate::{
    failure::usage,
    output::{Output, TransferProgress},
};
use anyhow::Context;
use client::Source;
use std::{fs::Metadata, path::Path};

/// Opens standard input for `-`, else the file, with a progress bar. If the file grows during the upload, only its
/// original length is read. Also returns the metadata of a regular file that has a name.
pub async fn open(path: &Path, output: Output) -> anyhow::Result<(Source, Option<Metadata>)> {
    if path.as_os_str() == "-" {
        let source = Source::reader(tokio::io::stdin());
        return Ok((with_progress(source, output, "standard input", None), None));
    }
    let name = path.display();
    let file = tokio::fs::File::open(path).await.with_context(|| format!("cannot read {name}"))?;
    let metadata = file.metadata().await.with_context(|| format!("cannot read {name}"))?;
    if metadata.is_dir() {
        return Err(usage!("{name} is a directory; pass a file, or - for standard input"));
    }
    let regular = metadata.is_file().then(|| metadata.clone());
    // Pipes, devices and the kernel's virtual files do not report their size.
    if !metadata.is_file() || metadata.len() == 0 {
        return Ok((with_progress(Source::reader(file), output, &name.to_string(), None), regular));
    }
    let size = metadata.len();
    let source = Source::opened(file.into_std().await, metadata);
    let source = source.with_context(|| format!("cannot read {name}"))?;
    Ok((with_progress(source, output, &name.to_string(), Some(size)), regular))
}

fn with_progress(source: Source, output: Output, name: &str, total: Option<u64>) -> Source {
    let mut progress = TransferProgress::new(output, name, total);
    source.watched(move |bytes| progress.advance(bytes))
}
