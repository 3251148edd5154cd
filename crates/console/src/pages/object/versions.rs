//! The versions and delete markers of an object, with their writers.

use crate::{
    failure::Result,
    format::{format_bytes, precise_timestamp},
    links::Folder,
    markup::{Markup, name},
    request::UserRequest,
};
use client::{
    ListedName, Version,
    types::{AuthoredEntry, VersionId, Writer},
};
use gateway::{objects::address::VersionAddress, resolve};

/// The number of versions per page.
const MAX_VERSIONS: u32 = 50;

pub(super) struct VersionRow {
    pub(super) time: String,
    /// The version ID, as S3 shows it.
    pub(super) id: String,
    pub(super) size: String,
    pub(super) is_current: bool,
    /// The creator, and then the last writer who changed the version in place.
    pub(super) writers: Vec<WriterLine>,
    pub(super) download: Option<String>,
    pub(super) action: String,
}

pub(super) struct WriterLine {
    pub(super) label: String,
    pub(super) writer: Markup,
    /// The link to a rewind of the writer's key.
    pub(super) rewind: Option<String>,
}

impl VersionRow {
    pub(super) fn new(folder: &Folder, revision: &AuthoredEntry) -> Self {
        let AuthoredEntry { entry, authorship, .. } = revision;
        let bucket = folder.with_prefix("");
        let line = |label: String, writer: &Writer| WriterLine {
            label,
            writer: name(&writer.to_string()),
            rewind: writer.key().map(|key| bucket.link("rewind", &[("key", key)])),
        };
        let mut writers = vec![line("Writer:".to_owned(), &authorship.writer)];
        if let Some(edit) = &authorship.edit {
            let label = format!("Changed in place {} by", precise_timestamp(edit.date));
            writers.push(line(label, &edit.writer));
        }
        let number = entry.version.to_string();
        let parameters = [("name", entry.name.as_str()), ("version", number.as_str())];
        Self {
            time: precise_timestamp(entry.created),
            id: s3::version::text(entry.id.unwrap_or(VersionId::Null)),
            size: if entry.marker {
                "deleted".to_owned()
            } else {
                format_bytes(resolve::logical_entry(entry).0.size)
            },
            is_current: entry.latest,
            writers,
            download: (!entry.marker).then(|| bucket.link("download", &parameters)),
            action: bucket.link("object", &parameters),
        }
    }
}

/// A page of the object's versions and delete markers, and the marker of the next page.
pub(super) async fn list_versions(
    request: &UserRequest,
    address: VersionAddress<'_>,
) -> Result<(Vec<AuthoredEntry>, Option<Version>)> {
    let list = request.client().list_objects(address.account, address.container).versions(true);
    let mut list = list.prefix(address.object.as_str()).limit(MAX_VERSIONS);
    if let Some(before) = request.optional("before")? {
        list = list.resume((address.object.to_string(), Some(Version(before))));
    }
    let page = list.page_with_writers().await?;
    let next = page
        .next
        .filter(|(name, _)| name == address.object.as_str())
        .and_then(|(_, version)| version);
    let entries = page.items.into_iter().filter_map(ListedName::entry);
    Ok((entries.filter(|listed| listed.entry.name == *address.object).collect(), next))
}
