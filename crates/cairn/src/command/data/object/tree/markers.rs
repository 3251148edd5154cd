//! Directory markers: empty objects that stand for directories, as Swift clients create them.

use gateway::resolve::IndirectKind;
use model::ObjectEntry;

/// The media type of a directory marker.
pub const MIME_TYPE: &str = "application/directory";

/// An older media type for directories.
const OLD_MIME_TYPE: &str = "text/directory";

/// Whether an object stands for a directory: by its media type, or by a slash at its end.
pub fn is_directory(entry: &ObjectEntry) -> bool {
    let mime_type = entry.mime_type.split(';').next().unwrap_or_default().trim();
    let has_directory_type = [MIME_TYPE, OLD_MIME_TYPE].contains(&mime_type);
    let has_data = entry.size > 0
        || entry
            .properties
            .as_ref()
            .is_some_and(|properties| IndirectKind::of(entry, properties).is_some());
    !has_data && (has_directory_type || entry.name.as_str().ends_with('/'))
}
