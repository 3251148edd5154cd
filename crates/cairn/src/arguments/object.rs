//! Objects. As in `data`, names are parsed as raw bytes.

use super::data::{AccountArgs, ListArgs, SetPropertiesArgs, UnsetPropertiesArgs};
use super::lock::{LockArgs, UnlockArgs, VersionLockArgs};
use super::transfer::{GetArgs, PutArgs};
use crate::config::{ByteSize, TimeSpan};
use clap::{Args, Subcommand, ValueEnum};
use std::{ffi::OsString, slice::from_ref};

/// `cairn object`.
#[derive(Debug, Args)]
pub struct ObjectCommand {
    #[command(flatten)]
    pub scope: AccountArgs,
    /// Treat OBJECT as a content ID, as printed by `cairn object show`, which selects one version
    #[arg(long, global = true, help_heading = super::CONNECTION_HEADING)]
    pub content: bool,
    #[command(subcommand)]
    pub action: ObjectAction,
}

/// The commands for objects.
#[derive(Debug, Subcommand)]
pub enum ObjectAction {
    /// Upload a file or standard input; with -r, a directory tree
    Put(PutArgs),
    /// Download an object to a file or standard output; with -r, objects to a directory
    #[command(visible_alias = "save")]
    Get(GetArgs),
    /// Show an object's metadata and properties
    #[command(after_help = "Example: cairn object show photos 2026/cat.jpg --json")]
    Show(ObjectArgs),
    /// Check whether an object exists; exit with code 5 if not
    #[command(after_help = "\
Examples:
  cairn object head photos 2026/cat.jpg
  cairn object head photos 2026/cat.jpg --trust-level complete && echo no chunk is missing

For a Swift large object, levels 1 and 2 check the manifest and read one byte of each segment.")]
    Head {
        #[command(flatten)]
        object: ObjectArgs,
        /// What must exist: the metadata (0), enough chunks to read the object (1), or all chunks
        /// (2)
        #[arg(long, value_name = "LEVEL", default_value = "metadata")]
        trust_level: TrustLevel,
    },
    /// List the objects in a bucket
    #[command(after_help = "\
Examples:
  cairn object list s3://photos/2026/ --delimiter /
  cairn object list photos --versions --json
  cairn object list photos --versions --limit 100 --marker cat.jpg --version-marker 1767225600000000

The last example continues a paged listing after the given version, starting with the older
versions of that name.")]
    List(ObjectListArgs),
    /// Show where an object's chunks are stored
    #[command(after_help = "\
A small object has no chunks while it is stored inline in the metadata. Once packed, it shares the
chunks of its pack.

Example: cairn object locate photos 2026/cat.jpg --check")]
    Locate(LocateArgs),
    /// Show the state of each chunk of an object, and how many failures the object tolerates
    #[command(after_help = "Example: cairn object explain photos 2026/cat.jpg")]
    Explain(ObjectArgs),
    /// Verify all chunks of an object, and rebuild missing or corrupt ones
    #[command(after_help = "\
For a Swift large object, the command repairs the manifest and reads one byte of each segment.

Example: cairn object repair photos 2026/cat.jpg")]
    Repair {
        #[command(flatten)]
        object: ObjectArgs,
        /// Maximum time to wait for the repair to finish
        #[arg(long, value_name = "TIME", default_value = "10m")]
        wait: TimeSpan,
        /// Return without waiting for the repair
        #[arg(long, conflicts_with = "wait")]
        no_wait: bool,
    },
    /// Delete objects
    #[command(after_help = "\
In a versioned bucket, this adds a delete marker; `cairn object list --versions` shows the hidden
versions. With --version or --content, the version is deleted permanently, unless it is locked.

Examples:
  cairn object delete s3://photos/2026/cat.jpg
  cairn object delete photos 2026/cat.jpg 2026/dog.jpg
  cairn object delete photos 2026/cat.jpg --version 1767225600000000")]
    Delete(DeleteArgs),
    /// Make an older version current, even if the object was deleted
    #[command(after_help = "\
No version is added or changed. The version stays current until the object is overwritten or
deleted.

Example: cairn object make-current photos 2026/cat.jpg --version 1767225600000000")]
    #[command(mut_arg("object_version", |version| version.help(
        "Version to make current, as its number or S3 version ID; required without --content. \
         `cairn object list BUCKET --versions` shows the versions"
    )))]
    MakeCurrent {
        #[command(flatten)]
        object: ObjectArgs,
        /// Time after which the object has no current version: 2027-01-31, 2027-01-31T12:00:00Z,
        /// +30d, or Unix time in seconds
        #[arg(long, value_name = "TIME")]
        until: Option<String>,
    },
    /// Re-encode a version with another storage policy
    #[command(after_help = "\
