//! Salvages objects that the restored metadata lacks: finds them by their chunks' footers, and copies them into a new
//! container. [`put_back`](crate::put_back) shares all but the destination.

mod ciphertext;
pub(crate) mod copy;
pub(crate) mod denies;
mod destination;
pub(crate) mod encrypted;
pub(crate) mod found;
pub(crate) mod reason;
mod summary;
pub(crate) mod survey;

pub use reason::{Listed, ObjectPath, Reason};
pub use summary::SalvageSummary;

use crate::{Notes, steps};
use boxed::boxed;
use client::{Client, Error, admin::SealingKey};
use copy::{Copied, Copier, Target};
use destination::Destinations;
use encrypted::EncryptedSalvage;
use found::Found;
use logging::printable;
use model::{
    AccountName, ContainerName, DocumentKind, EncryptionMark, ErrorKind, ObjectEntry, ObjectName,
};
use std::collections::BTreeSet;
use survey::{History, NAMES_PER_NOTE};

/// Maximum length of an object's name, in bytes.
const MAX_NAME_BYTES: usize = 1024;

/// The name suffix of a copy that is almost certainly ciphertext.
const ENCRYPTED_SUFFIX: &str = ".encrypted";

/// The name suffix of data that is less than an object.
const PARTIAL_SUFFIX: &str = ".partial";

/// The name suffix of the data of copies, which stands under the name of their source.
const COPY_SUFFIX: &str = ".copy";

/// The bucket for what `put-back` cannot return to its own.
const ASIDE_BUCKET: &str = "salvaged";

/// Whether an upload needs a copy in the new bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    Copy,
    /// Its own bucket has it.
    AtHand,
    /// A client has replaced or deleted it, or it cannot be read.
    Nothing,
}

struct Claim<'a> {
    container: &'a ContainerName,
    destinations: Destinations<'a>,
    copier: &'a Copier<'a>,
    note: Notes<'a>,
    summary: SalvageSummary,
}

/// Copies the objects into a new bucket `container` of their accounts, or of `collector`. Those that were put back are
/// left out.
#[boxed]
pub async fn claim(
    client: &Client,
    secret: SealingKey,
    collector: Option<&AccountName>,
    container: &ContainerName,
    note: Notes<'_>,
) -> Result<SalvageSummary, Error> {
    let progress = steps::progress(client).await?;
    let survey = Box::pin(survey::survey(client, &progress, note)).await?;
    let account = collector.cloned().map_or_else(|| "default".parse(), Ok)?;
    let mut destinations = Destinations::new(client, container, collector);
    let encrypted = EncryptedSalvage::new(client, secret, progress.report.restored);
    let copier = Copier { client, addresses: &survey.addresses, encrypted };
    let mut names = Vec::new();
    for history in &survey.histories {
        let need = |found: &Found| {
            let is_back = found.copies.is_none() && found.is_back_in(&history.revisions);
            if is_back { Need::AtHand } else { Need::Copy }
        };
        names.push((history, history.found.iter().map(need).collect()));
    }
    let is_for_account = |(history, needs): &(&History, Vec<Need>)| {
        history.path.account == account && needs.contains(&Need::Copy)
    };
    // A name that is taken then fails the command, and not each object.
    if collector.is_some() || names.iter().any(is_for_account) {
        destinations.create(&account).await?;
    }
    let mut summary = Box::pin(copy_into(container, destinations, &copier, &names, note)).await;
    summary.account = account.to_string();
    survey.unread.iter().for_each(|pack| summary.list(pack.clone()));
    summary.stand_in_keys = copier.encrypted.into_stand_in_keys();
    if summary.failed == 0 && progress.report.finished.is_none() {
        steps::record_salvage(client, &progress).await?;
    }
    Ok(summary)
}

/// Copies the uploads that need it into a bucket of their accounts, under a name that none of them has yet.
pub(crate) async fn copy_aside(
    copier: &Copier<'_>,
    names: &[(&History, Vec<Need>)],
    note: Notes<'_>,
) -> Result<SalvageSummary, Error> {
    let accounts = BTreeSet::from_iter(names.iter().map(|(history, _)| &history.path.account));
    let mut container: ContainerName = ASIDE_BUCKET.parse()?;
    let mut number = 1;
    while is_taken(copier.client, &accounts, &container).await? {
        number += 1;
        container = format!("{ASIDE_BUCKET}-{number}").parse()?;
    }
    let destinations = Destinations::new(copier.client, &container, None);
    Ok(Box::pin(copy_into(&container, destinations, copier, names, note)).await)
}

