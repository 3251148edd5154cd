//! `cairn key`.

use super::{
    bucket_key::{self, BucketKey},
    user,
};
use crate::command::common::local_changes::LocalChanges;
use crate::{
    arguments::{ConnectionArgs, KeyAction, KeyChange, KeyCommand, NewKey},
    command::common::{input, session, timestamp},
    credentials,
    failure::usage,
    identity::now_micros,
    output::{Output, Table, printable, time},
};
use client::{AccessKeyId, Client, Credentials, SecretKey, UserName, admin::AccessKey};
use operator::ClientExt;
use serde::Serialize;
use serde_json::json;
use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

/// Maximum bytes read from a file, which may be an export of many policies.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// An access key, for `--json`.
#[derive(Serialize)]
struct AccessKeyView<'a> {
    access_key: &'a AccessKeyId,
    /// Present only when the key was just created and was not written to a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    secret_key: Option<&'a str>,
    user: &'a UserName,
    created: u64,
    enabled: bool,
    policy: Option<&'a str>,
    /// In seconds since 1970.
    expires: Option<u64>,
    expired: bool,
    /// In seconds since 1970. The true last use may be an hour later.
    last_used: Option<u64>,
}

impl<'a> AccessKeyView<'a> {
    fn of(key: &'a AccessKey, now: u64) -> Self {
        Self {
            access_key: &key.id,
            secret_key: None,
            user: &key.user,
            created: key.created,
            enabled: key.enabled,
            policy: key.policy.as_deref(),
            expires: key.expires,
            expired: key.has_expired(now),
            last_used: key.last_used,
        }
    }

    fn state(&self) -> &'static str {
        if self.expired {
            "expired"
        } else if self.enabled {
            "enabled"
        } else {
            "disabled"
        }
    }
}

pub async fn run(command: KeyCommand, output: Output) -> anyhow::Result<()> {
    if command.connection.secret_file.is_none() {
        session::wait_for_credentials(&command.connection.access).await;
    }
    let client = session::open_for_users(&command.connection)?.client;
    let is_change = !matches!(command.action, KeyAction::List { .. });
    let before =
        if is_change { LocalChanges::read(&client).await } else { LocalChanges::default() };
    match command.action {
        KeyAction::Create(args) => {
            Box::pin(create(&client, args, &command.connection.access, output)).await?;
        }
        KeyAction::List { user } => {
            let keys = client.access_keys().list(user.as_ref()).await?;
            if keys.is_empty()
                && let Some(user) = &user
                && let Err(error @ client::Error::NotFound(_)) = client.users().show(user).await
            {
                return Err(error.into());
            }
            let now = now_seconds(&client).await?;
            let views: Vec<_> = keys.iter().map(|key| AccessKeyView::of(key, now)).collect();
            output.list(&views, table)?;
        }
        KeyAction::Set(args) => change(&client, args, output).await?,
        KeyAction::Delete { access_key } => {
            client.access_keys().delete(&access_key).await?;
            report("deleted", &access_key, output)?;
        }
    }
    before.warn(&client, output).await;
    Ok(())
}

async fn change(client: &Client, args: KeyChange, output: Output) -> anyhow::Result<()> {
    let KeyChange { access_key, disable, enable, policy, no_policy, expires, no_expiry } = args;
    let enabled = (enable || disable).then_some(enable);
    let policy = read_policy(policy).await?;
    let policy = (no_policy || policy.is_some()).then_some(policy);
    let expires = parse_expiry(client, expires.as_deref(), output).await?;
    let keys = client.access_keys();
    if no_expiry || expires.is_some() {
        keys.update_with_expiry(&access_key, enabled, policy, expires).await?;
    } else {
        keys.update(&access_key, enabled, policy).await?;
    }
    Ok(report("changed", &access_key, output)?)
}

/// The cluster's time, which arrives with its map.
async fn now_seconds(client: &Client) -> anyhow::Result<u64> {
    client.cluster().cached_map().await?;
    Ok(now_micros(client) / 1_000_000)
}

async fn parse_expiry(
    client: &Client,
    text: Option<&str>,
    output: Output,
) -> anyhow::Result<Option<u64>> {
    let Some(text) = text else { return Ok(None) };
    Ok(Some(timestamp::parse_future(text, now_seconds(client).await?, output)?))
}

