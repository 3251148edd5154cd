//! The daily verbs: `cairn ls`, `cp`, `mv`, `rm`, `find` and `share`. They read their URLs themselves, because a side of a copy
//! can also be a local path.

use super::data::AccountArgs;
use crate::config::{ByteSize, TimeSpan};
use clap::{ArgGroup, Args, Subcommand};
use model::UserName;
use std::ffi::OsString;

/// The help heading of the options that need `-r`.
const FOLDER_HEADING: &str = "Folders";

/// The commands for files and folders.
#[derive(Debug, Subcommand)]
pub enum FileCommand {
    /// List buckets, or the objects in a folder
    Ls(LsArgs),
    /// Upload, download or copy files and folders
    Cp(CpArgs),
    /// Move or rename objects and folders
    Mv(MvArgs),
    /// Delete objects and folders
    Rm(RmArgs),
    /// Find objects by name, size, time or tag
    Find(FindArgs),
    /// Print a link with which anybody can download an object
    Share(ShareArgs),
}

impl FileCommand {
    /// The connection and the account.
    pub fn scope(&self) -> &AccountArgs {
        let scope = match self {
            Self::Ls(args) => &args.scope,
            Self::Cp(args) => &args.scope,
            Self::Mv(args) => &args.scope,
            Self::Rm(args) => &args.scope,
            Self::Find(args) => &args.scope,
            Self::Share(args) => &args.scope,
        };
        &scope.account
    }
}

/// The account of a command that names buckets only by URLs, and so not by their IDs.
#[derive(Debug, Args)]
#[command(mut_arg("cid", |cid| cid.hide(true)))]
pub struct UrlScope {
    #[command(flatten)]
    pub account: AccountArgs,
}

/// `cairn ls`.
#[derive(Debug, Args)]
#[command(after_help = "\
A URL that is neither a folder nor an object lists the names that begin with it. If there are none,
the exit code is 5. For properties, tags and paging, see `cairn object list --help`.

Examples:
  cairn ls
  cairn ls s3://photos/2026/
  cairn ls -r s3://photos --json")]
pub struct LsArgs {
    /// s3://BUCKET or s3://BUCKET/FOLDER [default: list the buckets]
    pub url: Option<OsString>,
    /// Also list the objects in all subfolders
    #[arg(long, short, requires = "url")]
    pub recursive: bool,
    /// List all versions and delete markers, newest first
    #[arg(long, requires = "url")]
    pub versions: bool,
    #[command(flatten)]
    scope: UrlScope,
}

/// `cairn cp`.
#[derive(Debug, Args)]
#[command(
    override_usage = "cairn cp [OPTIONS] <SOURCE>... <TARGET>",
    after_help = "\
A target that is a bucket or a local directory, or ends with a slash, is a folder: each source keeps
its name there. With -r, the contents of the source go into the target, and unchanged files are
skipped, so repeating an interrupted copy resumes it. Existing files and objects are replaced.

A copy between two URLs shares the data of its source, and keeps its properties, tags and
encryption. It is stored again only if the target's bucket has to encrypt it.

`cairn object put` and `cairn object get` do the same uploads and downloads, with more options.

Examples:
  cairn cp cat.jpg dog.jpg s3://photos/2026/
  cairn cp s3://photos/2026/cat.jpg .
  tar c . | cairn cp - s3://backups/today.tar
  cairn cp -r ./site s3://website --exclude '*.tmp' --delete --dry-run
  cairn cp -r s3://photos/2026 s3://archive/2026"
)]
pub struct CpArgs {
    /// The sources, then the target: local paths, s3://BUCKET/KEY, or - for standard input or
    /// output
    #[arg(value_name = "PATH", required = true)]
    pub paths: Vec<OsString>,
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// With -r: delete what the target has and the source lacks, except for excluded names
    #[arg(long, requires = "recursive", help_heading = FOLDER_HEADING)]
    pub delete: bool,
    /// With -r: always compare checksums, ignoring modification times, as between two URLs
    #[arg(long, requires = "recursive", help_heading = FOLDER_HEADING)]
    pub checksum: bool,
    /// With -r: upload what symbolic links point to, instead of the links
    #[arg(long, requires = "recursive", help_heading = FOLDER_HEADING)]
    pub follow_links: bool,
    /// Do not ask for confirmation before --delete deletes
    #[arg(long, short, help_heading = FOLDER_HEADING)]
    pub yes: bool,
    #[command(flatten)]
    pub jobs: JobsArg,
    #[command(flatten)]
    scope: UrlScope,
}

/// `cairn mv`.
#[derive(Debug, Args)]
#[command(
    override_usage = "cairn mv [OPTIONS] <SOURCE>... <TARGET>",
    after_help = "\
A target that is a bucket or ends with a slash is a folder: each source keeps its name there. With
-r, the contents of the source go into the target.

Within a bucket, each object is renamed atomically. Into another bucket, it is copied as by
`cairn cp`, and then deleted unless it has changed meanwhile. Repeating an interrupted move resumes
it. An object keeps its properties, tags, encryption and expiry, but not its ACL or lock. Old
versions stay under the old name.

Examples:
  cairn mv s3://photos/cat.jpg s3://photos/2026/tom.jpg
  cairn mv -r s3://photos/2026 s3://archive/2026 --dry-run"
)]
pub struct MvArgs {
    /// The sources, then the target, each as s3://BUCKET/KEY
    #[arg(value_name = "URL", required = true)]
    pub paths: Vec<OsString>,
    /// Replace a target that exists and differs from its source
    #[arg(long)]
    pub overwrite: bool,
    #[command(flatten)]
    pub selection: SelectionArgs,
    #[command(flatten)]
    pub jobs: JobsArg,
    #[command(flatten)]
    scope: UrlScope,
}