The servers rewrite the data in the background. The version stays readable, and keeps its number,
time, ETag, lock and encryption. To convert all objects, use `cairn redundancy set`.

Example: cairn object change-policy photos 2026/cat.jpg THREECOPIES --wait 10m")]
    ChangePolicy {
        #[command(flatten)]
        object: ObjectArgs,
        /// New policy, as shown by `cairn storage-policy list`
        policy: model::PolicyName,
        /// Wait up to this long for the change; on timeout the command fails and the change stays
        /// queued
        #[arg(long, value_name = "TIME")]
        wait: Option<TimeSpan>,
    },
    /// Protect a version from deletion and change, with a retention period or a legal hold
    Lock(LockArgs),
    /// Remove the retention period or the legal hold of a version
    Unlock(UnlockArgs),
    /// Truncate an object to a given size
    #[command(after_help = "Example: cairn object truncate logs today 10MiB")]
    Truncate {
        #[command(flatten)]
        object: ObjectArgs,
        /// New size, in bytes or with a unit; at most the current size
        size: ByteSize,
    },
    /// Copy an object as a hard link, which shares the data and uses no extra space
    Link(LinkArgs),
    /// Permanently delete the data of objects, but keep their metadata
    #[command(name = "discard-data", visible_alias = "drain")]
    #[command(after_help = "\
The object is still listed, with its size and properties, but can no longer be downloaded.

On a terminal, the command asks for confirmation unless --yes or --json is given.

Example: cairn object discard-data archive 2019.tar 2020.tar")]
    Drain {
        #[command(flatten)]
        args: ObjectBatchArgs,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Mark objects as modified and resend their notifications
    #[command(after_help = "Example: cairn object touch photos 2026/cat.jpg")]
    Touch(ObjectBatchArgs),
    /// Permanently delete the older versions of an object
    #[command(after_help = "Example: cairn object purge photos 2026/cat.jpg --keep 3")]
    Purge {
        /// Bucket name
        #[arg(value_name = "BUCKET")]
        container: OsString,
        /// Object name
        object: OsString,
        /// Number of newest versions to keep [default: the bucket's versioning setting]
        #[arg(long, value_name = "NUMBER")]
        keep: Option<u32>,
    },
    /// Set an object's properties, content type or expiry time
    #[command(after_help = "\
If a version was made current with make-current, or is current only until a set time, --delete-at
sets when it stops being current, and the version is kept. With --version, --delete-at always
applies to the version itself.

Examples:
  cairn object set photos 2026/cat.jpg --property place=Paris
  cairn object set photos 2026/cat.jpg --mime-type image/jpeg --delete-at +30d")]
    Set {
        #[command(flatten)]
        object: ObjectArgs,
        /// Content type, such as image/jpeg
        #[arg(long, value_name = "TYPE")]
        mime_type: Option<String>,
        /// Time at which the object expires: 2027-01-31, 2027-01-31T12:00:00Z, +30d, or Unix time
        /// in seconds
        #[arg(long, value_name = "TIME")]
        delete_at: Option<String>,
        #[command(flatten)]
        change: SetPropertiesArgs,
    },
    /// Remove an object's properties or expiry time
    #[command(after_help = "Example: cairn object unset photos 2026/cat.jpg --property place")]
    Unset {
        #[command(flatten)]
        object: ObjectArgs,
        /// Remove the expiry time
        #[arg(long)]
        delete_at: bool,
        #[command(flatten)]
        unset: UnsetPropertiesArgs,
    },
}

