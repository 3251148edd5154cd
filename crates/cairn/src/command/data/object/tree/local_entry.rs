//! A file, link or directory that is open for an upload.

use super::{blocking, hash, mode::FileMode};
use model::Hash;
use rustix::fs::OFlags;
use std::{
    fs::{self, File, Metadata},
    os::unix::{
        ffi::OsStringExt,
        fs::{MetadataExt, OpenOptionsExt},
    },
    path::Path,
    sync::Arc,
};

pub struct LocalEntry {
    pub content: Content,
    pub metadata: Metadata,
}

/// What becomes the object's data.
pub enum Content {
    File(Arc<File>),
    /// The target of a symbolic link.
    Link(Vec<u8>),
    Directory,
}

impl LocalEntry {
    /// Opens an entry that had the mode `found` during the walk. This call blocks.
    pub fn open(path: &Path, found: FileMode, follow_links: bool) -> anyhow::Result<Self> {
        if found.is_link() {
            let metadata = fs::symlink_metadata(path)?;
            let to = fs::read_link(path)?.into_os_string().into_vec();
            return Ok(Self { content: Content::Link(to), metadata });
        }
        // The entry may have been replaced by a pipe or a link since it was found.
        let mut flags = OFlags::NONBLOCK;
        if !follow_links {
            flags |= OFlags::NOFOLLOW;
        }
        let file = File::options().read(true).custom_flags(flags.bits() as i32).open(path)?;
        let metadata = file.metadata()?;
        if found.is_directory() && metadata.is_dir() {
            return Ok(Self { content: Content::Directory, metadata });
        }
        anyhow::ensure!(found.is_file() && metadata.is_file(), "it became another kind of file");
        Ok(Self { content: Content::File(Arc::new(file)), metadata })
    }

    /// Whether the data has this hash, and did not change while it was read.
    pub async fn has_hash(&self, expected: Option<Hash>) -> anyhow::Result<bool> {
        let Some(Hash(expected)) = expected else { return Ok(false) };
        let file = match &self.content {
            Content::File(file) => file.clone(),
            Content::Link(to) => return Ok(blake3::hash(to).as_bytes() == &expected),
            Content::Directory => return Ok(false),
        };
        let (hashed, after) =
            blocking(move || Ok((hash::hash_file(&file)?, file.metadata()?))).await?;
        Ok(hashed.as_bytes() == &expected && !was_modified(&self.metadata, &after))
    }
}

/// Whether a file was modified between two `stat` calls.
fn was_modified(before: &Metadata, after: &Metadata) -> bool {
    let fingerprint =
        |m: &Metadata| (m.len(), m.mtime(), m.mtime_nsec(), m.ctime(), m.ctime_nsec());
    fingerprint(before) != fingerprint(after)
}
