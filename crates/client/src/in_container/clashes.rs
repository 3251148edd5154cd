//! A file and a folder with one name, such as `docs` and `docs/a`. A download cannot restore both.
//!
//! No check needs a right: what the caller may not list counts as absent.

use super::{InContainer, ObjectCursor};
use crate::Error;
use boxed::boxed;
use futures::{StreamExt, TryStreamExt};
use model::{ErrorKind, ListedName, ObjectEntry, ObjectName};
use std::collections::BTreeSet;

/// The name of a file, or the prefix of a folder, which is empty or ends with a slash.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub struct FileOrFolder<'a>(pub &'a str);

impl FileOrFolder<'_> {
    /// The media types of the empty objects with which Swift's clients mark folders; the usual one first.
    pub const MARKER_TYPES: [&'static str; 2] = ["application/directory", "text/directory"];

    /// Whether an empty object stands for a folder: by its media type, or by a slash at its end.
    pub fn is_marker(entry: &ObjectEntry) -> bool {
        let media_type = entry.mime_type.split(';').next().unwrap_or_default().trim();
        let has_marker_type = Self::MARKER_TYPES.contains(&media_type);
        entry.size == 0 && (has_marker_type || entry.name.as_str().ends_with('/'))
    }

    /// Whether this is a folder.
    pub fn is_folder(self) -> bool {
        self.0.is_empty() || self.0.ends_with('/')
    }

    /// The names that clash with this one: each of its folders as a file, and a file's own name as a folder.
    pub fn rivals(self) -> Vec<String> {
        let folders = self.0.match_indices('/').map(|(end, _)| &self.0[..end]);
        let files = folders.filter(|name| !FileOrFolder(name).is_folder());
        let mut rivals = Vec::from_iter(files.map(str::to_owned));
        if !self.is_folder() {
            rivals.push(format!("{}/", self.0));
        }
        rivals
    }

    /// Whether an entry is this file, or in this folder.
    pub fn covers(self, entry: &ObjectEntry) -> bool {
        match self.is_folder() {
            true => entry.name.as_str().starts_with(self.0),
            false => entry.name.as_str() == self.0 && !Self::is_marker(entry),
        }
    }
}

impl InContainer {
    /// The file or folder with which a new one would clash. `moved` is an object that the caller takes away.
    #[doc(hidden)]
    #[boxed]
    pub async fn rival_of(&self, new: &str, moved: Option<&str>) -> Result<Option<String>, Error> {
        for rival in FileOrFolder(new).rivals() {
            if self.has_other(&rival, moved).await? && !self.has_file_or_folder(new).await? {
                return Ok(Some(rival));
            }
        }
        Ok(None)
    }

    /// The names, without a final slash, that would be a file and a folder if some objects of the folder `from` in
    /// `source` came into the folder `to`. `is_removed` tells the objects in `to` that the caller takes away.
    #[doc(hidden)]
    #[boxed]
    pub async fn clashes_within(
        &self,
        to: &str,
        source: &InContainer,
        from: &str,
        entries: &[ObjectEntry],
        is_removed: &(dyn for<'name> Fn(&'name ObjectName) -> bool + Sync),
    ) -> Result<Vec<String>, Error> {
        let mut names = BTreeSet::new();
        for entry in entries {
            let Some(name) = entry.name.as_str().strip_prefix(from) else { continue };
            // A marker of Swift has no slash at its end.
            let slash = if FileOrFolder::is_marker(entry) { "/" } else { "" };
            names.extend(FileOrFolder(&format!("{name}{slash}")).rivals());
        }
        let mut targets = ObjectCursor::new(&self.client, &self.account, &self.container, to)
            .without_properties();
        let mut clashes = Vec::new();
        for name in names {
            let rival = format!("{to}{name}");
            // If the source has both, the target is merely its copy.
            if absent_if_unlisted(remains(&mut targets, &rival, is_removed).await)?
                && !source.has_file_or_folder(&format!("{from}{name}")).await?
            {
                clashes.push(rival.trim_end_matches('/').to_owned());
            }
        }
        Ok(clashes)
    }

    /// Whether a file exists, or a folder has an object.
    #[doc(hidden)]
    #[boxed]
    pub async fn has_file_or_folder(&self, name: &str) -> Result<bool, Error> {
        self.has_other(name, None).await
    }

    async fn has_other(&self, name: &str, except: Option<&str>) -> Result<bool, Error> {
        let wanted = FileOrFolder(name);
        let listing = self.list_objects().prefix(name).limit(2);
        let first: Result<Vec<ObjectEntry>, Error> = if wanted.is_folder() {
            listing.entries().take(2).try_collect().await
        } else {
            // A file comes first. Further pages might pass any number of deleted names.
            let page = listing.page().await;
            page.map(|page| page.items.into_iter().filter_map(ListedName::entry).collect())
        };
        let is_other = |it: &ObjectEntry| wanted.covers(it) && Some(it.name.as_str()) != except;
        absent_if_unlisted(first.map(|entries| entries.iter().any(is_other)))
    }
}

/// Whether the file or the folder has an object that is not removed. Call it with ascending names.
async fn remains(
    objects: &mut ObjectCursor,
    name: &str,
    is_removed: &(dyn Fn(&ObjectName) -> bool + Sync),
) -> Result<bool, Error> {
    if name.parse::<ObjectName>().is_err() {
        return Ok(false);
    }
    let wanted = FileOrFolder(name);
    while let Some(entry) = objects.seek(name).await?.filter(|it| wanted.covers(it)) {
        if !is_removed(&entry.name) {
            return Ok(true);
        }
        objects.next().await?;
    }
    Ok(false)
}

/// The transfer itself reports a missing container or an invalid name, in better words.
fn absent_if_unlisted(exists: Result<bool, Error>) -> Result<bool, Error> {
    use ErrorKind::{Denied, Invalid, NotFound};
    match exists {
        Err(error) if matches!(error.kind(), Denied | Invalid | NotFound) => Ok(false),
        exists => exists,
    }
}
