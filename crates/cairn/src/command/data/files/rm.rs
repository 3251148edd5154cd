//! `cairn rm`.

use super::{
    folder,
    location::ObjectUrl,
    report::{Change, FolderReport, Outcome, Verb},
};
use crate::{
    arguments::RmArgs,
    command::{
        common::{batch::BatchResults, confirm, input},
        data::object::{Exclusions, ObjectContext},
    },
    failure::{Exit, usage},
    output::{printable, words},
};
use client::Error;
use futures::TryStreamExt;
use model::{ErrorKind, ObjectEntry, ObjectName};

pub async fn run(context: &ObjectContext, args: &RmArgs) -> anyhow::Result<Exit> {
    let mut urls = input::parse_all(&args.urls, ObjectUrl::parse)?;
    let exclusions = Exclusions::new(&args.selection.exclude)?;
    let dry_run = args.selection.dry_run;
    if args.selection.recursive {
        urls = urls.iter().map(ObjectUrl::to_folder).collect();
    }
    let mut batch = BatchResults::new(context.output, urls.len());
    for url in &urls {
        let work = async {
            if !args.selection.recursive {
                return delete_object(context, url, dry_run).await;
            }
            if !dry_run && !args.yes {
                confirm_folder(context, url, &exclusions).await?;
            }
            let mut report = FolderReport::new(Verb::Delete, dry_run, context.output);
            let ending = delete_folder(context, url, &exclusions, &mut report).await;
            report.finish(ending)
        };
        batch.record(folder::explained(context, url, work).await)?;
    }
    Ok(batch.exit())
}

async fn delete_object(
    context: &ObjectContext,
    url: &ObjectUrl,
    dry_run: bool,
) -> anyhow::Result<()> {
    if url.is_folder() {
        return Err(usage!("{url} is a folder: add -r to delete everything in it"));
    }
    let ObjectContext { client, account, output } = context;
    let name = url.object()?;
    // A versioned bucket would give a deleted object another delete marker.
    match client.show_object(account, &url.bucket, &name).await {
        Ok(_) => {}
        // A key may delete what it may not read.
        Err(error) if error.kind() == ErrorKind::Denied => {}
        Err(error) => return Err(error.into()),
    }
    if !dry_run && !client.remove_object(account, &url.bucket, &name).await?.found {
        return Err(folder::nothing_matches(url));
    }
    Ok(Change::new(Verb::Delete, url, dry_run).show(*output)?)
}

async fn confirm_folder(
    context: &ObjectContext,
    url: &ObjectUrl,
    exclusions: &Exclusions,
) -> anyhow::Result<()> {
    let (mut objects, mut bytes) = (0, 0);
    let mut pages = folder::pages(folder::listing(context, url), url, exclusions);
    while let Some(mut page) = pages.try_next().await? {
        page.retain(|entry| !folder::may_serve_excluded(entry, exclusions));
        objects += page.len() as u64;
        bytes += page.iter().map(folder::size_of_entry).sum::<u64>();
    }
    if objects == 0 {
        return Err(folder::nothing_matches(url));
    }
    confirm::insist(warning(url, objects, bytes), false, context.output).await
}

/// The text before the question whether to delete objects of a folder.
pub fn warning(url: &ObjectUrl, objects: u64, bytes: u64) -> String {
    let (objects, bytes) = (words::format_count(objects, "object"), words::format_bytes(bytes));
    format!("This deletes {objects} ({bytes}) in {}.", printable(&url.to_string()))
}

async fn delete_folder(
    context: &ObjectContext,
    url: &ObjectUrl,
    exclusions: &Exclusions,
    report: &mut FolderReport,
) -> anyhow::Result<()> {
    let mut pages = folder::pages(folder::listing(context, url), url, exclusions);
    while let Some(mut page) = pages.try_next().await? {
        page.retain(|entry| !folder::may_serve_excluded(entry, exclusions));
        delete_page(context, url, &names_and_sizes(&page), report).await?;
    }
    if report.is_empty() { Err(folder::nothing_matches(url)) } else { Ok(()) }
}

fn names_and_sizes(page: &[ObjectEntry]) -> Vec<(ObjectName, u64)> {
    page.iter().map(|entry| (entry.name.clone(), folder::size_of_entry(entry))).collect()
}

/// Deletes objects of a folder, each given with its size, in one request.
pub async fn delete_page(
    context: &ObjectContext,
    url: &ObjectUrl,
    objects: &[(ObjectName, u64)],
    report: &mut FolderReport,
) -> anyhow::Result<()> {
    let outcome = |(_, result): (_, Result<_, Error>)| match result {
        Ok(_) => Ok(Outcome::Changed),
        // Somebody else has deleted the object since the listing.
        Err(Error::NoSuchObject(_)) => Ok(Outcome::Unchanged),
        Err(error) => Err(anyhow::Error::new(error)),
    };
    let outcomes: Vec<_> = if report.is_dry_run() {
        objects.iter().map(|_| Ok(Outcome::Changed)).collect()
    } else {
        let names = Vec::from_iter(objects.iter().map(|(name, _)| name.clone()));
        let results = context.client.delete_objects(&context.account, &url.bucket, names).await?;
        results.into_iter().map(outcome).collect()
    };
    for ((name, bytes), outcome) in objects.iter().zip(outcomes) {
        report.progress.begin(*bytes).advance(*bytes);
        let change = Change::new(Verb::Delete, &url.join(url.relative(name)), report.is_dry_run());
        report.record(change, *bytes, outcome)?;
    }
    Ok(())
}
