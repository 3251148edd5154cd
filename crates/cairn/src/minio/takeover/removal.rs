//! The script with which an operator removes MinIO's files after a takeover.

use super::{Records, record::activity_paths};
use ::minio::SYSTEM_BUCKET;
use client::Credentials;
use model::text::shell_word;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

pub const SCRIPT: &str = "remove-minio-files.sh";

/// Only files that have the names of MinIO's go, because an operator may keep others on the drives.
const START: &str = r#"# Removes MinIO's files. After that, MinIO cannot return.
set -e

# The record has the time of the last of MinIO's writes that Cairn has compared.
check_idle() {
    [ -e "$2" ] && [ "$1" -nt "$2" ] || return 0
    echo "Nothing was removed, because MinIO has run since the takeover. Stop MinIO, and wait five minutes." >&2
    echo "Then follow the advice of cairn status." >&2
    exit 1
}

remove_bucket() {
    for bucket in "$@"; do
        [ -d "$bucket" ] || continue
        find "$bucket" -depth \( -type d -empty -o -name xl.meta -type f -o -name xl.meta.bkp -type f \
            -o -path '*/????????-????-????-????-????????????/part.[0-9]*' -type f \) -delete
        [ ! -d "$bucket" ] || echo "$bucket stays, because it has files that are not MinIO's" >&2
    done
}

"#;

/// MinIO's own directory goes first, so that no MinIO starts on a part of its data.
pub fn script<'a>(
    directories: &[PathBuf],
    buckets: impl Iterator<Item = &'a String>,
    incomplete: &BTreeSet<&String>,
) -> String {
    let on_each_drive = |name: &str| {
        let words = directories.iter().map(|it| shell_word(&it.join(name).to_string_lossy()));
        Vec::from_iter(words).join(" ")
    };
    let mut script = START.to_owned();
    let word = |path: &Path| shell_word(&path.to_string_lossy());
    for directory in directories {
        let record = word(&directory.join(Records::name()));
        for path in activity_paths(directory) {
            script += &format!("check_idle {} {record}\n", word(&path));
        }
    }
    if !incomplete.is_empty() {
        let names = Vec::from_iter(incomplete.iter().map(|name| name.as_str())).join(", ");
        let refusal = shell_word(&format!(
            "Nothing was removed, because Cairn lacks objects of these buckets: {names}. Save \
             what you need with MinIO, and then add --force."
        ));
        script += &format!("[ \"$1\" = --force ] || {{ echo {refusal} >&2; exit 1; }}\n");
    }
    script += &format!("rm -rf -- {}\n", on_each_drive(SYSTEM_BUCKET));
    for bucket in buckets {
        script += &format!("remove_bucket {}\n", on_each_drive(bucket));
    }
    let itself = on_each_drive(&format!("{}/{SCRIPT}", Credentials::MINIO_DATA));
    script + &format!("rm -f -- {itself}\n")
}
