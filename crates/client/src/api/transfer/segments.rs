//! How Swift's clients name the segments of a large object. No index leads from a segment to its manifest, but its name
//! mostly does.
//!
//! | Client | A segment of `NAME` in `CONTAINER` |
//! |---|---|
//! | `swift`, rclone | `CONTAINER_segments/NAME/TIME/SIZE/…/00000001` |
//! | rclone, Cyberduck | `CONTAINER/.file-segments/NAME…/00000001` |
//! | Swift's S3 middleware | `CONTAINER+segments/NAME/UPLOAD/1` |
//! | openstacksdk, Libcloud, jclouds | `CONTAINER/NAME/…000001` |
//! | pyrax | `CONTAINER/NAME.1` |

use model::{ContainerName, ObjectName};

/// What clients append to a container's name, to name the container of its segments.
const CONTAINER_SUFFIXES: [&str; 3] = ["_segments", "+segments", ".segments"];

/// The folders in which clients keep segments.
const FOLDERS: [&str; 2] = [".file-segments/", ".segments/"];

/// The digits of a time in seconds, since 2001.
const TIME_DIGITS: usize = 10;

/// An object's name, read as that of a segment.
pub(crate) struct SegmentName<'a> {
    /// The container that would have the manifest.
    pub(crate) home: ContainerName,
    /// Whether the object is in a container or a folder for segments.
    is_set_apart: bool,
    /// The name without that folder.
    path: &'a str,
}

impl<'a> SegmentName<'a> {
    pub(crate) fn new(container: &ContainerName, name: &'a ObjectName) -> Self {
        let owner = CONTAINER_SUFFIXES
            .iter()
            .find_map(|suffix| container.as_str().strip_suffix(suffix)?.parse().ok());
        let in_folder = FOLDERS.iter().find_map(|folder| name.as_str().strip_prefix(folder));
        Self {
            is_set_apart: owner.is_some() || in_folder.is_some(),
            home: owner.unwrap_or_else(|| container.clone()),
            path: in_folder.unwrap_or(name.as_str()),
        }
    }

    /// Whether the name ends with a number, as the segments of all clients do.
    pub(crate) fn is_numbered(&self) -> bool {
        self.path.ends_with(|it: char| it.is_ascii_digit())
    }

    /// Whether hardly anything but a segment has such a name.
    pub(crate) fn is_typical(&self) -> bool {
        let is_time = |part: &str| {
            part.split_once('.').is_some_and(|(seconds, fraction)| {
                seconds.len() == TIME_DIGITS && is_number(seconds) && is_number(fraction)
            })
        };
        let has_upload_time = self
            .path
            .rsplit_once('/')
            .is_some_and(|(folder, last)| is_number(last) && folder.split('/').any(is_time));
        has_upload_time || (self.is_set_apart && self.is_numbered())
    }

    /// The names in [`Self::home`] under which the manifest may have been uploaded.
    pub(crate) fn manifests(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let path = self.path;
        let folders = path.match_indices('/').map(move |(end, _)| &path[..end]);
        let stem = path.rsplit_once('.').filter(|(_, end)| is_number(end)).map(|(stem, _)| stem);
        folders.chain(stem)
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
