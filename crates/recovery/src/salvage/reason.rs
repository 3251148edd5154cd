//! Why an object is not salvaged as complete, or not put back.

use diagnosis::words::{format_bytes, format_number};
use logging::printable;
use model::{AccountName, ContainerName, ObjectName};
use serde::Serialize;
use std::{collections::BTreeMap, fmt};

/// The full name of an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ObjectPath {
    pub account: AccountName,
    pub container: ContainerName,
    pub object: ObjectName,
}

impl fmt::Display for ObjectPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.account, self.container, self.object)
    }
}

/// Why an object is listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    // The completion is unknown.
    Multipart,
    NoEnd,
    MaybeAppended,
    AfterRestore,
    MaybeRepeated,
    Earlier,
    // The data is not a whole object.
    Gap,
    CutShort,
    Piece,
    Manifest,
    Unreadable,
    // The name is unknown.
    Copy,
    // The others concern only putting an object back.
    Newer,
    Deleted,
    Overwritten,
    Edited,
    Occupied,
    Abandoned,
    NotAdopted,
    Shared,
    TagRules,
    ReadOnly,
    NoOverwrite,
    MaybeEncrypted,
    KeyLost,
    Failed,
}

impl Reason {
    /// Whether the data has no known defect, but may not be what the client completed.
    pub fn is_unknown_completion(self) -> bool {
        matches!(
            self,
            Self::Multipart
                | Self::NoEnd
                | Self::MaybeAppended
                | Self::AfterRestore
                | Self::MaybeRepeated
                | Self::Earlier
        )
    }

    /// Whether a client has replaced or deleted the object.
    pub fn is_superseded(self) -> bool {
        matches!(self, Self::Newer | Self::Deleted | Self::Overwritten)
    }

    /// Whether the data is known to be less than an object.
    pub fn is_incomplete(self) -> bool {
        matches!(self, Self::Gap | Self::CutShort | Self::Piece | Self::Manifest | Self::Unreadable)
    }

    fn text(self) -> &'static str {
        match self {
            Self::Multipart => {
                "of unknown completion: the parts have no gap, but chunks do not record whether a \
                 multipart upload was completed, or with which parts"
            }
            Self::NoEnd => {
                "of unknown completion: the chunks do not show that the upload ends there"
            }
            Self::MaybeAppended => {
                "of unknown completion: an older release did not record whether the data replaced the \
                 object or was appended to it"
            }
            Self::AfterRestore => {
                "of unknown completion: written after the restore, by an upload that failed or still \
                 runs, or by the old cluster"
            }
            Self::MaybeRepeated => {
                "written after the restore, with the size of an earlier upload: probably by an interrupted \
                 put-back, or else by the old cluster"
            }
            Self::Gap => "incomplete: a part is missing, or the client skipped its number",
            Self::CutShort => "incomplete: the upload broke off, or its end is gone",
            Self::Piece => {
                "incomplete: a piece from an append, a truncation or a re-encoding, whose place in the \
                 object is unknown"
            }
            Self::Manifest => {
                "incomplete: only the manifest of a Swift large object, which must be uploaded again to \
                 join its segments"
            }
            Self::Unreadable => {
                "incomplete and lost: too few chunks remain, or the data is damaged"
            }
            Self::Copy => {
                "without a name: chunks of copies, links, renamed objects and snapshots record only \
                 their source, which is listed"
            }
            Self::Newer => "superseded: the object has a newer version",
            Self::Deleted => {
                "superseded: a client has deleted the object or its bucket since the restore"
            }
            Self::Overwritten => {
                "superseded by later uploads, because their restored bucket keeps no versions; if it \
                 kept versions later, turn that on before put-back"
            }
            Self::Edited => "newer than a version that a client has changed since the restore",
            Self::Occupied => {
                "of unknown completion, so they replace no other data in a bucket that keeps no \
                 versions; turn versioning on before put-back to get both"
            }
            Self::Earlier => {
                "of unknown completion: older than the restored metadata, which lacks them, so either \
                 abandoned or deleted, or else imported or lost in a rollback"
            }
            Self::Abandoned => {
                "probably abandoned: older than the restored metadata, and not known to be complete"
            }
            Self::NotAdopted => {
                "in the metadata as unreadable versions, which could not be joined to this copy of \
                 their data"
            }
            Self::Shared => {
                "in a bucket that is public, a website or shared with other accounts, which it may not \
                 have been when the object was written; they return if you end the sharing and repeat"
            }
            Self::TagRules => "under a policy that restricts access by tags, which are lost",
            Self::ReadOnly => "in a replica, or in a fenced or frozen bucket",
            Self::NoOverwrite => "in a bucket that forbids overwriting the existing object",
            Self::MaybeEncrypted => {
                "possibly encrypted: an older release did not record encryption"
            }
            Self::KeyLost => "encrypted, and lost without their keys",
            Self::Failed => "failed",
        }
    }
}

/// An upload that is not salvaged as complete, or not put back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Listed {
    /// The name in its chunks. For a copy, that is the name of the source.
    #[serde(flatten)]
    pub path: ObjectPath,
    pub reason: Reason,
    /// The stored bytes that were found.
    pub bytes: u64,
    /// When it was written, in microseconds since 1970; 0 if that is unknown.
    pub time: u64,
    /// The error, the bucket of a copy, or the name under which the data was salvaged.
    pub detail: Option<String>,
}

/// The entries under a heading for each reason, with at most `limit` of each.
pub fn list_text(entries: &[Listed], limit: usize) -> String {
    let mut by_reason = BTreeMap::<Reason, Vec<&Listed>>::new();
    for entry in entries {
        by_reason.entry(entry.reason).or_default().push(entry);
    }
    let mut text = String::new();
    for (reason, entries) in by_reason {
        text += &format!("{} {}:\n", format_number(entries.len() as u64), reason.text());
        for entry in entries.iter().take(limit) {
            let detail = entry.detail.as_ref().map(|detail| format!(", {detail}"));
            let size = format_bytes(entry.bytes);
            let line = format!("{} ({size}{})", entry.path, detail.unwrap_or_default());
            text += &format!("  {}\n", printable(&line));
        }
        if entries.len() > limit {
            text += &format!("  and {} more; --json lists all\n", entries.len() - limit);
        }
    }
    text
}
