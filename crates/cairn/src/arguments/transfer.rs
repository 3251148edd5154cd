//! Uploads and downloads: `cairn object put` and `cairn object get`.

use super::lock::VersionLockArgs;
use crate::config::TimeSpan;
use clap::Args;
use std::{ffi::OsString, path::PathBuf};

/// `cairn object put`.
#[derive(Debug, Args)]
#[command(
    override_usage = "cairn object put [OPTIONS] <BUCKET> <OBJECT> <FILE>\n       \
                      cairn object put [OPTIONS] s3://<BUCKET>/<OBJECT> <FILE>\n       \
                      cairn object put -r [OPTIONS] <BUCKET> <DIR>",
    after_help = "\
Examples:
  cairn object put s3://photos/2026/cat.jpg ./cat.jpg
  cairn object put s3://photos/2026/ ./cat.jpg
  cairn object put photos 2026/cat.jpg ./cat.jpg --mime-type image/jpeg --property place=Paris
  tar c . | cairn object put backups today.tar - --policy THREECOPIES
  date | cairn object put logs today - --append
  cairn object put -r photos ./pictures
  cairn object put -r s3://backups/host1/etc /etc --jobs 16
  cairn object put -r s3://website ./site --exclude '.git/*' --delete --dry-run

After a URL that ends with a slash or with its bucket, the object gets the name of the file.
If OBJECT and FILE are two local files, as from *.jpg, name the object in a URL instead.
A single file's mode is stored unless it is 644 or 664. Its time is not stored.

With -r, each file below the directory becomes an object named after its relative path. A file is
skipped if the object has the same size and either the same modification time (the property mtime)
or the same BLAKE3 checksum, so repeating an interrupted upload resumes it. A file that is left
out, such as a pipe or one that the key may not store, is named and fails the command; the others
are stored. The command also fails if a file has the name of a folder in the bucket, or the reverse.

A tree keeps the modes and times of files, and symbolic links. They are stored as s3fs reads them:
in the properties mode and mtime, with a link's target as its data. A subdirectory that is empty,
or whose mode is not 755 or 775, becomes an empty object with a trailing '/' and the content type
application/directory. Owners, ACLs, extended attributes, the times of directories and the mode of
DIR itself are not stored. Hard links become separate objects.

--delete removes the objects without a file after the upload. It removes nothing if anything has
failed, or if the directory has no file.

If a file grows during the upload, as a log does, only its initial length is stored. A file that
is otherwise modified or truncated during the upload is not stored."
)]
pub struct PutArgs {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    /// Object name; with -r, the local directory
    #[arg(value_name = "OBJECT|DIR")]
    pub object: OsString,
    /// File to upload; - is standard input
    #[arg(required_unless_present = "recursive", conflicts_with = "recursive")]
    pub file: Option<PathBuf>,
    #[command(flatten)]
    pub tree: TreeArgs,
    /// Append to the object if it exists, keeping its version and properties
    #[arg(long, conflicts_with_all = ["recursive", "if_absent", "etag", "version_lock"])]
    pub append: bool,
    /// Content ID: 32 hexadecimal digits, unique in the bucket
    #[arg(long, value_name = "ID", conflicts_with = "recursive")]
    pub content_id: Option<String>,
    /// With -r: store what symbolic links point to, instead of the links
    #[arg(long, help_heading = TREE_HEADING)]
    pub follow_links: bool,
    /// Storage policy [default: the bucket's policy]
    #[arg(long, value_name = "POLICY")]
    pub policy: Option<String>,
    /// Fail unless the data has this checksum (BLAKE3 or MD5, in hexadecimal)
    #[arg(long, value_name = "HASH", conflicts_with = "recursive")]
    pub etag: Option<String>,
    /// Content type [default: guessed from the name's extension]
    #[arg(long, value_name = "TYPE")]
    pub mime_type: Option<String>,
    /// Time at which the object expires: 2027-01-31, 2027-01-31T12:00:00Z, +30d, or Unix time in
    /// seconds
    #[arg(long, value_name = "TIME", conflicts_with = "recursive")]
    pub delete_at: Option<String>,
    /// Property (custom metadata) to set; may be repeated
    #[arg(long = "property", short = 'p', value_name = "KEY=VALUE")]
    pub properties: Vec<OsString>,
    /// Fail if an object with this name already exists
    #[arg(long, conflicts_with = "recursive")]
    pub if_absent: bool,
    /// Compute the MD5 of the data and use it as the ETag (the default)
    #[arg(long, conflicts_with = "no_md5")]
    pub md5: bool,
    /// Skip the MD5, which limits a single upload to between 0.6 and 0.8 GB/s. Some S3 and Swift
    /// clients, such as rclone, need the MD5 to verify downloads
    #[arg(long)]
    pub no_md5: bool,
    /// Encrypt the data, even if the bucket has no default encryption
    #[arg(long, conflicts_with = "append")]
    pub encrypt: bool,
    /// Encrypt the data under this KMS key of the account
    #[arg(long, value_name = "NAME", conflicts_with = "append")]
    pub kms_key: Option<String>,
    /// Create the bucket if it does not exist, as `cairn bucket create BUCKET` does
    #[arg(long)]
    pub create_bucket: bool,
    /// Fail if the bucket does not exist (the default)
    #[arg(long, hide = true, conflicts_with = "create_bucket")]
    pub no_autocreate: bool,
    /// Abort without creating the object if the upload takes longer than this
    #[arg(long, value_name = "TIME", conflicts_with = "recursive")]
    pub deadline: Option<TimeSpan>,
    /// Print the duration of each stage
    #[arg(long, conflicts_with = "recursive")]
    pub perfdata: bool,
    #[command(flatten)]
    pub lock: VersionLockArgs,
}

