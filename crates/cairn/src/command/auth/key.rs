//! `cairn key`.

use super::user;
use crate::{
    arguments::{ConnectionArgs, KeyAction, KeyChange, KeyCommand, NewKey},
    command::common::{input, local_changes::LocalChanges, missing, session, timestamp},
    credentials,
    failure::usage,
    output::{Output, Render, printable, time},
};
use client::{AccessKeyId, AccountName, ContainerName, Credentials, UserName};
use operate::tasks::{
    Task, TaskContext,
    keys::{CreateKey, DeleteKey, KeyView, ListKeys, UpdateKey},
};
use serde_json::json;
use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

/// Maximum bytes read from a file, which may be an export of many policies.
const MAX_FILE_BYTES: u64 = 16 << 20;

pub async fn run(command: KeyCommand, output: Output) -> anyhow::Result<()> {
    if command.connection.secret_file.is_none() {
        session::wait_for_credentials(&command.connection.access).await;
    }
    let cx = TaskContext::log_in(session::open_for_users(&command.connection)?.client).await?;
    let is_change = !matches!(command.action, KeyAction::List { .. });
    let before =
        if is_change { LocalChanges::read(&cx.client).await } else { LocalChanges::default() };
    match command.action {
        KeyAction::Create(args) => {
            Box::pin(create(&cx, args, &command.connection.access, output)).await?;
        }
        KeyAction::List { user } => {
            let keys = ListKeys { user }.run(&cx).await?.keys;
            output.list(&keys, |keys| KeyView::table(keys).render())?;
        }
        KeyAction::Set(args) => change(&cx, args, output).await?,
        KeyAction::Delete { access_key } => {
            DeleteKey { access_key: access_key.clone() }.run(&cx).await?;
            report("deleted", &access_key, output)?;
        }
    }
    before.warn(&cx.client, output).await;
    Ok(())
}

async fn change(cx: &TaskContext, args: KeyChange, output: Output) -> anyhow::Result<()> {
    let KeyChange { access_key, disable, enable, policy, no_policy, expires, no_expiry } = args;
    let task = UpdateKey {
        access_key,
        enabled: (enable || disable).then_some(enable),
        policy: read_policy(policy).await?,
        no_policy,
        expires: parse_expiry(cx, expires.as_deref(), output)?,
        no_expires: no_expiry,
    };
    Ok(report("changed", &task.run(cx).await?.access_key, output)?)
}

fn parse_expiry(
    cx: &TaskContext,
    text: Option<&str>,
    output: Output,
) -> anyhow::Result<Option<u64>> {
    text.map(|text| timestamp::parse_future(text, cx.env.now_seconds(), output)).transpose()
}

async fn create(
    cx: &TaskContext,
    args: NewKey,
    access: &ConnectionArgs,
    output: Output,
) -> anyhow::Result<()> {
    let task = creation(cx, &args, access, output).await?;
    if let Some(file) = &args.save {
        let caller = cx.caller.as_ref().filter(|(_, role)| role.is_of_account());
        check_owner(file, task.user.as_ref().or(caller.map(|(name, _)| name)))?;
    }
    let buckets = task.buckets.clone().unwrap_or_default();
    let account = task.account.clone().or_else(|| task.user.as_ref()?.account().cloned());
    let mut view = match task.run(cx).await {
        Err(error) => return Err(name_missing_bucket(cx, error, account, &buckets).await),
        Ok(view) => view,
    };
    let (id, secret) = (view.access_key.clone(), view.secret_key.clone().unwrap_or_default());
    if let Some(file) = &args.out {
        let text = format!("key_id = {}\nkey = {}\n", json!(id), json!(secret));
        if let Err(error) = transport::write_private(file, &text) {
            // Nobody knows a generated key's secret. An imported key may have existed before.
            if args.access_key.is_none() {
                DeleteKey { access_key: id }.run(cx).await?;
            }
            return Err(error.into());
        }
    }
    if let Some(file) = &args.save {
        credentials::save_s3_key(&cx.client, &id, &secret.parse()?, file).await?;
    }
    let secret = match args.save.or(args.out) {
        Some(file) => {
            view.secret_key = None;
            format!("in {}", file.display())
        }
        None => format!("{secret}\nThe secret key is shown only once."),
    };
    let user = printable(&view.user.to_string());
    let until = view.expires.map(|at| format!(", until {}", time::rfc3339_from_seconds(at)));
    let until = until.unwrap_or_default();
    let limits = limits_text(buckets, args.read_only);
    Ok(output.show(&view, |_| {
        format!(
            "created an access key for {user}{until}\naccess key  {id}\nsecret key  {secret}{limits}"
        )
    })?)
}

