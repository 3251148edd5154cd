//! `cairn object truncate`.

use super::{ObjectContext, parse_names};
use crate::{
    arguments::ObjectArgs,
    output::{printable, words},
};
use client::requests::Truncated;
use model::Version;
use serde::Serialize;

/// The result of a truncation, for `--json`.
#[derive(Serialize)]
struct TruncateView<'a> {
    account: &'a str,
    container: &'a str,
    object: &'a str,
    #[serde(flatten)]
    truncated: Truncated,
}

pub async fn run(context: &ObjectContext, args: &ObjectArgs, size: u64) -> anyhow::Result<()> {
    let (container, object) = parse_names(args)?;
    context.require_own_data(&container, &object, args.version.map(Version)).await?;
    let mut truncate = context.client.truncate_object(&context.account, &container, &object, size);
    if let Some(version) = args.version {
        truncate = truncate.version(Version(version));
    }
    let truncated = truncate.await?;
    let view = TruncateView {
        account: context.account.as_str(),
        container: container.as_str(),
        object: object.as_str(),
        truncated,
    };
    Ok(context.output.show(&view, |view| {
        let Truncated { before, size, .. } = view.truncated;
        let (before, size) = (words::format_bytes(before), words::format_bytes(size));
        format!("truncated {} from {before} to {size}", printable(view.object))
    })?)
}
