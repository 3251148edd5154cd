//! `cairn find`.

use super::{filter::ObjectFilter, folder, location::ObjectUrl};
use crate::{
    arguments::FindArgs,
    command::{
        common::session,
        data::object::{Exclusions, ObjectContext, view},
    },
};
use futures::TryStreamExt;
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
    let filter = ObjectFilter::new(args, now, context.output)?;
    let exclusions = Exclusions::new(&args.exclude)?;
    let listing = folder::listing(context, url).tags(filter.needs_tags());
    let mut pages = folder::pages(listing, url, &exclusions);
    // An empty bucket exists, but a folder only through its objects.
    let mut exists = url.key.is_empty();
    while let Some(page) = pages.try_next().await? {
        exists = true;
        let matches = page.iter().filter(|entry| filter.matches(entry));
        let views = Vec::from_iter(matches.map(|entry| MatchView {
            url: url.join(url.relative(&entry.name)).to_string(),
            entry: view::entry_json(entry),
        }));
        match context.output.stream(&views, |view| view.url.clone()).await {
            // The reader, such as `head`, has seen enough.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(()),
            printed => printed?,
        }
    }
    if exists { Ok(()) } else { Err(folder::nothing_matches(url)) }
}
