//! The arguments of the verbs: URLs and local paths, and the target that each source gets.

use crate::{command::common::input, failure::usage, output::printable};
use model::{ContainerName, ObjectName};
use std::{
    collections::HashMap,
    ffi::{OsStr, OsString},
    fmt,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};

pub const SCHEME: &str = "s3://";

/// `s3://BUCKET/KEY`: an object, a folder or a bucket. The key is not percent-encoded.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ObjectUrl {
    pub bucket: ContainerName,
    pub key: String,
}

impl ObjectUrl {
    pub fn parse(word: &OsStr) -> anyhow::Result<Self> {
        let text = input::text(word, "the URL")?;
        let rest = text.strip_prefix(SCHEME).unwrap_or_default();
        let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
        if bucket.is_empty() {
            return Err(usage!("{} names no bucket: write s3://BUCKET/KEY", printable(text)));
        }
        Ok(Self { bucket: input::container(OsStr::new(bucket))?, key: key.to_owned() })
    }

    /// Whether the URL can only mean a folder or a bucket.
    pub fn is_folder(&self) -> bool {
        self.key.is_empty() || self.key.ends_with('/')
    }

    /// Whether a download could give each part of the key to a directory or a file.
    fn is_plain_path(&self) -> bool {
        self.key.split_terminator('/').all(|part| !matches!(part, "" | "." | ".."))
    }

    /// The folder of this name. Its key is the prefix of its objects, so `dir` does not take `dir2/`.
    pub fn to_folder(&self) -> Self {
        if self.is_folder() { self.clone() } else { self.join("/") }
    }

    /// Appends to the key.
    pub fn join(&self, rest: &str) -> Self {
        Self { bucket: self.bucket.clone(), key: format!("{}{rest}", self.key) }
    }

    /// The name of one of this folder's objects, without the folder.
    pub fn relative<'a>(&self, name: &'a ObjectName) -> &'a str {
        name.as_str().strip_prefix(&self.key).unwrap_or(name.as_str())
    }

    /// Whether `other` is this folder, or in it.
    pub fn contains(&self, other: &Self) -> bool {
        self.bucket == other.bucket && other.key.starts_with(&self.key)
    }

    pub fn object(&self) -> anyhow::Result<ObjectName> {
        input::object(OsStr::new(&self.key))
    }
}

impl fmt::Display for ObjectUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{}/{}", self.bucket, self.key)
    }
}

/// A side of a copy.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Location {
    Url(ObjectUrl),
    /// `-` is standard input or output.
    Local(PathBuf),
}

impl Location {
    fn parse(word: &OsStr) -> anyhow::Result<Self> {
        let text = word.to_string_lossy();
        if text.starts_with(SCHEME) {
            return Ok(Self::Url(ObjectUrl::parse(word)?));
        }
        // A mistyped URL must not become a local directory.
        let first_part = text.split('/').next().unwrap_or_default();
        if first_part.ends_with(':') && text.contains('/') {
            let text = printable(&text);
            return Err(usage!(
                "{text} is not a URL of this store: write s3://BUCKET/KEY, or ./{text} for a \
                 local path"
            ));
        }
        Ok(Self::Local(word.into()))
    }

    pub fn is_stream(&self) -> bool {
        matches!(self, Self::Local(path) if path.as_os_str() == "-")
    }

    pub fn is_folder(&self) -> bool {
        match self {
            Self::Url(url) => url.is_folder(),
            Self::Local(_) if self.is_stream() => false,
            Self::Local(path) => path.as_os_str().as_bytes().ends_with(b"/") || path.is_dir(),
        }
    }

    /// The last part of the key or the path, if it can name a file.
    fn file_name(&self) -> Option<&OsStr> {
        match self {
            Self::Url(url) => {
                let name = url.key.rsplit('/').next()?;
                (!matches!(name, "" | "." | "..")).then_some(OsStr::new(name))
            }
            Self::Local(_) if self.is_stream() => None,
            Self::Local(path) => Path::file_name(path),
        }
    }

    /// Where `source` goes if this is the target.
    fn target_of(&self, source: &Self) -> anyhow::Result<Self> {
        if !self.is_folder() {
            return Ok(self.clone());
        }
        let Some(name) = source.file_name() else {
            return Err(usage!("{source} has no file name: add one to the folder {self}"));
        };
        Ok(match self {
            Self::Url(url) => {
                Self::Url(url.join(input::text(name, &format!("the name of {source}"))?))
            }
            Self::Local(path) => Self::Local(path.join(name)),
        })
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Url(url) => url.fmt(f),
            Self::Local(path) => path.display().fmt(f),
        }
    }
}

/// The arguments of `cp` and `mv`.
pub struct Operands {
    pub sources: Vec<Location>,
    pub target: Location,
}

impl Operands {
    pub fn parse(words: &[OsString]) -> anyhow::Result<Self> {
        let mut sources = input::parse_all(words, Location::parse)?;
        match sources.pop() {
            Some(Location::Url(url)) if !sources.is_empty() && !url.is_plain_path() => Err(usage!(
                "{url} has `.`, `..` or `//` in its path, which would become a part of the name: leave \
                 that out, or use `cairn object put BUCKET OBJECT FILE`"
            )),
            Some(target) if !sources.is_empty() => Ok(Self { sources, target }),
            _ => Err(usage!("the target is missing: name the source, and then the target")),
        }
    }

    /// The source of `-r`. Its contents go into the target, where those of several sources would be merged.
    pub fn only_source(&self) -> anyhow::Result<&Location> {
        match &self.sources[..] {
            [source] => Ok(source),
            _ => Err(usage!(
                "-r takes one folder, whose contents go into the target: run the command for each \
                 folder, or for their parent with --exclude"
            )),
        }
    }

    /// Each source with its own target, or why it has none, for a command without `-r`.
    pub fn pairs(&self) -> anyhow::Result<Vec<anyhow::Result<(&Location, Location)>>> {
        let Self { sources, target } = self;
        if sources.len() > 1 && !target.is_folder() {
            return Err(usage!(
                "several sources need a folder as their target, and {target} is none: end it with \
                 a slash"
            ));
        }
        let mut taken = HashMap::new();
        let pairs = sources.iter().map(|source| {
            if source.is_folder() {
                return Err(usage!("{source} is a folder: add -r"));
            }
            let target = target.target_of(source)?;
            if *source == target {
                return Err(usage!("{source} is both the source and the target"));
            }
            if let Some(other) = taken.get(&target) {
                return Err(usage!(
                    "{source} is left out: it and {other} would both become {target}"
                ));
            }
            taken.insert(target.clone(), source);
            Ok((source, target))
        });
        Ok(pairs.collect())
    }
}