/// `cairn object get`.
#[derive(Debug, Args)]
#[command(
    override_usage = "cairn object get [OPTIONS] <BUCKET> <OBJECT> [FILE]\n       \
                      cairn object get [OPTIONS] s3://<BUCKET>/<OBJECT> [FILE]\n       \
                      cairn object get -r [OPTIONS] <BUCKET> <DIR>",
    after_help = "\
The file appears only after the download is complete and verified. It keeps the mode and the owner
of a file that it replaces. A new file gets the stored mode, if there is one. Setuid and setgid bits
are never set. If FILE is a symbolic link, it is followed, but refused if it has the object's name:
-r may have restored it. Devices, pipes and names such as /dev/stdout are written directly. Long runs
of zeros are written as holes (a sparse file).

Examples:
  cairn object get s3://photos/2026/cat.jpg ./cat.jpg
  cairn object get s3://photos/2026/cat.jpg .
  cairn object get backups today.tar - | tar x
  cairn object get photos 2026/cat.jpg - --range 0-1023
  cairn object get -r photos ./pictures
  cairn object get -r s3://backups/host1/etc ./etc

With -r, each object becomes a file below the directory, which is created if missing. Empty
objects that mark directories (application/directory, or a trailing '/') become directories. A
file is skipped if it has the object's size and either its modification time or its BLAKE3
checksum. Stored symbolic links are restored, and no link below the directory is followed.

An object that is left out is named and fails the command; the others are saved. That applies to
names that would escape the directory or be both a file and a directory, to names that exist as
another kind of file, and to names that the file system takes for others, such as A and a. A prefix
without objects fails with exit code 5. Unfinished files are named .NAME.XXXX.part; if the command
is killed, the next run removes them.

