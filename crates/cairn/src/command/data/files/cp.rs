//! `cairn cp`.

use super::{
    between::{Operation, StoreTransfer},
    clashes::{self, Clashes},
    folder, local,
    location::{Location, ObjectUrl, Operands},
    report::FolderReport,
    rm,
};
use crate::{
    arguments::CpArgs,
    command::{
        common::{batch::BatchResults, confirm},
        data::object::{Exclusions, ObjectContext, is_directory_marker},
    },
    failure::{Exit, usage},
};
use futures::{TryStreamExt, future};
use model::{ObjectEntry, ObjectName};

pub async fn run(context: &ObjectContext, args: &CpArgs) -> anyhow::Result<Exit> {
    let operands = Operands::parse(&args.paths)?;
    let transfer =
        StoreTransfer { context, operation: Operation::Copy, dry_run: args.selection.dry_run };
    if args.selection.recursive {
        let source = operands.only_source()?;
        return Box::pin(copy_folder(&transfer, source, &operands.target, args)).await;
    }
    let pairs = operands.pairs()?;
    let mut batch = BatchResults::new(context.output, pairs.len());
    for pair in pairs {
        let work = async {
            let (source, target) = pair?;
            if let Location::Url(to) = &target {
                clashes::refuse(context, to, None).await?;
            }
            match (source, &target) {
                (Location::Url(from), Location::Url(to)) => transfer.object(from, to).await,
                (Location::Local(file), Location::Url(to)) => {
                    local::upload(context, file, to, args).await
                }
                (Location::Url(from), Location::Local(file)) => {
                    local::create_folder(&operands.target, args)?;
                    local::download(context, from, file, args).await
                }
                (Location::Local(_), Location::Local(_)) => Err(no_url(source, &target)),
            }
        };
        batch.record(Box::pin(work).await)?;
    }
    Ok(batch.exit())
}

fn no_url(source: &Location, target: &Location) -> anyhow::Error {
    usage!("{source} and {target} are both local: write one of them as s3://BUCKET/KEY")
}

async fn copy_folder(
    transfer: &StoreTransfer<'_>,
    source: &Location,
    target: &Location,
    args: &CpArgs,
) -> anyhow::Result<Exit> {
    let context = transfer.context;
    if source.is_stream() || target.is_stream() {
        return Err(usage!("- stands for one file: leave out -r"));
    }
    if args.follow_links && matches!(source, Location::Url(_)) {
        return Err(usage!("--follow-links applies only to uploads: leave it out"));
    }
    let (from, to) = match (source, target) {
        (Location::Url(from), Location::Url(to)) => (from.to_folder(), to.to_folder()),
        (Location::Local(path), Location::Url(to)) => {
            clashes::refuse(context, &to.to_folder(), None).await?;
            local::upload(context, path, &to.to_folder(), args).await?;
            return Ok(Exit::Ok);
        }
        (Location::Url(from), Location::Local(path)) => {
            local::download(context, &from.to_folder(), path, args).await?;
            return Ok(Exit::Ok);
        }
        (Location::Local(_), Location::Local(_)) => return Err(no_url(source, target)),
    };
    if args.delete && to.contains(&from) {
        return Err(usage!("--delete would delete the source {from}, which is within {to}"));
    }
    let exclusions = Exclusions::new(&args.selection.exclude)?;
    let is_surplus = |name: &ObjectName| args.delete && !exclusions.excludes(to.relative(name));
    let clashes = Clashes::find(context, (&from, &to), &exclusions, &is_surplus).await?;
    let deletion = async |report: &mut FolderReport| match args.delete {
        true => delete_surplus(context, (&from, &to), &exclusions, args.yes, report).await,
        false => Ok(()),
    };
    let ending = transfer.folder((&from, &to), &exclusions, args.jobs.count, deletion).await;
    clashes.report(ending, context.output)
}

/// The names and sizes of the objects in `to` whose names `from` lacks.
async fn surplus(
    context: &ObjectContext,
    (from, to): (&ObjectUrl, &ObjectUrl),
    exclusions: &Exclusions,
) -> anyhow::Result<Vec<(ObjectName, u64)>> {
    // The backup of a disk that was not mounted has only folders.
    let is_file = |entry: ObjectEntry| {
        future::ready(
            !is_directory_marker(&entry) && !exclusions.excludes(from.relative(&entry.name)),
        )
    };
    let has_file = folder::listing(context, from).entries().try_any(is_file).await?;
    anyhow::ensure!(has_file, "nothing was deleted: {from} has no file to copy");
    let mut sources = folder::listing(context, from).entries();
    let mut source = sources.try_next().await?;
    let mut surplus = Vec::new();
    let mut targets = folder::listing(context, to).entries();
    while let Some(target) = targets.try_next().await? {
        let name = to.relative(&target.name);
        while source.as_ref().is_some_and(|entry| from.relative(&entry.name) < name) {
            source = sources.try_next().await?;
        }
        let has_source = source.as_ref().is_some_and(|entry| from.relative(&entry.name) == name);
        if !has_source && !name.is_empty() && !exclusions.excludes(name) {
            surplus.push((target.name.clone(), folder::size_of_entry(&target)));
        }
    }
    Ok(surplus)
}

async fn delete_surplus(
    context: &ObjectContext,
    (from, to): (&ObjectUrl, &ObjectUrl),
    exclusions: &Exclusions,
    yes: bool,
    report: &mut FolderReport,
) -> anyhow::Result<()> {
    if report.has_failures() {
        report.withhold_deletion("not all objects were copied");
        return Ok(());
    }
    let surplus = surplus(context, (from, to), exclusions).await?;
    if !report.is_dry_run() && !surplus.is_empty() {
        let bytes = surplus.iter().map(|(_, bytes)| bytes).sum();
        let warning = rm::warning(to, surplus.len() as u64, bytes);
        // The bar would overwrite the question.
        report.progress.finish();
        confirm::insist(warning, yes, context.output).await?;
    }
    for page in surplus.chunks(folder::PAGE_SIZE) {
        rm::delete_page(context, to, page, report).await?;
    }
    Ok(())
}
