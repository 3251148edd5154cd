//! Reconciles the index with the files. Only directories and the lengths of a sample of the files are read, because a
//! `stat` costs one seek per chunk.
//!
//! The index is not in the order of the directories. So the names of as many directories as fit into memory are
//! collected, and the whole index is scanned for each such group.

use super::{FileEngine, FileStore};
use crate::{VolumeError, engine::StorageEngine};
use disk::OpenMode;
use model::ChunkName;
use std::{
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    io,
    ops::Range,
};

/// File names in one group of directories. Their hashes take 32 MiB.
const MAX_GROUP_NAMES: usize = 4 << 20;

/// Directories that one blocking call reads.
const DIRECTORIES_PER_CALL: u32 = 16;

/// Files per directory that are checked for being empty, which a repair of the file system can leave behind.
const SAMPLED_FILES: usize = 4;

/// Names in one page of the index.
const PAGE_NAMES: usize = 4096;

/// Maximum vanished chunks returned. A single one makes the metadata nodes check all chunks of the volume.
const MAX_VANISHED: usize = 100;

impl FileEngine {
    pub(super) async fn reconcile(&self) -> Result<Vec<ChunkName>, VolumeError> {
        let (total, mut next, mut vanished) = (self.shared.paths.chunk_dir_count(), 0, Vec::new());
        while next < total {
            let (first, mut files) = (next, Vec::new());
            while next < total && files.len() < MAX_GROUP_NAMES {
                let directories = next..total.min(next + DIRECTORIES_PER_CALL);
                next = directories.end;
                let read = self.run(move |store| {
                    store.read_directories(directories).map_err(|e| store.index_error(e))
                });
                let (hashes, empty) = read.await?;
                files.extend(hashes);
                vanished.extend(empty);
            }
            files.sort_unstable();
            let mut after = String::new();
            loop {
                let mut names = self.list(&after, PAGE_NAMES).await?;
                let Some(last) = names.last() else { break };
                after = last.to_string();
                names.retain(|name| {
                    (first..next).contains(&self.shared.paths.chunk_dir_number(name))
                        && files.binary_search(&hash(name)).is_err()
                });
                let missing = self.run(move |store| {
                    store.forget_missing(names).map_err(|e| store.index_error(e))
                });
                vanished.extend(missing.await?);
                vanished.truncate(MAX_VANISHED);
            }
        }
        Ok(vanished)
    }
}

impl FileStore {
    /// Opens each chunk, if there are fewer chunks than directories.
    pub(super) fn has_all_of_few_chunks(&self) -> bool {
        let limit = self.paths.chunk_dir_count() as usize;
        let Ok(names) = self.index.list("", limit) else { return false };
        let has_data = |name: &ChunkName| {
            let file = self.disk.open(&self.paths.chunk(name), OpenMode::Read);
            file.and_then(|file| file.len()).is_ok_and(|bytes| bytes > 0)
        };
        names.len() < limit && names.iter().all(has_data)
    }

    /// Indexes the files of some directories. Returns the hashes of their names, and the sampled files that are empty.
    fn read_directories(&self, directories: Range<u32>) -> io::Result<(Vec<u64>, Vec<ChunkName>)> {
        let is_empty = |name: &ChunkName| {
            let file = self.disk.open(&self.paths.chunk(name), OpenMode::Read);
            file.and_then(|file| file.is_empty()).unwrap_or(false)
        };
        let (mut hashes, mut empty) = (Vec::new(), Vec::new());
        for number in directories {
            let names = self.index_directory(number)?;
            hashes.extend(names.iter().map(hash));
            empty.extend(names.into_iter().take(SAMPLED_FILES).filter(is_empty));
        }
        Ok((hashes, empty))
    }

    /// Drops the names without a file from the index, and returns them. Names that do have a file were written after
    /// their directory was read.
    fn forget_missing(&self, names: Vec<ChunkName>) -> io::Result<Vec<ChunkName>> {
        let mut missing = Vec::new();
        for name in names {
            if !self.disk.exists(&self.paths.chunk(&name))? {
                self.forget(&name)?;
                missing.push(name);
            }
        }
        Ok(missing)
    }
}

fn hash(name: &ChunkName) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(name)
}
