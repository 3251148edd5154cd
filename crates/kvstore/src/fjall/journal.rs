//! Replaces the engine's journal, which keeps the values of removed keys.
//!
//! The engine begins a new journal only when it flushes a memtable and the old journal has 64 MB, which takes a quiet
//! store years. So the old journal is filled with padding. The engine deletes it once all its changes are in tables.

use super::{FjallDatabase, damage::journals, worker::EngineWorker};
use crate::Error;

/// The padding of one step. It is in memory until the step ends.
const PADDING_BYTES: usize = 4 << 20;

/// Twice the steps that fill an empty journal.
const MAX_STEPS: usize = 34;

impl FjallDatabase {
    /// The free disk space that [`Self::replace_journal`] needs.
    pub const JOURNAL_BYTES: u64 = 72 << 20;

    /// Deletes the journal files that exist now. Reads and writes continue meanwhile.
    pub fn replace_journal(&self) -> Result<(), Error> {
        const ACTION: &str = "replace its journal";
        let numbers = || -> Result<Vec<u64>, Error> {
            let files = journals(&self.shared.directory).map_err(|e| Error::engine(ACTION, e))?;
            Ok(files.into_iter().map(|(number, _)| number).collect())
        };
        let worker = EngineWorker { database: &self.shared.database, is_cancelled: &|| false };
        let Some(replaced) = numbers()?.pop() else { return Ok(()) };
        for _ in 0..MAX_STEPS {
            let numbers = numbers()?;
            if !numbers.contains(&replaced) {
                return Ok(());
            }
            let is_sealed = numbers.last() != Some(&replaced);
            if is_sealed {
                let stores = Vec::from_iter(self.partitions.lock().values().cloned());
                stores.iter().try_for_each(|store| store.empty_memtable())?;
            }
            let padding = if is_sealed { 0 } else { PADDING_BYTES };
            worker.pad_journal(padding).map_err(|error| Error::engine(ACTION, error))?;
        }
        Err(Error::engine(ACTION, std::io::Error::other("the engine still needs the old one")))
    }
}
