//! Sorts a listing of any length by name, with bounded memory. Entries of one name keep their order.

use provider::api::ListEntry;
use std::{
    fs::{self, File},
    io::{self, BufReader, BufWriter, Seek},
    iter::Peekable,
    os::unix::fs::OpenOptionsExt,
};

/// The number of entries that are sorted in memory.
const RUN_ENTRIES: usize = 20_000;

/// The number of temporary files at which they are merged into one.
const MAX_FILES: usize = 64;

/// A sorted part of the listing.
type Run = Peekable<Box<dyn Iterator<Item = io::Result<ListEntry>>>>;

/// Collects the entries.
pub struct Sorter {
    run_entries: usize,
    entries: Vec<ListEntry>,
    files: Vec<Run>,
}

impl Default for Sorter {
    fn default() -> Self {
        Self { run_entries: RUN_ENTRIES, entries: Vec::new(), files: Vec::new() }
    }
}

impl Sorter {
    pub fn extend(&mut self, entries: Vec<ListEntry>) -> io::Result<()> {
        self.entries.extend(entries);
        if self.entries.len() >= self.run_entries {
            let run = self.take_run();
            self.files.push(spill(run)?);
        }
        if self.files.len() == MAX_FILES {
            let merged = spill(Sorted(std::mem::take(&mut self.files)))?;
            self.files.push(merged);
        }
        Ok(())
    }

    pub fn finish(mut self) -> Sorted {
        let run = self.take_run();
        self.files.push(run);
        Sorted(self.files)
    }

    fn take_run(&mut self) -> Run {
        let mut entries = std::mem::take(&mut self.entries);
        entries.sort_by(|a, b| a.key.cmp(&b.key));
        as_run(entries.into_iter().map(Ok))
    }
}

/// The entries in the order of their names.
pub struct Sorted(Vec<Run>);

impl Iterator for Sorted {
    type Item = io::Result<ListEntry>;

    fn next(&mut self) -> Option<Self::Item> {
        // An error has no name, and so comes first.
        let heads = self.0.iter_mut().enumerate().filter_map(|(index, run)| {
            let name = run.peek()?.as_ref().ok().map(|entry| entry.key.as_str());
            Some((name, index))
        });
        let index = heads.min()?.1;
        self.0[index].next()
    }
}

fn as_run(entries: impl Iterator<Item = io::Result<ListEntry>> + 'static) -> Run {
    let entries: Box<dyn Iterator<Item = io::Result<ListEntry>>> = Box::new(entries);
    entries.peekable()
}

/// Moves entries into a file without a name, which vanishes with the process.
fn spill(entries: impl Iterator<Item = io::Result<ListEntry>>) -> io::Result<Run> {
    let path = std::env::temp_dir().join(format!("cairn-import-{:x}", rand::random::<u128>()));
    let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(&path)?;
    fs::remove_file(&path)?;
    let mut writer = BufWriter::new(file);
    for entry in entries {
        serde_json::to_writer(&mut writer, &entry?)?;
    }
    let mut file = writer.into_inner().map_err(io::IntoInnerError::into_error)?;
    file.rewind()?;
    let entries =
        serde_json::Deserializer::from_reader(BufReader::new(file)).into_iter::<ListEntry>();
    Ok(as_run(entries.map(|entry| entry.map_err(io::Error::from))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sort_is_stable_across_files_and_their_merges() {
        let entry = |size: u64| ListEntry {
            key: (size * 7 % 31).to_string(),
            size,
            ..ListEntry::default()
        };
        let mut entries: Vec<_> = (0..500).map(entry).collect();
        let mut sorter = Sorter { run_entries: 3, ..Sorter::default() };
        for page in entries.chunks(2) {
            sorter.extend(page.to_vec()).unwrap();
        }
        entries.sort_by(|a, b| a.key.cmp(&b.key));
        assert_eq!(sorter.finish().collect::<io::Result<Vec<_>>>().unwrap(), entries);
    }
}