impl ObjectAction {
    /// Returns the name of an option that requires `-r` but was passed without `-r`.
    pub fn option_requiring_recursive(&self) -> Option<&'static str> {
        match self {
            Self::Put(args) if args.follow_links && !args.tree.recursive => Some("--follow-links"),
            Self::Put(args) => args.tree.option_requiring_recursive(),
            Self::Get(args) => args.tree.option_requiring_recursive(),
            _ => None,
        }
    }

    /// The object and version arguments, if the action applies to exactly one existing object.
    pub fn object_mut(&mut self) -> Option<(&mut OsString, &mut Option<u64>)> {
        match self {
            Self::Get(args) if !args.tree.recursive => Some((&mut args.object, &mut args.version)),
            Self::Link(args) => Some((&mut args.object, &mut args.version)),
            Self::Delete(DeleteArgs { objects, version, .. })
            | Self::Drain { args: ObjectBatchArgs { objects, version, .. }, .. }
            | Self::Touch(ObjectBatchArgs { objects, version, .. }) => match &mut objects[..] {
                [object] => Some((object, version)),
                _ => None,
            },
            Self::Show(object)
            | Self::Truncate { object, .. }
            | Self::Head { object, .. }
            | Self::Locate(LocateArgs { object, .. })
            | Self::Explain(object)
            | Self::Repair { object, .. }
            | Self::MakeCurrent { object, .. }
            | Self::ChangePolicy { object, .. }
            | Self::Lock(LockArgs { object, .. })
            | Self::Unlock(UnlockArgs { object, .. })
            | Self::Set { object, .. }
            | Self::Unset { object, .. } => Some((&mut object.object, &mut object.version)),
            _ => None,
        }
    }

    /// The version that the user has typed, if any.
    pub fn typed_version(&mut self) -> Option<TypedVersion<'_>> {
        let (id, objects, number) = match self {
            Self::Put(_) | Self::Purge { .. } => return None,
            Self::Get(args) => (&args.version_id, from_ref(&args.object), &mut args.version),
            Self::Link(args) => (&args.version_id, from_ref(&args.object), &mut args.version),
            Self::List(args) => {
                (&args.version_marker_id, args.list.marker.as_slice(), &mut args.version_marker)
            }
            Self::Delete(args) => (&args.version_id, &args.objects[..], &mut args.version),
            Self::Drain { args, .. } | Self::Touch(args) => {
                (&args.version_id, &args.objects[..], &mut args.version)
            }
            Self::Show(object)
            | Self::Truncate { object, .. }
            | Self::Head { object, .. }
            | Self::Locate(LocateArgs { object, .. })
            | Self::Explain(object)
            | Self::Repair { object, .. }
            | Self::MakeCurrent { object, .. }
            | Self::ChangePolicy { object, .. }
            | Self::Lock(LockArgs { object, .. })
            | Self::Unlock(UnlockArgs { object, .. })
            | Self::Set { object, .. }
            | Self::Unset { object, .. } => {
                (&object.version_id, from_ref(&object.object), &mut object.version)
            }
        };
        Some(TypedVersion { id: id.as_deref()?, objects, number })
    }

    /// The container argument of the action.
    pub fn container_mut(&mut self) -> &mut OsString {
        match self {
            Self::Put(args) => &mut args.container,
            Self::Get(args) => &mut args.container,
            Self::List(ObjectListArgs { container, .. })
            | Self::Delete(DeleteArgs { container, .. })
            | Self::Purge { container, .. } => container,
            Self::Link(args) => &mut args.container,
            Self::Drain { args, .. } | Self::Touch(args) => &mut args.container,
            Self::Show(object)
            | Self::Truncate { object, .. }
            | Self::Head { object, .. }
            | Self::Locate(LocateArgs { object, .. })
            | Self::Explain(object)
            | Self::Repair { object, .. }
            | Self::MakeCurrent { object, .. }
            | Self::ChangePolicy { object, .. }
            | Self::Lock(LockArgs { object, .. })
            | Self::Unlock(UnlockArgs { object, .. })
            | Self::Set { object, .. }
            | Self::Unset { object, .. } => &mut object.container,
        }
    }
}

/// A version on the command line.
pub struct TypedVersion<'a> {
    /// Its number, or its ID in S3.
    pub id: &'a str,
    /// The objects that the command names.
    pub objects: &'a [OsString],
    /// Where the command expects the version's number.
    pub number: &'a mut Option<u64>,
}

/// `cairn object locate`.
#[derive(Debug, Args)]
pub struct LocateArgs {
    #[command(flatten)]
    pub object: ObjectArgs,
    /// Have the chunk servers verify each chunk, and fail unless all are intact
    #[arg(long)]
    pub check: bool,
    /// Like --check, and also show the footer of each chunk that is not part of a pack
    #[arg(long)]
    pub chunk_info: bool,
    /// First move an inline or packed object into chunks of its own, permanently
    #[arg(long)]
    pub unpack: bool,
}

/// How thoroughly an object's presence is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum TrustLevel {
    // Doc comments here would switch the command to clap's long help layout.
    #[value(alias = "0")]
    Metadata,
    #[value(alias = "1")]
    Readable,
    #[value(alias = "2")]
    Complete,
}

