//! Where stored bytes come from, and how far they are.

use crate::{
    failure::usage,
    output::{Output, Progress},
};
use anyhow::Context;
use client::Source;
use std::path::Path;

/// Standard input for `-`, else the file of this name, with a progress bar on top. Of a file that
/// others write to meanwhile, the source has the bytes that were there when it was opened.
pub async fn open(path: &Path, output: Output) -> anyhow::Result<Source> {
    if path.as_os_str() == "-" {
        return Ok(watched(Source::reader(tokio::io::stdin()), output, "standard input", None));
    }
    let shown = path.display();
    let file = tokio::fs::File::open(path).await.with_context(|| format!("cannot read {shown}"))?;
    let metadata = file.metadata().await.with_context(|| format!("cannot read {shown}"))?;
    if metadata.is_dir() {
        return Err(usage!("{shown} is a directory; name a file, or - for standard input"));
    }
    // Pipes, devices and the kernel's own files do not say how many bytes they have.
    if !metadata.is_file() || metadata.len() == 0 {
        return Ok(watched(Source::reader(file), output, &shown.to_string(), None));
    }
    let size = metadata.len();
    let source = Source::opened(file.into_std().await, metadata);
    let source = source.with_context(|| format!("cannot read {shown}"))?;
    Ok(watched(source, output, &shown.to_string(), Some(size)))
}

fn watched(source: Source, output: Output, name: &str, total: Option<u64>) -> Source {
    let mut progress = Progress::new(output, name, total);
    source.watched(move |bytes| progress.advance(bytes))
}
