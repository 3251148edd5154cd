//! `cairn bucket du`.

use crate::{
    command::common::input,
    output::{Output, Render, Table, words},
};
use client::{Client, requests::FolderSizes};
use model::{AccountName, Sizes};
use std::ffi::OsStr;

pub async fn run(
    client: &Client,
    account: &AccountName,
    container: &OsStr,
    prefix: &OsStr,
    output: Output,
) -> anyhow::Result<()> {
    let name = input::container(container)?;
    let prefix = input::text(prefix, "the prefix")?;
    let sizes = client.folder_sizes(account, &name, prefix, None).await?;
    Ok(output.show(&sizes, text)?)
}

fn text(all: &FolderSizes) -> String {
    let cells = |sizes: Sizes, name: &str| {
        let old = if all.has_versions {
            words::format_bytes(sizes.old_bytes)
        } else {
            "unknown".to_owned()
        };
        [
            sizes.current_objects.to_string(),
            words::format_bytes(sizes.current_bytes),
            old,
            name.to_owned(),
        ]
    };
    let mut table = Table::new(&[">OBJECTS", ">CURRENT", ">OLD VERSIONS", "FOLDER"]);
    for folder in &all.folders {
        table.row(cells(folder.sizes, &folder.prefix));
    }
    if all.files != Sizes::default() {
        table.row(cells(all.files, "(in no folder)"));
    }
    table.row(cells(all.total, "(all)"));
    let mut text = table.render();
    let omitted = all.folder_count.saturating_sub(all.folders.len() as u64);
    if omitted > 0 {
        let folders = words::format_count(omitted, "smaller folder");
        text += &format!("The last row includes {folders}; give a prefix to see more.\n");
    }
    if all.delete_markers > 0 {
        let markers = words::format_count(all.delete_markers, "delete marker");
        text += &format!("Besides the versions: {markers}.\n");
    }
    if !all.has_versions {
        text += "Counting old versions needs the right s3:ListBucketVersions.\n";
    }
    text
}
