//! A file's type and permissions, which are stored with its object.

use super::markers;
use model::{ObjectEntry, Properties};
use std::{fs::Metadata, os::unix::fs::MetadataExt};

/// The property that holds the mode. s3fs and rclone use the same one.
pub const PROPERTY: &str = "mode";

/// The warning for a file with such a bit.
pub const SET_ID_DROPPED: &str = "the setuid or setgid bit was not restored";

const TYPE_BITS: u32 = 0o170_000;
const FILE: u32 = 0o100_000;
const DIRECTORY: u32 = 0o040_000;
const LINK: u32 = 0o120_000;
const SET_ID_BITS: u32 = 0o6000;
const GROUP_WRITE: u32 = 0o020;
const READ_BY_OTHERS: u32 = 0o044;

/// The `st_mode` of `stat`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileMode(u32);

impl FileMode {
    pub fn of(metadata: &Metadata) -> Self {
        Self(metadata.mode())
    }

    /// The mode that an object's writer recorded.
    pub fn recorded(entry: &ObjectEntry, properties: &Properties) -> Option<Self> {
        Self::from_property(properties.get(PROPERTY)?, markers::is_directory(entry))
    }

    /// rclone writes octal, and s3fs decimal. The type bits tell which it is, and rule out other uses of the name.
    fn from_property(text: &str, is_directory: bool) -> Option<Self> {
        let readings = [8, 10].into_iter().filter_map(|base| u16::from_str_radix(text, base).ok());
        readings.map(|bits| Self(bits.into())).find(|mode| match is_directory {
            true => mode.is_directory(),
            false => mode.is_file() || mode.is_link(),
        })
    }

    /// Octal with a leading zero, which both rclone and s3fs read as octal.
    pub fn to_property(self) -> String {
        format!("0{:o}", self.0)
    }

    pub fn is_file(self) -> bool {
        self.0 & TYPE_BITS == FILE
    }

    pub fn is_directory(self) -> bool {
        self.0 & TYPE_BITS == DIRECTORY
    }

    pub fn is_link(self) -> bool {
        self.0 & TYPE_BITS == LINK
    }

    /// The bits that a download sets. A directory that everybody may write is safe only with its sticky bit.
    pub fn permissions(self) -> u32 {
        self.0 & if self.is_directory() { 0o1777 } else { 0o777 }
    }

    pub fn has_set_id(self) -> bool {
        self.0 & SET_ID_BITS != 0
    }

    /// Whether the group or everybody may read what `other` hides from them.
    pub fn is_less_private_than(self, other: Self) -> bool {
        self.0 & !other.0 & READ_BY_OTHERS != 0
    }

    /// Whether a new file or directory gets this mode under the usual umasks, 022 and 002.
    pub fn is_usual(self) -> bool {
        let usual = if self.is_directory() { 0o775 } else { 0o664 };
        !self.is_link() && (self.permissions() | GROUP_WRITE) == usual
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modes_of_s3fs_and_rclone_are_read() {
        for bits in [0o100_600, 0o100_755, 0o104_755, 0o120_777, 0o040_700, 0o041_777] {
            let mode = FileMode(bits);
            for text in [mode.to_property(), format!("{bits:o}"), bits.to_string()] {
                assert_eq!(
                    FileMode::from_property(&text, mode.is_directory()),
                    Some(mode),
                    "{text}"
                );
            }
        }
        for other in ["", "644", "fast", "-1", "040755", "020666", "1100644"] {
            assert_eq!(FileMode::from_property(other, false), None, "{other}");
        }
    }
}
