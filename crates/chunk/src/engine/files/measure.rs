//! The sizes of a volume's files. All functions block, and skip files that disappear meanwhile.

use super::FileStore;
use crate::engine::MeasuredFiles;
use model::ChunkName;
use std::{io, ops::Bound, path::Path};

/// Each name costs a hard disk up to one seek, so a page takes at most about ten seconds.
const PAGE_NAMES: usize = 1024;

/// How many levels below the index and the temporary files are measured. The index has two.
const MAX_DEPTH: u32 = 4;

impl FileStore {
    pub(super) fn measure(
        &self,
        directory: u32,
        after: Option<ChunkName>,
    ) -> io::Result<MeasuredFiles> {
        let trash = directory >= self.paths.chunk_dir_count();
        let dir = if trash { self.paths.trash() } else { self.paths.nth_chunk_dir(directory) };
        let names = if trash {
            self.trash.list(after.map_or(Bound::Unbounded, Bound::Excluded), PAGE_NAMES)
        } else {
            self.page_of_names(&dir, after)?
        };
        let next = names.get(PAGE_NAMES - 1).map(ToString::to_string);
        let mut files = Vec::new();
        for name in names {
            if let Some(size) = if_present(self.disk.file_size(&dir.join(name.to_string())))? {
                files.push((name, size));
            }
        }
        let mut other_bytes = 0;
        if after.is_none() {
            other_bytes += self.allocated(&dir)?;
            if trash {
                other_bytes += self.allocated_beside_chunks()?;
            }
        }
        Ok(MeasuredFiles { files, trash, other_bytes, next })
    }

    fn page_of_names(&self, dir: &Path, after: Option<ChunkName>) -> io::Result<Vec<ChunkName>> {
        let entries = if_present(self.disk.read_dir(dir))?.unwrap_or_default();
        let mut names: Vec<ChunkName> =
            entries.iter().filter_map(|entry| entry.name.parse().ok()).collect();
        names.retain(|name| after.is_none_or(|after| *name > after));
        names.sort_unstable();
        names.truncate(PAGE_NAMES);
        Ok(names)
    }

    fn allocated_beside_chunks(&self) -> io::Result<u64> {
        let paths = &self.paths;
        let mut bytes = self.allocated(paths.root())?;
        for path in
            [paths.chunks(), paths.identity(), paths.state_file(), paths.lock(), paths.journal()]
        {
            bytes += self.allocated(&path)?;
        }
        for dir in [paths.temporaries(), paths.index(), paths.metadata_copy()] {
            bytes += self.allocated_in_tree(&dir, MAX_DEPTH)?;
        }
        Ok(bytes)
    }

    fn allocated_in_tree(&self, dir: &Path, depth: u32) -> io::Result<u64> {
        let mut bytes = self.allocated(dir)?;
        let entries = match if_present(self.disk.read_dir(dir)) {
            // A NAS adds directories of its own, which Cairn may not read.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Vec::new(),
            entries => entries?.unwrap_or_default(),
        };
        for entry in entries {
            let path = dir.join(&entry.name);
            if entry.is_dir && depth > 1 {
                bytes += self.allocated_in_tree(&path, depth - 1)?;
            } else {
                bytes += self.allocated(&path)?;
            }
        }
        Ok(bytes)
    }

    fn allocated(&self, path: &Path) -> io::Result<u64> {
        Ok(if_present(self.disk.file_size(path))?.map_or(0, |size| size.allocated))
    }
}

fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
