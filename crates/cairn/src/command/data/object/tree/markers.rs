//! Objects without content that stand for directories, as Swift's clients make them.

use gateway::whole::Kind;
use model::ObjectEntry;

/// The media type that says so.
pub const MIME_TYPE: &str = "application/directory";

/// An older media type for directories.
const OLD_MIME_TYPE: &str = "text/directory";

/// Whether an object stands for a directory: by its media type, or by a slash at its end.
pub fn is_directory(entry: &ObjectEntry) -> bool {
    let mime_type = entry.mime_type.split(';').next().unwrap_or_default().trim();
    let is_said = [MIME_TYPE, OLD_MIME_TYPE].contains(&mime_type);
    let has_content = entry.size > 0
        || entry.properties.as_ref().is_some_and(|has| Kind::of(entry, has).is_some());
    !has_content && (is_said || entry.name.as_str().ends_with('/'))
}
