//! The line that ends the report of a folder.

use super::Verb;
use crate::output::{printable, words};
use serde::Serialize;

#[derive(Serialize, Default)]
pub(super) struct Totals {
    #[serde(flatten)]
    pub tree: Option<TreeNames>,
    pub transferred: u64,
    pub transferred_bytes: u64,
    pub unchanged: u64,
    pub unchanged_bytes: u64,
    pub skipped: u64,
    pub failed: u64,
    pub deleted: u64,
    /// Only `rm` knows the sizes of what it deletes.
    #[serde(skip)]
    pub deleted_bytes: u64,
    pub dry_run: bool,
}

/// The further fields of an upload or a download.
#[derive(Serialize)]
pub struct TreeNames {
    pub account: String,
    pub container: String,
    pub directory: String,
}

impl Totals {
    pub fn left_out(&self) -> u64 {
        self.skipped + self.failed
    }

    pub fn all(&self) -> u64 {
        self.transferred + self.unchanged + self.deleted + self.left_out()
    }

    pub fn text(&self, verb: Verb) -> String {
        let (number, bytes, also_deleted) = match verb {
            Verb::Delete => (self.deleted, self.deleted_bytes, 0),
            _ => (self.transferred, self.transferred_bytes, self.deleted),
        };
        let (number, bytes) =
            (words::format_count(number, verb.noun()), words::format_bytes(bytes));
        let place = match &self.tree {
            Some(names) if verb == Verb::Store => format!(" in {}", names.container),
            Some(names) => format!(" into {}", names.directory),
            None => String::new(),
        };
        let mut text = format!("{} {number} ({bytes}){place}", verb.phrase(self.dry_run));
        if self.unchanged > 0 {
            let bytes = words::format_bytes(self.unchanged_bytes);
            text.push_str(&format!("; {} unchanged ({bytes})", self.unchanged));
        }
        let deleted = if self.dry_run { "to delete" } else { "deleted" };
        let others = [(also_deleted, deleted), (self.skipped, "skipped"), (self.failed, "failed")];
        for (number, state) in others {
            if number > 0 {
                text.push_str(&format!("; {number} {state}"));
            }
        }
        printable(&text)
    }
}