/// `cairn object list`.
#[derive(Debug, Default, Args)]
pub struct ObjectListArgs {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    #[command(flatten)]
    pub list: ListArgs,
    /// List all versions and delete markers, newest first
    #[arg(long)]
    pub versions: bool,
    /// With --versions and --marker: start with the marker's versions that are older than this one
    #[arg(long = "version-marker", value_name = "VERSION", requires_all = ["versions", "marker"])]
    pub version_marker_id: Option<String>,
    /// The number that `version_marker_id` stands for.
    #[arg(skip)]
    pub version_marker: Option<u64>,
    /// List only the delete markers of deleted objects that still have versions
    #[arg(long)]
    pub deleted: bool,
    /// List those delete markers as well as existing objects
    #[arg(long, conflicts_with_all = ["deleted", "versions"])]
    pub with_deleted: bool,
    /// Include each object's properties
    #[arg(long)]
    pub properties: bool,
    /// Include each object's tags
    #[arg(long)]
    pub tags: bool,
}

/// `cairn object delete`.
#[derive(Debug, Default, Args)]
pub struct DeleteArgs {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    /// Object names
    #[arg(value_name = "OBJECT", required = true)]
    pub objects: Vec<OsString>,
    /// Permanently delete the version with this number or S3 version ID
    #[arg(long = "version", id = "object_version", value_name = "VERSION")]
    pub version_id: Option<String>,
    /// The number that `version_id` or a content ID stands for.
    #[arg(skip)]
    pub version: Option<u64>,
    /// Delete the version despite a governance-mode retention (admins only)
    #[arg(long)]
    pub bypass_governance: bool,
}

/// Several objects of a container.
#[derive(Debug, Args)]
pub struct ObjectBatchArgs {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    /// Object names
    #[arg(value_name = "OBJECT", required = true)]
    pub objects: Vec<OsString>,
    /// Version of a single object to use, as its number or S3 version ID [default: the current version]
    #[arg(long = "version", id = "object_version", value_name = "VERSION")]
    pub version_id: Option<String>,
    /// The number that `version_id` or a content ID stands for.
    #[arg(skip)]
    pub version: Option<u64>,
}

/// `cairn object link`.
#[derive(Debug, Args)]
#[command(after_help = "\
The link is an independent object: deleting or changing the source does not affect it. With --cid,
both buckets are given as IDs.

Examples:
  cairn object link s3://photos/2026/cat.jpg s3://best/cat.jpg
  cairn object link photos cat.jpg photos cat.jpg --to-account friends --replace -p from=ada")]
pub struct LinkArgs {
    /// Source bucket
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    /// Source object
    pub object: OsString,
    /// Destination bucket
    #[arg(value_name = "TO_BUCKET")]
    pub to_container: OsString,
    /// Destination object
    pub to_object: OsString,
    /// Destination account [default: the source account]
    #[arg(long, value_name = "ACCOUNT")]
    pub to_account: Option<OsString>,
    /// Version to use, as its number or S3 version ID [default: the current version]
    #[arg(long = "version", id = "object_version", value_name = "VERSION")]
    pub version_id: Option<String>,
    /// The number that `version_id` or a content ID stands for.
    #[arg(skip)]
    pub version: Option<u64>,
    /// Use the properties given with --property instead of the source's
    #[arg(long)]
    pub replace: bool,
    /// With --replace: property to set; may be repeated
    #[arg(long = "property", short = 'p', value_name = "KEY=VALUE", requires = "replace")]
    pub properties: Vec<OsString>,
    /// Content ID of the new object: 32 hexadecimal digits, unique in the destination bucket
    #[arg(long, value_name = "ID")]
    pub content_id: Option<String>,
    /// Fail if an object with this name already exists
    #[arg(long)]
    pub if_absent: bool,
    /// Create the destination bucket if it does not exist, as `cairn bucket create BUCKET` does
    #[arg(long)]
    pub create_bucket: bool,
    /// Fail if the bucket does not exist (the default)
    #[arg(long, hide = true, conflicts_with = "create_bucket")]
    pub no_autocreate: bool,
    /// Abort without creating the object if the operation takes longer than this
    #[arg(long, value_name = "TIME")]
    pub deadline: Option<TimeSpan>,
    #[command(flatten)]
    pub lock: VersionLockArgs,
}

/// One object, or a version of it.
#[derive(Debug, Args)]
pub struct ObjectArgs {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    /// Object name
    pub object: OsString,
    /// Version to use, as its number or S3 version ID [default: the current version]
    #[arg(long = "version", id = "object_version", value_name = "VERSION")]
    pub version_id: Option<String>,
    /// The number that `version_id` or a content ID stands for.
    #[arg(skip)]
    pub version: Option<u64>,
}
