//! The buckets of `MINIO_DEFAULT_BUCKETS`, and those that directories stand for.

use super::{Image, directory::DataDirectory, variables::MinioVariables};
use crate::{
    apply::{DeclaredBucket, PublicRead, default_bucket},
    failure::usage,
};
use anyhow::{Context, Result};
use client::Credentials;
use std::{
    io,
    path::{Path, PathBuf},
};

const BUCKETS: &str = "MINIO_DEFAULT_BUCKETS";

/// The files that keep an empty directory in Git.
const PLACEHOLDERS: [&str; 3] = [".gitkeep", ".keep", ".gitignore"];

/// The limit of the directories that become buckets, and of the directories inside each.
const MAX_DIRECTORIES: usize = 10_000;

/// Parses Bitnami's list of `NAME[:POLICY]`.
pub(super) fn of_variable(
    variables: &mut MinioVariables,
    image: Image,
) -> Result<Vec<DeclaredBucket>> {
    let list = variables.read(BUCKETS).unwrap_or_default().replace([',', ';'], " ");
    let mut buckets = Vec::new();
    for entry in list.split_whitespace() {
        match of_entry(entry, image) {
            Ok(bucket) => buckets.push(bucket),
            // MinIO's own image does not read the variable.
            Err(error) if image == Image::Minio => {
                tracing::warn!("{BUCKETS}: an entry is ignored: {error:#}");
            }
            Err(error) => return Err(usage!("{BUCKETS}: {error:#}")),
        }
    }
    Ok(buckets)
}

fn of_entry(entry: &str, image: Image) -> Result<DeclaredBucket> {
    let (name, policy) = entry.split_once(':').unwrap_or((entry, ""));
    let public_read = match policy {
        "" => PublicRead::Unchanged,
        "none" | "private" => PublicRead::Removed,
        "download" | "public" | "upload" if image == Image::Minio => {
            tracing::warn!(
                "{BUCKETS}: {entry:?} publishes nothing, as in a MinIO that is started with a \
                 directory. To publish the bucket, set CAIRN_S3_BUCKETS=NAME:public"
            );
            PublicRead::Unchanged
        }
        "download" | "public" => {
            tracing::warn!(
                "{BUCKETS}: {entry:?} lets everybody read objects, but not list or write them. \
                 For more, run `mc anonymous set {policy}`"
            );
            PublicRead::Granted
        }
        _ => anyhow::bail!(
            "{entry:?} must be NAME, NAME:download, NAME:public or NAME:none. Set other policies \
             with `mc anonymous set`"
        ),
    };
    default_bucket(BUCKETS, name, public_read)
}

/// `in_use` are the paths in the settings, whose directories are no buckets.
pub(super) fn of_directories(
    data: &DataDirectory,
    in_use: &[PathBuf],
) -> Result<Vec<DeclaredBucket>> {
    let mut buckets = Vec::new();
    if data.store == data.path || !data.path.exists() || ::minio::has_data(&data.path) {
        return Ok(buckets);
    }
    let failed = || format!("cannot list {}", data.path.display());
    for entry in data.path.read_dir().with_context(failed)? {
        let entry = entry.with_context(failed)?;
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_own = [Credentials::MINIO_DATA, chunk::DISK_VOLUME].contains(&name.as_str());
        let is_hidden = name.starts_with('.') || disk::is_foreign(&name);
        if is_own || is_hidden || !path.is_dir() || in_use.iter().any(|used| is_inside(used, &path))
        {
            continue;
        }
        let origin = format!("the directory {path:?}");
        let Ok(bucket) = default_bucket(&origin, &name, PublicRead::Unchanged) else {
            tracing::warn!("{origin} is ignored: S3 allows no bucket of that name");
            continue;
        };
        let problem = match is_empty(&path) {
            Ok(true) if buckets.len() < MAX_DIRECTORIES => {
                buckets.push(bucket);
                continue;
            }
            Ok(true) => format!("is one of more than {MAX_DIRECTORIES}: remove some of them"),
            Ok(false) => {
                "has files, which Cairn cannot serve as objects. Move them out of the data \
                          directory, and upload them after the start, for example with `mc mirror`"
                    .to_owned()
            }
            Err(error) => format!("cannot be read: {error}. Change its owner, or move it away"),
        };
        if data.is_new {
            return Err(usage!("{origin} {problem}"));
        }
        // An existing store must serve its data.
        tracing::warn!("{origin} {problem}");
    }
    Ok(buckets)
}

/// `path` need not exist yet.
fn is_inside(path: &Path, directory: &Path) -> bool {
    let existing = path.ancestors().find_map(|ancestor| ancestor.canonicalize().ok());
    let resolved = existing.zip(directory.canonicalize().ok());
    resolved.is_some_and(|(path, directory)| path.starts_with(directory))
}

/// Whether a tree has only directories, as after `mkdir -p bucket/folder`.
fn is_empty(root: &Path) -> io::Result<bool> {
    let mut pending = vec![root.to_owned()];
    let mut count = 0;
    while let Some(directory) = pending.pop() {
        for entry in directory.read_dir()? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if disk::is_foreign(&name) || PLACEHOLDERS.contains(&name.as_str()) {
                continue;
            }
            count += 1;
            if !entry.file_type()?.is_dir() || count > MAX_DIRECTORIES {
                return Ok(false);
            }
            pending.push(entry.path());
        }
    }
    Ok(true)
}
