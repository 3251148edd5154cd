//! `cairn apply`.

use super::common::session;
use crate::{
    apply::{self, Declarations, PlanOptions, Step},
    arguments::ApplyCommand,
    failure::usage,
    output::{Output, words},
};
use client::Client;
use model::ContainerName;

pub async fn run(command: ApplyCommand, output: Output) -> anyhow::Result<()> {
    let declarations = apply::read_file(&command.file, &|name| std::env::var_os(name))?;
    if declarations.is_empty() {
        output.note(&format!("note: {} declares nothing", command.file.display()));
    }
    let confirmed = command.confirm.iter().map(|name| declared_bucket(&declarations, name));
    let options =
        PlanOptions { confirmed: confirmed.collect::<Result<_, _>>()?, ..PlanOptions::default() };
    if command.connection.secret_file.is_none() {
        session::wait_for_credentials(&command.connection.access).await;
    }
    let client = session::open_for_users(&command.connection)?.client;
    let steps = apply::plan(&client, &declarations, &options).await?;
    warn_of_unwritable_policies(&client, &declarations, output).await?;
    let mut count = 0;
    let mut print = |step: &Step| {
        count += 1;
        output.show(step, ToString::to_string)
    };
    if command.plan {
        steps.iter().try_for_each(&mut print)?;
    } else {
        check_confirmed(&steps)?;
        check_confirmed(
            &apply::converge(&client, &declarations, &options, steps, &mut print).await?,
        )?;
    }
    if !output.json {
        output.show(&(), |()| match (count, command.plan) {
            (0, _) => "no changes".to_owned(),
            (_, true) => format!("{} planned", words::format_count(count, "change")),
            (_, false) => format!("{} made", words::format_count(count, "change")),
        })?;
    }
    Ok(())
}

/// A policy that needs more volumes is no error, because the disks may be added later.
async fn warn_of_unwritable_policies(
    client: &Client,
    declarations: &Declarations,
    output: Output,
) -> anyhow::Result<()> {
    let (map, goals) = client.map_and_goals().await?;
    for bucket in &declarations.buckets {
        if let Some(Some(name)) = &bucket.storage_policy
            && let Ok(policy) = map.policy(goals.resolve(name))
            && let Some(why) = diagnosis::unwritable_reason(policy, &map.pool_of(&policy.name))
        {
            output.note(&format!(
                "warning: {}: uploads to bucket {} will fail, because policy {why}",
                bucket.origin,
                bucket.path()
            ));
        }
    }
    Ok(())
}

/// The declared bucket that `BUCKET` or `ACCOUNT/BUCKET` refers to.
fn declared_bucket(declarations: &Declarations, name: &str) -> anyhow::Result<ContainerName> {
    let mut buckets = declarations.buckets.iter();
    let bucket = buckets.find(|bucket| bucket.name.as_str() == name || bucket.path() == name);
    let unknown = || usage!("--confirm {name}: the file declares no such bucket");
    Ok(bucket.ok_or_else(unknown)?.name.clone())
}

fn check_confirmed(steps: &[Step]) -> anyhow::Result<()> {
    let unconfirmed = steps.iter().filter(|step| step.needs_confirmation);
    let lines: Vec<_> = unconfirmed.map(|step| format!("{}: {step}", step.origin)).collect();
    if lines.is_empty() { Ok(()) } else { Err(usage!("{}", lines.join("\n"))) }
}