async fn create(
    client: &Client,
    args: NewKey,
    access: &ConnectionArgs,
    output: Output,
) -> anyhow::Result<()> {
    if let Some(url) = args.selector.name.as_ref().and_then(|name| name.to_str())
        && url.starts_with("s3://")
    {
        let url = printable(url);
        return Err(usage!("{url} is a bucket, not a user: write --bucket {url}"));
    }
    let mut limited = None;
    if !args.buckets.is_empty() {
        limited = Some(BucketKey::plan(client, &args, session::usual_account(access)?).await?);
    }
    let user = match &limited {
        Some(limited) => limited.user.clone(),
        None => user::parse_user_name(&args.selector)?,
    };
    let (id, secret) = key_pair(&args, output).await?;
    let policy = match &limited {
        Some(limited) => Some(limited.policy()?),
        None => read_policy(args.policy).await?,
    };
    if let Some(file) = &args.save {
        check_owner(file, &user)?;
    }
    let expires = parse_expiry(client, args.expires.as_deref(), output).await?;
    if let Some(limited) = &limited {
        limited.prepare_user(client).await?;
    }
    let key = client.access_keys().create_with_expiry(&user, &id, &secret, policy, expires).await?;
    if let Some(file) = &args.out {
        let text = format!("key_id = {}\nkey = {}\n", json!(id), json!(secret.reveal()));
        if let Err(error) = transport::write_private(file, &text) {
            // Nobody knows a generated key's secret. An imported key may have existed before.
            if args.access_key.is_none() {
                client.access_keys().delete(&id).await?;
            }
            return Err(error.into());
        }
    }
    if let Some(file) = &args.save {
        credentials::save_s3_key(client, &id, &secret, file).await?;
    }
    let file = args.save.or(args.out);
    let view = AccessKeyView {
        secret_key: file.is_none().then(|| secret.reveal()),
        ..AccessKeyView::of(&key, now_micros(client) / 1_000_000)
    };
    let secret = match file {
        Some(file) => format!("in {}", file.display()),
        None => format!("{}\nThe secret key is shown only once.", secret.reveal()),
    };
    let user = printable(&user.to_string());
    let until = expires.map(|at| format!(", until {}", time::rfc3339_from_seconds(at)));
    let until = until.unwrap_or_default();
    let limits = limited.map(|limited| format!("\n{}", limited.text())).unwrap_or_default();
    Ok(output.show(&view, |_| {
        format!(
            "created an access key for {user}{until}\naccess key  {id}\nsecret key  {secret}{limits}"
        )
    })?)
}

/// The access key ID and secret key that the user supplied, or random ones.
async fn key_pair(args: &NewKey, output: Output) -> anyhow::Result<(AccessKeyId, SecretKey)> {
    match (args.access_key.clone(), &args.secret_key, args.secret_key_file.clone()) {
        (Some(id), Some(secret), _) => Ok((id, input::text(secret, "the secret key")?.parse()?)),
        (Some(id), _, Some(file)) => {
            let read = move || user::key::read_file(&file, "secret key", output);
            let line = tokio::task::spawn_blocking(read).await??;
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

/// Reads the access key's S3 policy from a file, and validates it with the parser that gateways use.
async fn read_policy(file: Option<PathBuf>) -> anyhow::Result<Option<String>> {
    let Some(file) = file else { return Ok(None) };
    let text = read_policy_file(file).await?;
    let policy = s3::access::Policy::parse_for_key(&text)
        .and_then(|policy| policy.check_for_key().map(|()| policy))
        .map_err(|error| usage!("invalid policy: {}", error.message))?;
    Ok(Some(policy.text().to_owned()))
}

fn report(verb: &str, id: &AccessKeyId, output: Output) -> io::Result<()> {
    let json = serde_json::json!({ "access_key": id, verb: true });
    output.show(&json, |_| format!("{verb} access key {id}"))
}

fn table(views: &[AccessKeyView<'_>]) -> String {
    let mut table =
        Table::new(&["ACCESS KEY", "USER", "STATE", "POLICY", "CREATED", "EXPIRES", "LAST USED"]);
    for view in views {
        table.row([
            view.access_key.to_string(),
            printable(&view.user.to_string()),
            view.state().to_owned(),
            match view.policy {
                Some(text) => bucket_key::describe_policy(text).unwrap_or_else(|| "yes".to_owned()),
                None => "-".to_owned(),
            },
            time::rfc3339(view.created),
            view.expires.map_or_else(|| "-".to_owned(), time::rfc3339_from_seconds),
            view.last_used.map_or_else(|| "not recorded".to_owned(), time::rfc3339_from_seconds),
        ]);
    }
    table.render()
}
