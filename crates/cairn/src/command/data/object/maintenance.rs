//! Maintenance of existing objects: discarding their data, touching and purging.

use super::ObjectContext;
use crate::{
    arguments::ObjectBatchArgs,
    command::common::{batch::BatchResults, confirm, input},
    failure::Exit,
    output::{printable, words},
};
use model::{ContainerName, ObjectName, Version};
use serde::Serialize;
use std::ffi::OsStr;

/// The operation applied to an object, for `--json`.
#[derive(Serialize)]
struct ObjectActionView<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    /// `drained` (the data was discarded) or `touched`.
    done: &'static str,
}

/// The removed versions, for `--json`.
#[derive(Serialize)]
struct PurgedObjectView<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    #[serde(flatten)]
    removed: client::requests::Removed,
}

pub async fn discard_data(
    context: &ObjectContext,
    args: &ObjectBatchArgs,
    yes: bool,
) -> anyhow::Result<Exit> {
    let warning = discard_warning(context, args)?;
    confirm::require(warning, yes, context.output).await?;
    for_each_object(context, args, "drained", async |container, object| {
        let mut drain = context.client.drain_object(&context.account, container, object);
        if let Some(version) = args.version {
            drain = drain.version(Version(version));
        }
        drain.await
    })
    .await
}

pub async fn touch(context: &ObjectContext, args: &ObjectBatchArgs) -> anyhow::Result<Exit> {
    for_each_object(context, args, "touched", async |container, object| {
        let mut touch = context.client.touch_object(&context.account, container, object);
        if let Some(version) = args.version {
            touch = touch.version(Version(version));
        }
        touch.await
    })
    .await
}

fn discard_warning(context: &ObjectContext, args: &ObjectBatchArgs) -> anyhow::Result<String> {
    let (container, names) = checked_names(args)?;
    let version = match args.version {
        Some(version) => format!("version {version}"),
        None => "the current version".to_owned(),
    };
    let names: Vec<_> = names.iter().map(|name| printable(name.as_str())).collect();
    Ok(format!(
        "This permanently deletes the data of {version} of each object below, in {}:\n  {}",
        confirm::bucket_label(&context.account, &container),
        names.join("\n  ")
    ))
}

fn checked_names(args: &ObjectBatchArgs) -> anyhow::Result<(ContainerName, Vec<ObjectName>)> {
    let container = input::container(&args.container)?;
    let names = input::parse_all(&args.objects, input::object)?;
    Ok((container, names))
}

async fn for_each_object(
    context: &ObjectContext,
    args: &ObjectBatchArgs,
    done: &'static str,
    operation: impl AsyncFn(&ContainerName, &ObjectName) -> Result<(), client::Error>,
) -> anyhow::Result<Exit> {
    let (container, names) = checked_names(args)?;
    let mut batch = BatchResults::new(context.output, names.len());
    for object in names {
        let (account, object_name) = (context.account.as_str(), object.as_str());
        batch.record(match operation(&container, &object).await {
            Err(error) => Err(context.name_missing_container(error.into(), &args.container).await),
            Ok(()) => {
                let container = container.as_str();
                let view = ObjectActionView { account, container, object: object_name, done };
                let text =
                    |view: &ObjectActionView| format!("{} {}", view.done, printable(view.object));
                context.output.show(&view, text).map_err(Into::into)
            }
        })?;
    }
    Ok(batch.exit())
}

pub async fn purge(
    context: &ObjectContext,
    container: &OsStr,
    object: &OsStr,
    keep: Option<u32>,
) -> anyhow::Result<()> {
    let (container, object) = (input::container(container)?, input::object(object)?);
    let mut purge = context.client.purge_container(&context.account, &container).object(&object);
    if let Some(keep) = keep {
        purge = purge.keep(keep);
    }
    let view = PurgedObjectView {
        account: context.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        removed: purge.await?,
    };
    Ok(context.output.show(&view, |view| {
        let versions = words::format_count(view.removed.versions, "version");
        format!("removed {versions} of {}", printable(view.object))
    })?)
}
