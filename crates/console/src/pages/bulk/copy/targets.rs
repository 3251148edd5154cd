//! The names that a selection's objects get.
//!
//! No target may be a selected name itself. It could replace a source, or be listed later and move a second time.

use crate::{
    failure::{ConsoleError, Result},
    links::{Folder, last_segment},
    markup::plain_name,
    selection::{SelectedEntry, SelectedObject, Selection},
};
use client::{ErrorKind, InContainer, ObjectName};
use std::collections::BTreeSet;

/// The beginning of the names of one entry, before and after.
struct Mapping {
    entry: SelectedEntry,
    from: String,
    to: String,
}

impl Mapping {
    /// A file or a folder keeps its last segment, unless it gets `new_name`. The matches of a search keep their paths.
    fn new(
        entry: &SelectedEntry,
        source: &Folder,
        target: &Folder,
        new_name: Option<&str>,
    ) -> Self {
        let (from, segment) = match (entry.name(), new_name) {
            (None, _) => (source.prefix.as_str(), String::new()),
            (Some(name), None) => (name, last_segment(name).to_owned()),
            (Some(name), Some(new)) if name.ends_with('/') => (name, format!("{new}/")),
            (Some(name), Some(new)) => (name, new.to_owned()),
        };
        Self { entry: entry.clone(), from: from.to_owned(), to: target.prefix.clone() + &segment }
    }

    /// Whether a name is at its target already. A search may cover its own target folder.
    fn has_arrived(&self, name: &str) -> bool {
        self.to.starts_with(&self.from) && name.starts_with(&self.to)
    }

    /// Whether the entry may select a name, and would then transfer it.
    fn is_source(&self, name: &str) -> bool {
        let is_covered = match self.entry {
            SelectedEntry::Object(_) => name == self.from,
            _ => name.starts_with(&self.from),
        };
        is_covered && !self.has_arrived(name)
    }
}

/// Maps the names of a selection to those in a target folder.
pub struct TargetNames {
    /// One for each entry.
    mappings: Vec<Mapping>,
    is_same_bucket: bool,
}

impl TargetNames {
    /// Rejects a target that cannot work as a whole.
    pub fn new(selection: &Selection, target: &Folder, new_name: Option<&str>) -> Result<Self> {
        let source = &selection.folder;
        let mapping = |entry| Mapping::new(entry, source, target, new_name);
        let mappings: Vec<_> = selection.entries.iter().map(mapping).collect();
        let is_same_bucket = source.container == target.container;
        if is_same_bucket && mappings.iter().all(|mapping| mapping.from == mapping.to) {
            return Err(ConsoleError::invalid("the target is the source: choose another one"));
        }
        let mut targets = BTreeSet::new();
        for Mapping { entry, from, to } in &mappings {
            let is_folder = matches!(entry, SelectedEntry::Folder(_));
            if is_same_bucket && is_folder && to != from && to.starts_with(from) {
                let text = format!("the target is within {}: choose another one", plain_name(from));
                return Err(ConsoleError::invalid(text));
            }
            if !targets.insert(to) {
                let name = plain_name(last_segment(to));
                let text =
                    format!("several selected files are named {name}: select only one of them");
                return Err(ConsoleError::invalid(text));
            }
            if !to.is_empty() {
                to.parse::<ObjectName>()?;
            }
        }
        Ok(Self { mappings, is_same_bucket })
    }

    /// Rejects a new file with the name of a folder, and the reverse. `is_move` tells that the sources go.
    pub async fn check_clashes(&self, target: &InContainer, is_move: bool) -> Result<()> {
        for Mapping { from, to, .. } in &self.mappings {
            let moved = (is_move && self.is_same_bucket).then_some(from.as_str());
            if let Some(rival) = target.rival_of(to, moved).await? {
                let kind = if rival.ends_with('/') { "a folder" } else { "a file" };
                let text = format!(
                    "{} is {kind} already, and a download cannot restore a file and a folder of one \
                     name: choose another name",
                    plain_name(rival.trim_end_matches('/'))
                );
                return Err(ConsoleError::new(ErrorKind::AlreadyExists, &text));
            }
        }
        Ok(())
    }

    /// Rejects a target folder that exists, because nobody could separate the two afterwards.
    pub async fn check_no_merge(&self, target: &InContainer) -> Result<()> {
        for Mapping { to, .. } in &self.mappings {
            if to.ends_with('/') && target.has_file_or_folder(to).await? {
                let text = format!(
                    "the folder {} exists already. To merge the two, or to resume a rename, choose \
                     to skip or to replace the files that exist",
                    plain_name(to)
                );
                return Err(ConsoleError::new(ErrorKind::AlreadyExists, &text));
            }
        }
        Ok(())
    }

    /// The beginning of the names of an entry, before and after.
    pub fn prefixes(&self, index: usize) -> (&str, &str) {
        let Mapping { from, to, .. } = &self.mappings[index];
        (from, to)
    }

    /// Whether the selection may cover a name in the target's bucket.
    pub fn is_source(&self, name: &str) -> bool {
        self.is_same_bucket && self.mappings.iter().any(|mapping| mapping.is_source(name))
    }

    /// The target of an object; `None` if it is there already.
    pub fn of(&self, object: &SelectedObject) -> Result<Option<ObjectName>> {
        let name = object.name.as_str();
        let mapping = &self.mappings[object.index];
        if self.is_same_bucket && mapping.has_arrived(name) {
            return Ok(None);
        }
        let target = [&mapping.to, &name[mapping.from.len()..]].concat();
        if self.is_source(&target) {
            let target = plain_name(&target);
            let text =
                format!("its target {target} is within the selection: go through another folder");
            return Err(ConsoleError::invalid(text));
        }
        Ok(Some(target.parse()?))
    }
}
