//! Directory markers: empty objects that stand for directories, as Swift clients create them.

use client::requests::FileOrFolder;
use gateway::resolve::IndirectKind;
use model::ObjectEntry;

/// The media type of a directory marker.
pub const MIME_TYPE: &str = FileOrFolder::MARKER_TYPES[0];

/// Whether an object stands for a directory. A large object or a symlink does not, although it may be empty.
pub fn is_directory(entry: &ObjectEntry) -> bool {
    let properties = entry.properties.as_ref();
    let is_indirect = properties.is_some_and(|it| IndirectKind::of(entry, it).is_some());
    FileOrFolder::is_marker(entry) && !is_indirect
}
