//! Translates a copy from or to a local path into `cairn object put` or `cairn object get`.

use super::{
    folder,
    location::{Location, ObjectUrl},
};
use crate::{
    arguments::{CpArgs, GetArgs, PutArgs, TreeArgs, VersionLockArgs},
    command::data::object::{ObjectContext, get, put, tree},
};
use anyhow::Context;
use std::{ffi::OsString, path::Path};

pub async fn upload(
    context: &ObjectContext,
    path: &Path,
    url: &ObjectUrl,
    args: &CpArgs,
) -> anyhow::Result<()> {
    let mut put_args = PutArgs {
        container: url.bucket.as_str().into(),
        object: object_or_directory(url, path, args),
        tree: tree_args(url, args),
        file: None,
        append: false,
        content_id: None,
        follow_links: args.follow_links,
        policy: None,
        etag: None,
        mime_type: None,
        delete_at: None,
        properties: Vec::new(),
        if_absent: false,
        md5: false,
        no_md5: false,
        encrypt: false,
        kms_key: None,
        create_bucket: false,
        no_autocreate: false,
        deadline: None,
        perfdata: false,
        lock: VersionLockArgs { retention_mode: None, retain_until: None, legal_hold: false },
    };
    if args.selection.recursive {
        return folder::explained(context, url, Box::pin(tree::up(context, put_args))).await;
    }
    put_args.file = Some(path.to_owned());
    folder::explained(context, url, Box::pin(put::run(context, put_args))).await
}

pub async fn download(
    context: &ObjectContext,
    url: &ObjectUrl,
    path: &Path,
    args: &CpArgs,
) -> anyhow::Result<()> {
    let mut get_args = GetArgs {
        container: url.bucket.as_str().into(),
        object: object_or_directory(url, path, args),
        tree: tree_args(url, args),
        file: None,
        version_id: None,
        version: None,
        ranges: Vec::new(),
        manifest: false,
        perfdata: false,
    };
    if args.selection.recursive {
        return folder::explained(context, url, Box::pin(tree::down(context, get_args))).await;
    }
    get_args.file = Some(path.to_owned());
    folder::explained(context, url, Box::pin(get::run(context, get_args))).await
}

/// Creates a local target that is written as a folder, with a slash at its end.
pub fn create_folder(target: &Location, args: &CpArgs) -> anyhow::Result<()> {
    match target {
        Location::Local(path) if target.is_folder() && !args.selection.dry_run => {
            std::fs::create_dir_all(path).with_context(|| format!("cannot create {target}"))
        }
        _ => Ok(()),
    }
}

/// With `-r`, the directory takes the place of the object.
fn object_or_directory(url: &ObjectUrl, path: &Path, args: &CpArgs) -> OsString {
    if args.selection.recursive { path.into() } else { url.key.as_str().into() }
}

fn tree_args(url: &ObjectUrl, args: &CpArgs) -> TreeArgs {
    let recursive = args.selection.recursive;
    TreeArgs {
        recursive,
        prefix: recursive.then(|| url.key.as_str().into()),
        jobs: args.jobs.count,
        checksum: args.checksum,
        exclude: args.selection.exclude.clone(),
        delete: args.delete,
        yes: args.yes,
        dry_run: args.selection.dry_run,
    }
}
