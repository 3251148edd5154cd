//! Refuses `cairn object put BUCKET *.jpg` and `get BUCKET *.jpg`. With two matches, the words would pass for OBJECT and
//! FILE, and one file's data would get the other's name.

use crate::{
    arguments::{Command, ObjectAction},
    failure::usage,
    output::printable,
};
use std::{
    ffi::OsStr,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::Path,
};

/// Call this only for a line without a URL. An object that is named in a URL comes from no pattern.
pub fn refuse_two_files(command: &Command) -> anyhow::Result<()> {
    let Command::Object(command) = command else { return Ok(()) };
    let (verb, bucket, object, file) = match &command.action {
        ObjectAction::Put(args) => ("put", &args.container, &args.object, &args.file),
        ObjectAction::Get(args) => ("get", &args.container, &args.object, &args.file),
        _ => return Ok(()),
    };
    let Some(file) = file.as_deref().filter(|file| may_be_matches(Path::new(object), file)) else {
        return Ok(());
    };
    // Scripts download beside their original, as in `get BUCKET dump copy`, more often than people type `get BUCKET *`.
    let has_same_extension =
        file.extension().is_some() && file.extension() == Path::new(object).extension();
    if verb == "get" && !has_same_extension {
        return Ok(());
    }
    let text = |word: &OsStr| printable(&word.to_string_lossy());
    let (bucket, object, file) = (text(bucket), text(object), text(file.as_os_str()));
    Err(usage!(
        "{object} and {file} are both local files, as from a pattern, but {verb} takes one \
         object's name and one file. For several files, use `cairn cp`. If {object} is meant as \
         the object of {file}, write s3://{bucket}/{object} {file}"
    ))
}

/// Whether two paths are different files that one pattern could match. Its matches have the same number of slashes.
fn may_be_matches(first: &Path, second: &Path) -> bool {
    let shape = |path: &Path| {
        let slashes = path.as_os_str().as_bytes().iter().filter(|byte| **byte == b'/').count();
        (path.is_absolute(), path.starts_with("."), slashes)
    };
    let file_id = |path: &Path| {
        let metadata = path.metadata().ok().filter(|it| it.is_file())?;
        Some((metadata.dev(), metadata.ino()))
    };
    let (Some(first_id), Some(second_id)) = (file_id(first), file_id(second)) else { return false };
    first_id != second_id && shape(first) == shape(second) && second != Path::new("-")
}