--delete removes the files without an object, and lets links and files replace each other. It
removes nothing if the listing fails or has no file. If a download fails, it removes only the files
that were in the way of an object."
)]
pub struct GetArgs {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    /// Object name; with -r, the local directory
    #[arg(value_name = "OBJECT|DIR")]
    pub object: OsString,
    /// File to write; - is standard output [default: standard output, unless it is a terminal]
    #[arg(conflicts_with = "recursive")]
    pub file: Option<PathBuf>,
    #[command(flatten)]
    pub tree: TreeArgs,
    /// Version to use, as its number or S3 version ID [default: the current version]
    #[arg(
        long = "version",
        id = "object_version",
        value_name = "VERSION",
        conflicts_with = "recursive"
    )]
    pub version_id: Option<String>,
    /// The number that `version_id` or a content ID stands for.
    #[arg(skip)]
    pub version: Option<u64>,
    /// Download only this byte range: FIRST-LAST, FIRST- or -COUNT (the last COUNT bytes); several
    /// ranges are concatenated
    #[arg(
        long = "range",
        value_name = "FIRST-LAST",
        allow_hyphen_values = true,
        conflicts_with = "recursive"
    )]
    pub ranges: Vec<RangeArg>,
    /// For a Swift large object or symlink, download the manifest or link itself instead of the
    /// data that it references
    #[arg(long, conflicts_with = "recursive")]
    pub manifest: bool,
    /// Print the duration of each stage
    #[arg(long, conflicts_with = "recursive")]
    pub perfdata: bool,
}

/// The help heading of the options for recursive transfers.
const TREE_HEADING: &str = "Directory trees";

/// The options of `put -r` and `get -r`. `option_requiring_recursive` checks that the others come with `-r`, because
/// clap waives `requires` when `-r` conflicts with a file argument.
#[derive(Debug, Args)]
pub struct TreeArgs {
    /// Transfer a directory tree
    #[arg(long, short, help_heading = TREE_HEADING)]
    pub recursive: bool,
    /// With -r: object name prefix that corresponds to the local directory
    #[arg(long, value_name = "NAME", help_heading = TREE_HEADING)]
    pub prefix: Option<OsString>,
    /// With -r: number of concurrent transfers, 1 to 256 [default: 8]
    #[arg(long, value_name = "NUMBER", help_heading = TREE_HEADING,
          value_parser = clap::value_parser!(u16).range(1..=256))]
    pub jobs: Option<u16>,
    /// With -r: always compare checksums, ignoring modification times
    #[arg(long, help_heading = TREE_HEADING)]
    pub checksum: bool,
    /// With -r: leave out the files and folders whose relative path matches; * is any text, also
    /// with slashes, and ? is one character, as in '*.tmp' or 'cache'; may be repeated
    #[arg(long, value_name = "PATTERN", help_heading = TREE_HEADING)]
    pub exclude: Vec<String>,
    /// With -r: delete at the destination what the source lacks, except what is excluded
    #[arg(long, help_heading = TREE_HEADING)]
    pub delete: bool,
    /// Do not ask for confirmation of --delete
    #[arg(long, short, help_heading = TREE_HEADING)]
    pub yes: bool,
    /// Print what would be transferred or deleted, and change nothing
    #[arg(long)]
    pub dry_run: bool,
}

impl TreeArgs {
    /// Returns the name of an option that requires `-r` but was passed without `-r`.
    pub fn option_requiring_recursive(&self) -> Option<&'static str> {
        let given = [
            (self.prefix.is_some(), "--prefix"),
            (self.jobs.is_some(), "--jobs"),
            (self.checksum, "--checksum"),
            (!self.exclude.is_empty(), "--exclude"),
            (self.delete, "--delete"),
        ];
        let given = given.iter().find(|(given, _)| *given && !self.recursive);
        given.map(|(_, option)| *option)
    }
}

/// A range of bytes as HTTP writes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RangeArg {
    /// From a first byte to a last one, or to the end.
    From(u64, Option<u64>),
    /// This number of bytes at the end of the object.
    Last(u64),
}

impl std::str::FromStr for RangeArg {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let invalid_range = || format!("{text:?} is not a range: write 0-99, 100- or -50");
        let number = |text: &str| match text.bytes().all(|b| b.is_ascii_digit()) {
            true => text.parse::<u64>().map_err(|_| invalid_range()),
            false => Err(invalid_range()),
        };
        match text.split_once('-').ok_or_else(invalid_range)? {
            ("", count) => Ok(Self::Last(number(count)?)),
            (first, "") => Ok(Self::From(number(first)?, None)),
            (first, last) => {
                let (first, last) = (number(first)?, number(last)?);
                if first > last { Err(invalid_range()) } else { Ok(Self::From(first, Some(last))) }
            }
        }
    }
}
