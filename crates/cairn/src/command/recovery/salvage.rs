//! `cairn recovery put-back` and `cairn recovery claim`.

use super::next::{NextStep, with_connection};
use crate::{
    arguments::UserAccess,
    command::common::{confirm, input, session, unworkable},
    daemon::external_secret,
    failure::usage,
    output::Output,
};
use client::{Client, Credentials, admin::SealingKey};
use recovery::{
    put_back::{self, Options, Plan},
    salvage, steps,
};
use serde::Serialize;
use std::{
    ffi::OsString,
    path::{Path, PathBuf},
};

/// Where the packaged services keep the secret: that of `cairn server`, and that of separate daemons.
const SERVICE_DIRECTORIES: [&str; 2] = ["/var/lib/cairn", "/etc/cairn"];

/// The options of `cairn recovery put-back`.
#[derive(Clone, Copy)]
pub struct PutBackOptions {
    pub plan: bool,
    pub yes: bool,
    pub unknown_completion: bool,
}

#[derive(Serialize)]
struct WithNext<'a, T> {
    #[serde(flatten)]
    result: &'a T,
    next: Option<NextStep>,
}

pub async fn put_back(
    options: PutBackOptions,
    connection: &UserAccess,
    output: Output,
) -> anyhow::Result<()> {
    let PutBackOptions { unknown_completion, .. } = options;
    let (client, secret) = open(connection)?;
    let note = |line: &str| output.note(line);
    let mut plan = put_back::plan(&client, Options { unknown_completion }, &note).await?;
    if options.plan {
        return show_with_next(&client, &plan, plan.text(), connection, output).await;
    }
    let may_ask = !unknown_completion && confirm::will_ask(options.yes, output);
    if may_ask && plan.leaves_unknown_completion() {
        output.show(&plan, Plan::text)?;
        let question = "Put back those of unknown completion too?".to_owned();
        if confirm::ask(question, options.yes, output).await? == Some(true) {
            plan = put_back::plan(&client, Options { unknown_completion: true }, &note).await?;
        }
    }
    if !output.json && !plan.is_empty() {
        output.show(&plan, Plan::text)?;
        let answer = confirm::ask("Go ahead?".to_owned(), options.yes, output).await?;
        anyhow::ensure!(answer != Some(false), "cancelled: nothing was changed");
    }
    let report = put_back::apply(&client, secret, &plan, &note).await?;
    let text = report.text(&|command| with_connection(command.to_owned(), connection));
    show_with_next(&client, &report, text, connection, output).await?;
    report.failure().map_or(Ok(()), |failure| Err(anyhow::anyhow!(failure)))
}

pub async fn claim(
    container: &OsString,
    account: Option<&OsString>,
    connection: &UserAccess,
    output: Output,
) -> anyhow::Result<()> {
    let (client, secret) = open(connection)?;
    let container = input::text(container, "the bucket name")?.parse()?;
    let account = account.map(|account| input::account(account)).transpose()?;
    let note = |line: &str| output.note(line);
    let summary = salvage::claim(&client, secret, account.as_ref(), &container, &note).await?;
    unworkable::warn_of_name(&container, output);
    show_with_next(&client, &summary, summary.text(), connection, output).await?;
    summary.failure().map_or(Ok(()), |failure| Err(anyhow::anyhow!(failure)))
}

/// The result is printed even if the next step cannot be found out.
async fn show_with_next(
    client: &Client,
    result: &impl Serialize,
    mut text: String,
    connection: &UserAccess,
    output: Output,
) -> anyhow::Result<()> {
    let step = steps::next(client).await;
    let next = step.as_ref().ok().map(|step| NextStep::new(step.clone(), connection));
    text.extend(next.as_ref().map(NextStep::text));
    output.show(&WithNext { result, next }, |_| text)?;
    step?;
    Ok(())
}

/// Connects with the cluster secret, because no user may read chunks that belong to no object.
fn open(connection: &UserAccess) -> anyhow::Result<(Client, SealingKey)> {
    let file = connection.secret_file.clone().or_else(|| find_secret(connection)).ok_or_else(|| {
        usage!(
            "reading orphan chunks requires the cluster's secret: run this command on a server, as \
             root or as the daemon's user, or add --secret-file FILE"
        )
    })?;
    let secret = crate::secret::read(&file)?;
    Ok((session::open_with_secret(connection, &secret)?.client, secret.sealing_key()))
}

/// The secret beside the credentials, or else where a service keeps it.
fn find_secret(connection: &UserAccess) -> Option<PathBuf> {
    let credentials = connection.access.credentials.clone().or_else(Credentials::default_file);
    let beside = credentials.as_deref().and_then(Path::parent);
    let directories = beside.into_iter().chain(SERVICE_DIRECTORIES.iter().map(Path::new));
    let files = |directory: &Path| [Some(directory.join("secret")), external_secret(directory)];
    directories.flat_map(files).flatten().find(|file| crate::secret::exists(file))
}
