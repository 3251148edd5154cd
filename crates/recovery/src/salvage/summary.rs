//! The result of `cairn recovery claim`.

use super::{Listed, Reason, encrypted::stand_in_text, reason::list_text};
use diagnosis::words::{format_bytes, format_count};
use logging::printable;
use model::{AccountName, ObjectName};
use serde::Serialize;

const KEY_LOST: &str = "encrypted, and lost without their keys";

/// What a salvage has copied, and what it could not.
#[derive(Default, Serialize)]
pub struct SalvageSummary {
    /// The account of `--account`, which always gets a bucket, or else `default`.
    pub account: String,
    /// The name of the buckets that hold the copies.
    pub container: String,
    /// The accounts that have such a bucket.
    pub accounts: Vec<AccountName>,
    /// Those whose bucket has a policy that denies reads.
    pub restricted: Vec<AccountName>,
    /// The disabled KMS keys that stand in for keys that the backup lacks, as `ACCOUNT:NAME`.
    pub stand_in_keys: Vec<String>,
    /// Copies that read as plaintext, including those of unknown completion.
    pub objects: u64,
    pub bytes: u64,
    /// Uploads that were copied, but may not be what their clients completed.
    pub unknown_completion: u64,
    /// Uploads of which something is missing.
    pub incomplete: u64,
    /// Copies and links, whose names the chunks do not record.
    pub unnamed: u64,
    /// Objects that could not be copied.
    pub failed: u64,
    /// An entry for each object in the last four counts.
    pub listed: Vec<Listed>,
    /// The names of encrypted objects whose keys were in the lost metadata.
    pub encrypted: Vec<ObjectName>,
    /// The names of copies that need a customer's key or Vault.
    pub sealed: Vec<ObjectName>,
    /// The names of copies that may be encrypted.
    pub unverified: Vec<ObjectName>,
}

impl SalvageSummary {
    pub(super) fn list(&mut self, entry: Listed) {
        let count = match entry.reason {
            Reason::Copy => &mut self.unnamed,
            reason if reason.is_unknown_completion() => &mut self.unknown_completion,
            reason if reason.is_incomplete() => &mut self.incomplete,
            _ => &mut self.failed,
        };
        *count += 1;
        self.listed.push(entry);
    }

    /// Why the salvage counts as failed, if it does.
    pub fn failure(&self) -> Option<String> {
        if self.failed > 0 {
            return Some(format!(
                "{} could not be copied: fix the cause, and claim into another bucket",
                format_count(self.failed, "object")
            ));
        }
        if !self.encrypted.is_empty() {
            return Some(format!(
                "{} cannot be recovered, because the keys were in the lost metadata: restore a newer backup, \
                 or have the owners upload the objects again",
                format_count(self.encrypted.len() as u64, "encrypted object")
            ));
        }
        (!self.listed.is_empty()).then(|| {
            format!(
                "the salvage is not exact for {}: have the owners check those that are listed",
                format_count(self.listed.len() as u64, "object")
            )
        })
    }

    /// Where the copies are, and who can read them.
    pub(crate) fn place_text(&self) -> String {
        format!(
            "Their readable data is in the new private bucket {} of {}, under the names \
             ACCOUNT/BUCKET/OBJECT. That of a copy ends in .copy, or is only in its source. \
             What is superseded in a bucket without versioning is not copied.\n{}{}",
            printable(&self.container),
            accounts(&self.accounts),
            self.restriction_text(),
            names_text(&self.encrypted, KEY_LOST)
        )
    }

    fn restriction_text(&self) -> String {
        if self.restricted.is_empty() {
            return String::new();
        }
        format!(
            "in {}, policies deny reads of the originals or an ACL shares the account, so the new \
             bucket's policy denies the copies: an admin of the account can change that policy\n",
            accounts(&self.restricted)
        )
    }

    /// The summary for people.
    pub fn text(&self) -> String {
        let Self { objects, bytes, incomplete, encrypted, sealed, unverified, .. } = self;
        let mut text = format!(
            "claimed {}, {}, into bucket {} of {}; {incomplete} incomplete, {} of unknown completion, {} \
             without a name\n",
            format_count(*objects, "object"),
            format_bytes(*bytes),
            printable(&self.container),
            accounts(&self.accounts),
            self.unknown_completion,
            self.unnamed
        );
        text += &self.restriction_text();
        text += &stand_in_text(&self.stand_in_keys);
        text += &list_text(&self.listed, usize::MAX);
        let lists = [
            (encrypted, KEY_LOST),
            (sealed, "copied unverified, and readable through S3 with the SSE-C or Vault key"),
            (
                unverified,
                "copied, but possibly encrypted: an older release did not record encryption",
            ),
        ];
        text.extend(lists.map(|(names, heading)| names_text(names, heading)));
        text
    }
}

fn names_text(names: &[ObjectName], heading: &str) -> String {
    if names.is_empty() {
        return String::new();
    }
    let mut text = format!("{} {heading}:\n", names.len());
    text.extend(names.iter().map(|name| format!("  {}\n", printable(name.as_str()))));
    text
}

fn accounts(names: &[AccountName]) -> String {
    if names.is_empty() {
        return "no account".to_owned();
    }
    let noun = if names.len() == 1 { "account" } else { "accounts" };
    let names = Vec::from_iter(names.iter().map(AccountName::as_str));
    format!("{noun} {}", printable(&names.join(", ")))
}
