//! `cairn find`.

use super::{folder, location::ObjectUrl};
use crate::{
    arguments::FindArgs,
    command::{
        common::{session, timestamp},
        data::object::{Exclusions, ObjectContext, view},
    },
    failure::usage,
    output::{Output, printable},
};
use futures::TryStreamExt;
use model::{ObjectFilter, TagCondition};
use serde::Serialize;
use std::io::ErrorKind;

/// A match, for `--json`: its URL, and its entry as `cairn ls` prints it.
#[derive(Serialize)]
struct MatchView {
    url: String,
    #[serde(flatten)]
    entry: serde_json::Value,
}

pub async fn run(context: &ObjectContext, args: &FindArgs) -> anyhow::Result<()> {
    let url = ObjectUrl::parse(&args.url)?.to_folder();
    folder::explained(context, &url, search(context, &url, args)).await
}

async fn search(context: &ObjectContext, url: &ObjectUrl, args: &FindArgs) -> anyhow::Result<()> {
    let now = session::now(&context.client).await? * 1_000_000;
    let filter = filter(args, now, context.output)?;
    let exclusions = Exclusions::new(&args.exclude)?;
    let listing = folder::listing(context, url).filter(filter);
    let mut pages = folder::pages(listing, url, &exclusions);
    // An empty bucket exists, but a folder only through its objects.
    let mut exists = url.key.is_empty();
    while let Some(page) = pages.try_next().await? {
        exists = true;
        let views = Vec::from_iter(page.iter().map(|entry| MatchView {
            url: url.join(url.relative(&entry.name)).to_string(),
            entry: view::entry_json(entry),
        }));
        match context.output.stream(&views, |view| view.url.clone()).await {
            // The reader, such as `head`, has seen enough.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(()),
            printed => printed?,
        }
    }
    if exists || folder::first_name(folder::listing(context, url)).await?.is_some() {
        return Ok(());
    }
    Err(folder::nothing_matches(url))
}

/// The filter for the options. `now` is in microseconds since 1970.
fn filter(args: &FindArgs, now: u64, output: Output) -> anyhow::Result<ObjectFilter> {
    if let Some(pattern) = args.name.iter().find(|pattern| pattern.contains('/')) {
        return Err(usage!(
            "--name '{}' has a slash, but only the last part of a name is compared: put the folder \
             into the URL",
            printable(pattern)
        ));
    }
    let time = |text: &Option<String>| {
        text.as_deref().map(|text| timestamp::parse_past(text, now, output)).transpose()
    };
    let tag = |text: &String| match text.split_once('=') {
        Some((key, value)) => TagCondition { key: key.to_owned(), value: Some(value.to_owned()) },
        None => TagCondition { key: text.clone(), value: None },
    };
    Ok(ObjectFilter {
        names: args.name.clone(),
        path: None,
        ignore_case: args.ignore_case,
        larger_than: args.larger.map(|size| size.0),
        smaller_than: args.smaller.map(|size| size.0),
        modified_after: time(&args.newer_than)?,
        modified_before: time(&args.older_than)?,
        tags: args.tag.iter().map(tag).collect(),
    })
}
