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
    let list = ListArgs {
        prefix: Some(prefix(context, url, args.versions).await?.into()),
        delimiter: (!args.recursive).then(|| "/".into()),
        ..ListArgs::default()
    };
    let args = ObjectListArgs {
        container: url.bucket.as_str().into(),
        list,
        versions: args.versions,
        ..ObjectListArgs::default()
    };
    list::run(context, &args).await
}

/// The folder of the URL's name. If there is none, or an object has that name too, the key itself is the prefix.
async fn prefix(
    context: &ObjectContext,
    url: &ObjectUrl,
    versions: bool,
) -> anyhow::Result<String> {
    if url.key.is_empty() {
        return Ok(String::new());
    }
    let first_name = |url| folder::first_name(folder::listing(context, url).versions(versions));
    let as_folder = url.to_folder();
    // A policy may allow only the listing of the folder, so this error counts only if there is no folder.
    let first = first_name(url).await;
    let is_object = matches!(&first, Ok(Some(name)) if name.as_str() == url.key);
    if !is_object && !url.is_folder() && first_name(&as_folder).await?.is_some() {
        return Ok(as_folder.key.clone());
    }
    match first? {
        Some(_) => Ok(url.key.clone()),
        None => Err(folder::nothing_matches(url)),
    }
}
