//! `cairn mv`.

use super::{
    between::{Operation, StoreTransfer},
    clashes::{self, Clashes},
    location::{Location, ObjectUrl, Operands},
};
use crate::{
    arguments::MvArgs,
    command::{
        common::batch::BatchResults,
        data::object::{Exclusions, ObjectContext},
    },
    failure::{Exit, usage},
};
use client::requests::References;
use model::{ContainerName, ObjectName};
use std::collections::BTreeMap;

pub async fn run(context: &ObjectContext, args: &MvArgs) -> anyhow::Result<Exit> {
    let operands = Operands::parse(&args.paths)?;
    let target = url_of(&operands.target)?;
    for source in &operands.sources {
        url_of(source)?;
    }
    let operation = Operation::Move { overwrite: args.overwrite };
    let transfer = StoreTransfer { context, operation, dry_run: args.selection.dry_run };
    if args.selection.recursive {
        let (from, to) = (url_of(operands.only_source()?)?.to_folder(), target.to_folder());
        let exclusions = Exclusions::new(&args.selection.exclude)?;
        let is_moved = |name: &ObjectName| {
            let is_source = from.bucket == to.bucket && name.as_str().starts_with(&from.key);
            is_source && !exclusions.excludes(from.relative(name))
        };
        let clashes = Clashes::find(context, (&from, &to), &exclusions, &is_moved).await?;
        let ending =
            transfer.folder((&from, &to), &exclusions, args.jobs.count, async |_| Ok(())).await;
        return clashes.report(ending, context.output);
    }
    let pairs = operands.pairs()?;
    let mut references = references_to(context, &operands.sources)?;
    let mut batch = BatchResults::new(context.output, pairs.len());
    for pair in pairs {
        let work = async {
            let (source, target) = pair?;
            let (from, to) = (url_of(source)?, url_of(&target)?);
            clashes::refuse(context, to, Some(from)).await?;
            if let Some(references) = references.get_mut(&from.bucket) {
                references.search().await?;
                references.check_move(&from.object()?)?;
            }
            transfer.object(from, to).await
        };
        batch.record(work.await)?;
    }
    Ok(batch.exit())
}

/// Prepares one search in each bucket for all sources, because a manifest may move before its segments.
fn references_to(
    context: &ObjectContext,
    sources: &[Location],
) -> anyhow::Result<BTreeMap<ContainerName, References>> {
    let mut all = BTreeMap::new();
    for source in sources {
        let url = url_of(source)?;
        // The move reports an invalid name.
        let Ok(name) = url.object() else { continue };
        let bucket = context.client.container(&context.account, &url.bucket);
        all.entry(url.bucket.clone()).or_insert_with(|| References::new(&bucket)).add_name(&name);
    }
    Ok(all)
}

/// A local file cannot be deleted on the condition that it is unchanged, so only objects are moved.
fn url_of(location: &Location) -> anyhow::Result<&ObjectUrl> {
    match location {
        Location::Url(url) => Ok(url),
        Location::Local(_) => Err(usage!(
            "{location} is a local path, and mv moves only within the store: copy with `cairn cp \
             SOURCE TARGET`, and then delete the source with rm or `cairn rm URL`"
        )),
    }
}
