//! Object names that are safe as paths.

use client::types::UnfinishedFile;
use std::path::Path;

/// The subdirectory of a download's target that is its lock.
pub const LOCK_DIRECTORY: &str = ".cairn-partial";

/// An object's name as a path that stays below a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelativePath(String);

impl RelativePath {
    /// Rejects a name that could escape the directory or is not a valid path.
    pub fn parse(name: &str) -> Result<Self, &'static str> {
        if name.starts_with('/') {
            return Err("the name is an absolute path");
        }
        for part in name.split('/') {
            match part {
                "" => return Err("the name has an empty component, as in 'a//b' or 'a/'"),
                "." | ".." => return Err("the name has the component '.' or '..'"),
                part if part.contains('\0') => return Err("the name contains a NUL byte"),
                _ => {}
            }
        }
        if is_reserved(name) {
            return Err("the name is reserved for unfinished files");
        }
        Ok(Self(name.to_owned()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn as_path(&self) -> &Path {
        Path::new(&self.0)
    }

    pub fn parent(&self) -> &Path {
        Path::new(self.0.rsplit_once('/').map_or("", |(parent, _)| parent))
    }

    pub fn file_name(&self) -> &str {
        self.0.rsplit_once('/').map_or(self.as_str(), |(_, name)| name)
    }
}

/// Whether a relative path is one that downloads use for themselves.
pub fn is_reserved(name: &str) -> bool {
    name.split('/').next() == Some(LOCK_DIRECTORY)
        || name.split('/').any(UnfinishedFile::is_temporary_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_escape_the_directory_are_rejected() {
        for bad in [
            "/etc/passwd",
            "..",
            "../x",
            "a/../../x",
            "a/..",
            ".",
            "a/./b",
            "a//b",
            "a/",
            "//",
            "a\0b",
            ".cairn-partial",
            ".cairn-partial/x",
            "a/.b.0123456789abcdef.part",
        ] {
            assert!(RelativePath::parse(bad).is_err(), "{bad:?}");
        }
        for good in ["a/b", "...", "a/..b", "-", "a\nb", "a/.cairn-partial", "\\..\\x", ".a.part"] {
            assert!(RelativePath::parse(good).is_ok(), "{good:?}");
        }
    }
}
