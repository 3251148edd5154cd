//! `cairn key`.

use super::{given, session, user};
use crate::{
    arguments::{KeyAction, KeyChange, KeyCommand, NewKey},
    credentials,
    failure::usage,
    output::{Output, Table, printable, time},
};
use client::{AccessKeyId, AccessKeyInfo, Client, Credentials, SecretKey, UserName};
use serde::Serialize;
use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

/// Most bytes that are read of a policy's file. The parser's own limit is lower.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// An access key as machines see it.
#[derive(Serialize)]
struct View<'a> {
    access_key: &'a AccessKeyId,
    /// Only at its creation, and only if it is written to no file.
    #[serde(skip_serializing_if = "Option::is_none")]
    secret_key: Option<&'a str>,
    user: &'a UserName,
    created: u64,
    enabled: bool,
    policy: Option<&'a str>,
}

impl<'a> View<'a> {
    fn of(key: &'a AccessKeyInfo) -> Self {
        Self {
            access_key: &key.id,
            secret_key: None,
            user: &key.user,
            created: key.created,
            enabled: key.enabled,
            policy: key.policy.as_deref(),
        }
    }
}

pub async fn run(command: KeyCommand, output: Output) -> anyhow::Result<()> {
    let client = session::open_for_users(&command.store)?.client;
    match command.action {
        KeyAction::Create(new) => create(&client, new, output).await?,
        KeyAction::List { user } => {
            let keys = client.access_keys().list(user.as_ref()).await?;
            output.list(&keys.iter().map(View::of).collect::<Vec<_>>(), table)?;
        }
        KeyAction::Set(KeyChange { access_key, disable, enable, policy, no_policy }) => {
            let enabled = (enable || disable).then_some(enable);
            let policy = read_policy(policy).await?;
            let policy = (no_policy || policy.is_some()).then_some(policy);
            client.access_keys().update(&access_key, enabled, policy).await?;
            done("changed", &access_key, output)?;
        }
        KeyAction::Delete { access_key } => {
            client.access_keys().delete(&access_key).await?;
            done("deleted", &access_key, output)?;
        }
    }
    Ok(())
}

async fn create(client: &Client, new: NewKey, output: Output) -> anyhow::Result<()> {
    let user = user::name_of(&new.who)?;
    let (id, secret) = pair(&new).await?;
    let policy = read_policy(new.policy).await?;
    if let Some(file) = &new.save {
        check_owner(file, &user)?;
    }
    let key = client.access_keys().create(&user, &id, &secret, policy).await?;
    if let Some(file) = &new.save {
        credentials::save_s3_key(client, &id, &secret, file).await?;
    }
    let view = View { secret_key: new.save.is_none().then(|| secret.reveal()), ..View::of(&key) };
    let secret = match &new.save {
        Some(file) => format!("in {}", file.display()),
        None => format!("{}\nThe secret is shown this once.", secret.reveal()),
    };
    let user = printable(&user.to_string());
    Ok(output.show(&view, |_| {
        format!("created a key of {user}\naccess key  {id}\nsecret key  {secret}")
    })?)
}

/// The pair that was brought along, or a random one.
async fn pair(new: &NewKey) -> anyhow::Result<(AccessKeyId, SecretKey)> {
    match (new.access_key.clone(), &new.secret_key, new.secret_key_file.clone()) {
        (Some(id), Some(secret), _) => Ok((id, given::text(secret, "the secret key")?.parse()?)),
        (Some(id), _, Some(file)) => {
            let line = tokio::task::spawn_blocking(move || user::key::read_file(&file)).await??;
            Ok((id, line.parse()?))
        }
        _ => Ok(credentials::random_s3_key()),
    }
}

fn check_owner(file: &Path, user: &UserName) -> anyhow::Result<()> {
    match Credentials::read(file)?.user() {
        owner if owner == user => Ok(()),
        owner => Err(usage!("{} has the credentials of {owner}, not of {user}", file.display())),
    }
}

/// The text of a policy, checked by the parser that gateways use.
async fn read_policy(file: Option<PathBuf>) -> anyhow::Result<Option<String>> {
    let Some(file) = file else { return Ok(None) };
    let name = file.display().to_string();
    let read = tokio::task::spawn_blocking(move || match file == Path::new("-") {
        true => io::read_to_string(io::stdin().take(MAX_FILE_BYTES)),
        false => io::read_to_string(File::open(file)?.take(MAX_FILE_BYTES)),
    });
    let text = read.await?.map_err(|error| usage!("cannot read the policy {name}: {error}"))?;
    s3::access::Policy::of_key(&text)
        .map_err(|error| usage!("the policy is refused: {}", error.message))?;
    Ok(Some(text))
}

fn done(verb: &str, id: &AccessKeyId, output: Output) -> io::Result<()> {
    let document = serde_json::json!({ "access_key": id, verb: true });
    output.show(&document, |_| format!("{verb} access key {id}"))
}

fn table(views: &[View<'_>]) -> String {
    let mut table = Table::new(&["ACCESS KEY", "USER", "STATE", "POLICY", "CREATED"]);
    for view in views {
        table.row([
            view.access_key.to_string(),
            printable(&view.user.to_string()),
            if view.enabled { "enabled" } else { "disabled" }.to_owned(),
            if view.policy.is_some() { "yes" } else { "-" }.to_owned(),
            time::rfc3339(view.created),
        ]);
    }
    table.render()
}