/// `cairn rm`.
#[derive(Debug, Args)]
#[command(after_help = "\
In a versioned bucket, this adds delete markers and keeps the versions. To delete a version, see
`cairn object delete --help`. If nothing matches a URL, the exit code is 5.

-r asks for confirmation. Without a terminal, or with --json, it needs --yes.

Examples:
  cairn rm s3://photos/cat.jpg s3://photos/dog.jpg
  cairn rm -r s3://photos/2025 --exclude '*.raw' --dry-run")]
pub struct RmArgs {
    /// s3://BUCKET/KEY; with -r, s3://BUCKET/FOLDER or s3://BUCKET
    #[arg(value_name = "URL", required = true)]
    pub urls: Vec<OsString>,
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// Do not ask for confirmation
    #[arg(long, short, help_heading = FOLDER_HEADING)]
    pub yes: bool,
    #[command(flatten)]
    scope: UrlScope,
}

/// `cairn find`.
#[derive(Debug, Args)]
#[command(after_help = "\
Prints the URL of each current object that meets all conditions. The server reads the whole folder
for that, so a narrower URL is faster.

Examples:
  cairn find s3://photos --name '*.jpg' --larger 10MiB
  cairn find s3://logs/2026 --older-than 30d --tag state=done --json")]
pub struct FindArgs {
    /// s3://BUCKET or s3://BUCKET/FOLDER
    pub url: OsString,
    /// The last part of the name matches this pattern, with * and ?; if repeated, any of them
    #[arg(long, value_name = "PATTERN")]
    pub name: Vec<String>,
    /// With --name: treat upper and lower case as equal
    #[arg(long, short, requires = "name")]
    pub ignore_case: bool,
    /// Leave out the objects whose relative path matches, as in 'cache/*'; may be repeated
    #[arg(long, value_name = "PATTERN")]
    pub exclude: Vec<String>,
    /// The object is larger than this
    #[arg(long, value_name = "SIZE")]
    pub larger: Option<ByteSize>,
    /// The object is smaller than this
    #[arg(long, value_name = "SIZE")]
    pub smaller: Option<ByteSize>,
    /// The object was modified after this time: 7d, 2026-12-26 or 2026-12-26T14:00:00Z
    #[arg(long, value_name = "TIME")]
    pub newer_than: Option<String>,
    /// The object was last modified before this time
    #[arg(long, value_name = "TIME")]
    pub older_than: Option<String>,
    /// The object has this tag; if repeated, all of them
    #[arg(long, value_name = "KEY[=VALUE]")]
    pub tag: Vec<String>,
    #[command(flatten)]
    scope: UrlScope,
}

/// `cairn share`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("task").required(true).args(["url", "list", "end"])))]
#[command(
    override_usage = "cairn share [OPTIONS] <URL>\n       cairn share --list\n       cairn share --end <LINK>",
    after_help = "\
The link is a presigned S3 URL. It serves the current object of that name, and only while you may
read it. A link that an access key has made also ends with that key.

The link is printed only once. The console lists the same links under Access.

Examples:
  cairn share s3://photos/cat.jpg
  cairn share s3://photos/cat.jpg --expires 7d --s3-url https://s3.example.com
  cairn share --list
  cairn share --end CKQ4ZJ7M2XW5RT3B6NYA"
)]
pub struct ShareArgs {
    /// s3://BUCKET/KEY
    pub url: Option<OsString>,
    /// How long the link works, at most 7d
    #[arg(long, value_name = "TIME", default_value = "1d", aliases = ["expire", "expires-in"],
          conflicts_with_all = ["list", "end"])]
    pub expires: TimeSpan,
    /// The address of S3 that the recipient can reach [default: the server's own]
    #[arg(long, value_name = "URL", env = "CAIRN_S3_URL", hide_env_values = true)]
    pub s3_url: Option<String>,
    /// List your links that have not expired
    #[arg(long)]
    pub list: bool,
    /// End a link; pass its ID or the whole link
    #[arg(long, value_name = "LINK")]
    pub end: Option<String>,
    /// For operators: list or end the links of this user
    #[arg(long, conflicts_with = "url")]
    pub user: Option<UserName>,
    #[command(flatten)]
    pub scope: UrlScope,
}

/// What a command changes.
#[derive(Debug, Args)]
pub struct SelectionArgs {
    /// Print what would be done, and change nothing
    #[arg(long, alias = "dryrun")]
    pub dry_run: bool,
    /// Take a folder with everything in it
    #[arg(long, short, help_heading = FOLDER_HEADING)]
    pub recursive: bool,
    /// With -r: leave out the files whose relative path matches; * is any text, also with slashes,
    /// and ? is one character, as in '*.tmp' or 'cache/*'; may be repeated
    #[arg(long, value_name = "PATTERN", requires = "recursive", help_heading = FOLDER_HEADING)]
    pub exclude: Vec<String>,
}

/// The concurrency of a folder's copy or move.
#[derive(Debug, Args)]
pub struct JobsArg {
    /// With -r: number of concurrent transfers, 1 to 256 [default: 8, or 32 within the store]
    #[arg(long = "jobs", id = "jobs", value_name = "NUMBER", requires = "recursive",
          help_heading = FOLDER_HEADING, value_parser = clap::value_parser!(u16).range(1..=256))]
    pub count: Option<u16>,
}
