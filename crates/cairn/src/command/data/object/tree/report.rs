//! What a recursive upload or download adds to the report of a folder.

use super::{TransferDirection, Tree};
use crate::{
    command::data::report::{self, Change, FolderReport, LocalNames, Outcome, Verb},
    output::printable,
};
use parking_lot::Mutex;
use std::{collections::BTreeMap, path::PathBuf};

/// The result for one file.
pub struct FileReport {
    pub object: Option<String>,
    pub file: Option<PathBuf>,
    pub outcome: FileOutcome,
}

pub enum FileOutcome {
    /// This many bytes were transferred.
    Transferred(u64),
    /// The destination already had the same data, of this size.
    Unchanged(u64),
    /// Deleted at the destination.
    Deleted,
    /// Not transferable, with the reason.
    Skipped(&'static str),
    Failed(anyhow::Error),
}

/// What files lost although their data arrived: for each warning, the first name and the number of others.
#[derive(Default)]
pub struct Caveats(Mutex<BTreeMap<&'static str, (String, u64)>>);

impl Caveats {
    pub fn add(&self, caveat: &'static str, name: &str) {
        let mut caveats = self.0.lock();
        let entry = caveats.entry(caveat).and_modify(|(_, others)| *others += 1);
        entry.or_insert_with(|| (printable(name), 0));
    }

    fn warnings(&self) -> Vec<String> {
        let caveats = self.0.lock();
        let warnings = caveats.iter().map(|(caveat, (name, others))| match *others {
            0 => format!("{name}: {caveat}"),
            others => format!("{name} and {others} more: {caveat}"),
        });
        warnings.collect()
    }
}

impl Tree {
    /// Records one file's result. Returns an error if continuing is pointless.
    pub(super) fn record(&self, results: &mut FolderReport, of: FileReport) -> anyhow::Result<()> {
        let FileReport { object, file, outcome } = of;
        let file = file.map(|file| file.display().to_string());
        let url = object.as_ref().map(|object| report::url(&self.container, object));
        let (source, target) = match self.direction {
            TransferDirection::Upload => (file.clone(), url),
            TransferDirection::Download => (url, file.clone()),
        };
        let change = |verb, source: &str| Change::new(verb, &source, self.dry_run);
        let change = match (source, target) {
            (Some(source), Some(to)) => change(self.direction.verb(), &source).with_target(&to),
            (Some(source), None) => change(self.direction.verb(), &source),
            // Only `--delete` handles a target without a source.
            (None, target) => change(Verb::Delete, &target.unwrap_or_default()),
        };
        let (bytes, result) = match outcome {
            FileOutcome::Transferred(bytes) => (bytes, Ok(Outcome::Changed)),
            FileOutcome::Unchanged(bytes) => (bytes, Ok(Outcome::Unchanged)),
            FileOutcome::Deleted => (0, Ok(Outcome::Changed)),
            FileOutcome::Skipped(reason) => (0, Ok(Outcome::Skipped(reason))),
            FileOutcome::Failed(error) => (0, Err(error)),
        };
        results.record(change.with_local_names(LocalNames { object, file }), bytes, result)
    }

    /// Prints the warnings and the totals. Fails if anything was left out.
    pub(super) fn finish(
        &self,
        results: FolderReport,
        ending: anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        self.transfers.finish();
        self.caveats.warnings().iter().for_each(|warning| self.output.warning(warning));
        results.finish(ending)
    }
}

impl TransferDirection {
    pub(super) fn verb(self) -> Verb {
        match self {
            Self::Upload => Verb::Store,
            Self::Download => Verb::Save,
        }
    }
}
