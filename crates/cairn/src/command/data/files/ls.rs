//! `cairn ls`.

use super::{
    folder,
    location::{ObjectUrl, SCHEME},
};
use crate::{
    arguments::{ListArgs, LsArgs, ObjectListArgs},
    command::data::{
        container,
        object::{ObjectContext, list},
    },
};
use client::Error;

pub async fn run(context: &ObjectContext, args: &LsArgs) -> anyhow::Result<()> {
    let Some(url) = args.url.as_deref().filter(|url| *url != SCHEME) else {
        let ObjectContext { client, account, output } = context;
        return container::list(client, account, &ListArgs::default(), *output).await;
    };
    let url = ObjectUrl::parse(url)?;
    folder::explained(context, &url, list_objects(context, &url, args)).await
}

async fn list_objects(
    context: &ObjectContext,
    url: &ObjectUrl,
    args: &LsArgs,
) -> anyhow::Result<()> {
    for names in ranges(context, url, args.versions).await? {
        let args = ObjectListArgs {
            container: url.bucket.as_str().into(),
            list: ListArgs { delimiter: (!args.recursive).then(|| "/".into()), ..names },
            versions: args.versions,
            ..ObjectListArgs::default()
        };
        list::run(context, &args).await?;
    }
    Ok(())
}

/// What to list: the object and the folder that have the URL's name, or else the names that begin with it.
async fn ranges(
    context: &ObjectContext,
    url: &ObjectUrl,
    versions: bool,
) -> anyhow::Result<Vec<ListArgs>> {
    let with_prefix =
        |url: &ObjectUrl| ListArgs { prefix: Some(url.key.as_str().into()), ..ListArgs::default() };
    if url.key.is_empty() {
        return Ok(vec![with_prefix(url)]);
    }
    let first_name = |url| folder::first_name(folder::listing(context, url).versions(versions));
    let as_folder = url.to_folder();
    // A policy may allow only one of the two listings, so an error counts only if the other finds nothing.
    let first = first_name(url).await;
    let mut ranges = Vec::new();
    if !url.is_folder() {
        if matches!(&first, Ok(Some(name)) if name.as_str() == url.key) {
            let next_name = format!("{}\0", url.key);
            ranges.push(ListArgs { end_marker: Some(next_name.into()), ..with_prefix(url) });
        }
        match first_name(&as_folder).await {
            Ok(Some(_)) => ranges.push(with_prefix(&as_folder)),
            Ok(None) => {}
            Err(Error::Denied(_)) if !ranges.is_empty() => {}
            Err(error) => return Err(error.into()),
        }
    }
    if ranges.is_empty() {
        first?.ok_or_else(|| folder::nothing_matches(url))?;
        ranges.push(with_prefix(url));
    }
    Ok(ranges)
}
