//! `cairn object change-policy`.

use super::{ObjectContext, parse_names};
use crate::{
    arguments::ObjectArgs, command::common::unworkable, config::TimeSpan, output::printable,
};
use client::requests::PolicyChange;
use model::{PolicyName, Version};

pub async fn run(
    context: &ObjectContext,
    args: &ObjectArgs,
    policy: PolicyName,
    wait: Option<TimeSpan>,
) -> anyhow::Result<()> {
    let ((container, object), version) = (parse_names(args)?, args.version.map(Version));
    context.require_own_data(&container, &object, version).await?;
    let effect = "the version cannot be re-encoded yet";
    unworkable::warn_of_policy(&context.client, Some(&policy), effect, context.output).await;
    let mut call = context.client.change_policy(&context.account, &container, &object, policy);
    if let Some(version) = version {
        call = call.version(version);
    }
    let PolicyChange { version, policy, done, stuck, .. } =
        call.wait(wait.map(|span| span.0).unwrap_or_default()).await?;
    let subject = format!("version {version} of {}", printable(object.as_str()));
    let text = match stuck {
        _ if done => format!("{subject} has policy {policy}"),
        Some(reason) => format!("{subject} is queued for policy {policy}, but must wait: {reason}"),
        None if wait.is_some() => format!("timed out; {subject} stays queued for policy {policy}"),
        None => format!("{subject} is queued for policy {policy}"),
    };
    anyhow::ensure!(done || wait.is_none(), "{text}");
    context.report_change(args, text).await
}