/// The task for the arguments, with the files that they name.
async fn creation(
    cx: &TaskContext,
    args: &NewKey,
    access: &ConnectionArgs,
    output: Output,
) -> anyhow::Result<CreateKey> {
    let selector = &args.selector;
    if let Some(url) = selector.name.as_ref().and_then(|name| name.to_str())
        && url.starts_with("s3://")
    {
        let url = printable(url);
        return Err(usage!("{url} is a bucket, not a user: write --bucket {url}"));
    }
    let mut task = CreateKey {
        read_only: args.read_only,
        admin: args.admin,
        policy: read_policy(args.policy.clone()).await?,
        expires: parse_expiry(cx, args.expires.as_deref(), output)?,
        access_key: args.access_key.clone(),
        ..CreateKey::default()
    };
    if !args.buckets.is_empty() {
        task.buckets = Some(input::parse_all(&args.buckets, input::container)?);
    }
    if args.buckets.is_empty() || selector.name.is_some() || selector.user.is_some() {
        task.user = Some(user::parse_user_name(selector)?);
    } else {
        let named = selector.account.as_deref().map(input::account);
        task.account = Some(named.unwrap_or_else(|| session::usual_account(access))?);
    }
    if let Some(secret) = &args.secret_key {
        task.secret_key = Some(input::text(secret, "the secret key")?.to_owned());
    } else if let Some(file) = args.secret_key_file.clone() {
        let read = move || user::key::read_file(&file, "secret key", output);
        task.secret_key = Some(tokio::task::spawn_blocking(read).await??);
    }
    Ok(task)
}

/// Adds the advice for a bucket that does not exist.
async fn name_missing_bucket(
    cx: &TaskContext,
    error: anyhow::Error,
    account: Option<AccountName>,
    buckets: &[ContainerName],
) -> anyhow::Error {
    let is_missing = operate::failure::kind(&error) == model::ErrorKind::NotFound;
    let Some(account) = account.filter(|_| is_missing) else { return error };
    for bucket in buckets {
        if cx.client.show_container(&account, bucket).await.is_err() {
            let advice = missing::advice(&cx.client, &account, bucket).await;
            let message = format!("no such bucket: {bucket} in account {account}{advice}");
            return model::Error::not_found(model::Subject::Container, message).into();
        }
    }
    error
}

/// What a key for some buckets may do, as a further line.
fn limits_text(mut buckets: Vec<ContainerName>, is_read_only: bool) -> String {
    if buckets.is_empty() {
        return String::new();
    }
    buckets.sort();
    buckets.dedup();
    let verbs = if is_read_only { "list and read" } else { "list, read, write and delete" };
    let names = Vec::from_iter(buckets.iter().map(ContainerName::as_str));
    format!("\nThe key can only {verbs} objects in {}.", names.join(", "))
}

/// `user` is `None` if Cairn will choose a user for the key.
fn check_owner(file: &Path, user: Option<&UserName>) -> anyhow::Result<()> {
    let owner = Credentials::read(file)?.user().clone();
    if user == Some(&owner) {
        return Ok(());
    }
    let user = user.map_or("the bucket's user".to_owned(), UserName::to_string);
    Err(usage!("{} has the credentials of {owner}, not of {user}", file.display()))
}

/// Reads a file with policies, or standard input for `-`.
pub async fn read_policy_file(file: PathBuf) -> anyhow::Result<String> {
    let name = file.display().to_string();
    let read = tokio::task::spawn_blocking(move || {
        let mut bytes = Vec::new();
        match file == Path::new("-") {
            true => io::stdin().take(MAX_FILE_BYTES).read_to_end(&mut bytes)?,
            false => File::open(file)?.take(MAX_FILE_BYTES).read_to_end(&mut bytes)?,
        };
        model::text::decode(&bytes)
    });
    read.await?.map_err(|error| usage!("cannot read the policy {name}: {error}"))
}

async fn read_policy(file: Option<PathBuf>) -> anyhow::Result<Option<String>> {
    let Some(file) = file else { return Ok(None) };
    read_policy_file(file).await.map(Some)
}

fn report(verb: &str, id: &AccessKeyId, output: Output) -> io::Result<()> {
    let json = serde_json::json!({ "access_key": id, verb: true });
    output.show(&json, |_| format!("{verb} access key {id}"))
}