async fn is_taken(
    client: &Client,
    accounts: &BTreeSet<&AccountName>,
    container: &ContainerName,
) -> Result<bool, Error> {
    for account in accounts {
        match client.show_container(account, container).await {
            Ok(_) => return Ok(true),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(false)
}

async fn copy_into<'a>(
    container: &'a ContainerName,
    destinations: Destinations<'a>,
    copier: &'a Copier<'a>,
    names: &[(&History, Vec<Need>)],
    note: Notes<'a>,
) -> SalvageSummary {
    let summary = SalvageSummary { container: container.to_string(), ..SalvageSummary::default() };
    let mut task = Claim { container, destinations, copier, note, summary };
    for (index, (history, needs)) in names.iter().enumerate() {
        if index > 0 && index.is_multiple_of(NAMES_PER_NOTE) {
            note(&format!("copied {index} of {} objects", names.len()));
        }
        Box::pin(task.salvage_name(history, needs)).await;
    }
    let mut summary = task.summary;
    summary.accounts = task.destinations.accounts();
    summary.restricted.extend(task.destinations.restricted);
    summary
}

impl Claim<'_> {
    async fn salvage_name(&mut self, history: &History, needs: &[Need]) {
        // The uploads whose data is at hand without their copies.
        let mut saved = BTreeSet::new();
        for (found, need) in history.found.iter().zip(needs) {
            if found.is_own_and_complete() && *need != Need::Nothing {
                saved.insert((found.id, found.size()));
            }
        }
        // An upload that is put back may replace the version whose bytes a copy shares.
        let may_replace_source = history.found.iter().any(|found| found.copies.is_none());
        for (found, _) in history.found.iter().zip(needs).filter(|(_, need)| **need == Need::Copy) {
            if found.copies.is_some() {
                // A rename has deleted the chunks of its source, and an edit may have truncated them.
                let is_source = |entry: &ObjectEntry| {
                    found.is_committed_as(entry) && entry.modified == entry.created
                };
                let has_source = history.readable().any(is_source) && !may_replace_source;
                let data = (found.id, found.size());
                let is_needed = !has_source && !saved.contains(&data);
                let name = if is_needed { self.salvage(found).await } else { None };
                saved.extend(name.is_some().then_some(data));
                let entries = found.listed_copies(name.as_ref().map(ObjectName::as_str));
                entries.into_iter().for_each(|entry| self.summary.list(entry));
            } else {
                let name = self.salvage(found).await;
                if let Some((flaw, name)) = found.flaw.zip(name) {
                    let detail = flaw.is_incomplete().then(|| format!("salvaged as {name}"));
                    self.summary.list(found.listed(flaw, detail));
                }
            }
        }
    }

    /// Returns the name of the copy, or else notes in the summary why there is none.
    async fn salvage(&mut self, found: &Found) -> Option<ObjectName> {
        if found.flaw == Some(Reason::Unreadable) {
            self.summary.list(found.listed(Reason::Unreadable, None));
            return None;
        }
        match Box::pin(self.try_salvage(found)).await {
            Ok(name) => name,
            Err(error) => {
                (self.note)(&printable(&format!("{}: {error}", found.path)));
                self.summary.list(found.listed(Reason::Failed, Some(error.to_string())));
                None
            }
        }
    }

    async fn try_salvage(&mut self, found: &Found) -> Result<Option<ObjectName>, Error> {
        let source = &found.path;
        let is_partial = found.flaw.is_some_and(Reason::is_incomplete);
        let is_unmarked = found.mark == EncryptionMark::Unknown;
        let is_ciphertext = is_unmarked && self.encrypts_by_default(source).await?;
        let suffix = if is_ciphertext {
            ENCRYPTED_SUFFIX
        } else if is_partial {
            PARTIAL_SUFFIX
        } else if found.copies.is_some() {
            COPY_SUFFIX
        } else {
            ""
        };
        let name = name_of_copy(source, suffix)?;
        let has_kms_key = self.copier.has_kms_key(found).await?;
        let account =
            self.destinations.prepare(&source.account, &source.container, has_kms_key).await?;
        let path = ObjectPath { account, container: self.container.clone(), object: name.clone() };
        let target = Target { path, content: None, conditions: Vec::new(), encrypts: false };
        let copied = self.copier.copy(found, &target).await?;
        let summary = &mut self.summary;
        match copied {
            Copied::Readable { .. } if is_ciphertext => {
                summary.encrypted.push(name_of_copy(source, "")?);
            }
            Copied::Readable { .. } if is_unmarked => summary.unverified.push(name.clone()),
            Copied::Readable { .. } if is_partial => {}
            Copied::Readable { bytes, .. } => {
                summary.objects += 1;
                summary.bytes += bytes;
            }
            Copied::Sealed { .. } => summary.sealed.push(name.clone()),
            Copied::Damaged => {
                let detail = cipher::InvalidCiphertext.to_string();
                summary.list(found.listed(Reason::Unreadable, Some(detail)));
                return Ok(None);
            }
            Copied::KeyLost => {
                summary.encrypted.push(name_of_copy(source, "")?);
                return Ok(None);
            }
        }
        Ok(Some(name))
    }

    /// Whether the object's container had default encryption at the time of the backup.
    async fn encrypts_by_default(&self, path: &ObjectPath) -> Result<bool, Error> {
        match self.copier.client.show_container(&path.account, &path.container).await {
            Ok(container) => Ok(container.documents.contains_key(&DocumentKind::Encryption)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// A name that is too long ends in its hash, so that two objects never become versions of one.
fn name_of_copy(source: &ObjectPath, suffix: &str) -> Result<ObjectName, model::Error> {
    let name = source.to_string();
    if name.len() + suffix.len() <= MAX_NAME_BYTES {
        return format!("{name}{suffix}").parse();
    }
    let end = format!("~{}{suffix}", &blake3::hash(name.as_bytes()).to_hex()[..16]);
    format!("{}{end}", &name[..name.floor_char_boundary(MAX_NAME_BYTES - end.len())]).parse()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_that_differ_only_at_the_end_stay_apart() {
        let name = |end: char| {
            let object = format!("{}{end}", "é".repeat(511)).parse().unwrap();
            let path = ObjectPath {
                account: "a".parse().unwrap(),
                container: "c".parse().unwrap(),
                object,
            };
            name_of_copy(&path, PARTIAL_SUFFIX).unwrap()
        };
        assert_ne!(name('1'), name('2'));
        assert!(name('1').as_str().ends_with(PARTIAL_SUFFIX));
    }
}
