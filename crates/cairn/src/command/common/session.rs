//! Opens a client for the cluster that the credentials file names.

use super::input;
use crate::{
    arguments::{AccountArgs, ConnectionArgs, UserAccess},
    failure::usage,
    output::Output,
    secret::password,
};
use client::{Client, ClientBuilder, Credentials};
use model::{AccountName, ContainerId};
use operator::ClientExt;
use std::{
    ffi::OsString,
    io,
    path::Path,
    time::{Duration, UNIX_EPOCH},
};
use tokio::{net::TcpStream, time::Instant};
use transport::Secret;

const CREDENTIALS_VARIABLE: &str = "CAIRN_CREDENTIALS";

/// How long a command waits for a response before it prints a note.
const SLOW_RESPONSE_NOTICE: Duration = Duration::from_secs(1);

/// How long all addresses may refuse connections before a command gives up, unless the user set a timeout. A restarting
/// server comes back within this time.
const REFUSED_TIMEOUT: Duration = Duration::from_secs(2);

/// The interval between connection probes.
const PROBE_INTERVAL: Duration = Duration::from_millis(200);

/// How long after the creation of its lock file a data directory counts as new.
const NEW_DIRECTORY_AGE: Duration = Duration::from_secs(60);

/// A client for commands that work in no particular account.
pub async fn open(access: &ConnectionArgs, output: Output) -> anyhow::Result<Client> {
    wait_for_credentials(access).await;
    let credentials = credentials(access)?;
    let client = connect(access, &credentials)?;
    wait_for_map(&client, access, credentials.addresses(), output).await?;
    Ok(client)
}

/// A client that has not contacted the cluster yet, for commands that do their own waiting.
pub fn open_without_waiting(access: &ConnectionArgs) -> anyhow::Result<Client> {
    connect(access, &credentials(access)?)
}

/// The options by which this command reaches the cluster, each after a space, for the next command.
pub fn options(access: &ConnectionArgs) -> String {
    let credentials = access.credentials.as_ref().map(|path| path.to_string_lossy().into_owned());
    let timeout = access.timeout.map(|timeout| timeout.to_string());
    option("--credentials", CREDENTIALS_VARIABLE, credentials)
        + &option("--timeout", "CAIRN_TIMEOUT", timeout)
}

/// Empty if the value comes from the environment, where the next command finds it too.
pub fn option(flag: &str, variable: &str, value: Option<String>) -> String {
    let given = value.filter(|value| std::env::var(variable).ok().as_ref() != Some(value));
    given.map(|value| format!(" {flag} {}", model::text::shell_word(&value))).unwrap_or_default()
}

/// Reads the credentials file that the user named, or else the first that exists in the default locations.
/// Decrypts its password if necessary.
pub fn credentials(access: &ConnectionArgs) -> anyhow::Result<Credentials> {
    let stored = stored_credentials(access)?;
    if password::is_encrypted(stored.key())
        && let Some(file) = access.credentials.clone().or_else(Credentials::default_file)
    {
        return password::unlock(&stored, &file);
    }
    Ok(stored)
}

/// Like [`credentials`], but the password stays encrypted.
pub fn stored_credentials(access: &ConnectionArgs) -> anyhow::Result<Credentials> {
    let Some(path) = &access.credentials else { return Ok(Credentials::from_env()?) };
    Credentials::read(path).map_err(|error| {
        let mut error = anyhow::Error::new(error);
        if let Some(advice) = Credentials::advice_if_lost(path) {
            error = anyhow::anyhow!("no credentials: there is no {}; {advice}", path.display());
        }
        let is_from_variable = std::env::var_os(CREDENTIALS_VARIABLE).is_some_and(|it| it == *path);
        if is_from_variable { error.context(CREDENTIALS_VARIABLE) } else { error }
    })
}

/// Waits for a server that was just started to write its first credentials file.
pub async fn wait_for_credentials(access: &ConnectionArgs) {
    let default_file = Path::new(Credentials::DATA).join(Credentials::FILE);
    let (file, started) = (access.credentials.as_ref().unwrap_or(&default_file), Instant::now());
    while !file.exists() && stored_credentials(access).is_err() {
        let created = file.with_file_name("lock").metadata().and_then(|lock| lock.modified());
        let is_new = created.is_ok_and(|at| at.elapsed().unwrap_or_default() < NEW_DIRECTORY_AGE);
        // Wait briefly even without a new lock file: right after `cairn server &`, the data directory may not exist
        // yet.
        let timeout = if is_new { access.request_timeout() } else { PROBE_INTERVAL };
        if started.elapsed() >= timeout {
            return;
        }
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
}

/// A client, and the account to work in.
pub async fn open_with_account(
    args: &AccountArgs,
    output: Output,
) -> anyhow::Result<(Client, AccountName)> {
    wait_for_credentials(&args.access).await;
    let credentials = credentials(&args.access)?;
    let named = args.account.as_deref().map(input::account).transpose()?;
    let client = connect(&args.access, &credentials)?;
    wait_for_map(&client, &args.access, credentials.addresses(), output).await?;
    let account = match named {
        Some(account) => account,
        None => client.default_account().await?,
    };
    Ok((client, account))
}

/// The account that `cairn bucket` works in without `--account`.
pub fn usual_account(access: &ConnectionArgs) -> anyhow::Result<AccountName> {
    if let Some(account) = std::env::var_os("CAIRN_ACCOUNT").filter(|name| !name.is_empty()) {
        return input::account(&account);
    }
    match credentials(access).ok().and_then(|credentials| credentials.account().cloned()) {
        Some(account) => Ok(account),
        None => Ok(model::DEFAULT_ACCOUNT.parse()?),
    }
}

/// Whether a client that has made a call has an operator's rights. Others skip optional look-ups that need those, because
/// each denial gets a line in the audit log.
pub fn is_operator(client: &Client) -> bool {
    client.logged_in_user().is_none_or(|user| user.role == model::Role::Operator)
}

/// Whether such a client may see the cluster's health, activity and space.
pub fn sees_cluster(client: &Client) -> bool {
    client.logged_in_user().is_none_or(|user| user.role.sees_cluster())
}

/// The cluster's time, in seconds since 1970. Objects and locks expire by the cluster's clock, and this machine's clock
/// may be wrong.
pub async fn now(client: &Client) -> Result<u64, client::Error> {
    let cluster = client.cluster();
    // Fetching the map also synchronizes the time.
    cluster.cached_map().await?;
    let clock = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
    Ok(cluster.time(clock) / 1_000_000)
}

/// Replaces the container IDs in `ids` with the containers' names. Returns their account, which must be the same for
/// all of them.
pub async fn resolve_container_ids(
    client: &Client,
    account: &AccountName,
    ids: &mut [OsString],
) -> anyhow::Result<AccountName> {
    let mut common_account: Option<AccountName> = None;
    for argument in ids {
        let text = input::text(argument, "the bucket ID")?;
        let id: ContainerId = text.parse().map_err(|_| {
            usage!("{text:?} is not a bucket ID: with --cid, pass the 64 hexadecimal digits that `cairn bucket show BUCKET` prints")
        })?;
        let (account, container) = client.resolve_container(&id).await?;
        if common_account.as_ref().is_some_and(|other| *other != account) {
            return Err(usage!(
                "the buckets belong to different accounts; pass buckets of one account"
            ));
        }
        *argument = container.as_str().into();
        common_account = Some(account);
    }
    Ok(common_account.unwrap_or_else(|| account.clone()))
}

/// Waits for the cluster map, which every command needs. Prints a note if that is slow, and gives up early if
/// nothing listens.
async fn wait_for_map(
    client: &Client,
    access: &ConnectionArgs,
    addresses: &[String],
    output: Output,
) -> anyhow::Result<()> {
    let timeout = access.request_timeout();
    let print_slow_notice = async {
        tokio::time::sleep(SLOW_RESPONSE_NOTICE).await;
        let addresses = any_of(addresses);
        output.note(&format!("waiting for a response from {addresses} (up to {timeout:?}) ..."));
        std::future::pending::<()>().await;
    };
    let all_refused = async {
        match access.timeout {
            None => wait_until_all_refuse(addresses).await,
            // The user set a timeout, so keep waiting for the cluster to start.
            Some(_) => std::future::pending().await,
        }
    };
    let cluster = client.cluster();
    tokio::select! {
        map = cluster.cached_map() => map.map(drop).map_err(refer_to_status),
        () = print_slow_notice => Ok(()),
        () = all_refused => Err(anyhow::Error::new(model::Error::unavailable(format!(
            "nothing listens at {}: start the store, or wait for it with --timeout TIME",
            any_of(addresses)
        )))),
    }
}

/// Names the addresses of which one has to respond.
fn any_of(addresses: &[String]) -> String {
    match addresses {
        [first, others @ ..] if others.len() > 2 => {
            format!("{first} or any of {} other metadata nodes", others.len())
        }
        _ => addresses.join(" or "),
    }
}

fn refer_to_status(error: client::Error) -> anyhow::Error {
    let is_unexplained = matches!(error.cause(), None | Some(model::ErrorCause::NoNodeResponded));
    match error {
        client::Error::Unavailable(_) if is_unexplained => {
            crate::failure::OutageError(error).into()
        }
        _ => error.into(),
    }
}

/// Returns once every address has refused connections for a while.
async fn wait_until_all_refuse(addresses: &[String]) {
    let mut refused_since = Instant::now();
    loop {
        tokio::time::sleep(PROBE_INTERVAL).await;
        for address in addresses {
            match TcpStream::connect(address).await {
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {}
                _ => refused_since = Instant::now(),
            }
        }
        if refused_since.elapsed() >= REFUSED_TIMEOUT {
            return;
        }
    }
}

/// A client, with the addresses for new credentials of its cluster.
pub struct AdminSession {
    pub client: Client,
    pub addresses: Vec<String>,
}

/// Connects with the credentials file, or with the cluster secret if `--secret-file` is set.
pub fn open_for_users(command: &UserAccess) -> anyhow::Result<AdminSession> {
    let Some(secret) = &command.secret_file else {
        let credentials = credentials(&command.access)?;
        let client = connect(&command.access, &credentials)?;
        return Ok(AdminSession { client, addresses: credentials.addresses().to_vec() });
    };
    open_with_secret(command, &crate::secret::read(secret)?)
}

/// Like [`open_for_users`], and also trusts daemons that have one of `secrets`. The credentials may still have the public
/// key of an earlier secret.
pub fn open_for_new_secret(command: &UserAccess, secrets: &[&Secret]) -> anyhow::Result<Client> {
    if command.secret_file.is_some() {
        return Ok(open_for_users(command)?.client);
    }
    let access = &command.access;
    let client = Client::builder().credentials(&credentials(access)?);
    let keys = secrets.iter().map(|secret| secret.public_key());
    let client = keys.fold(client, ClientBuilder::public_key).deadline(access.request_timeout());
    Ok(access.traced(client.build()?))
}

/// Connects with a daemon's rights.
pub fn open_with_secret(command: &UserAccess, secret: &Secret) -> anyhow::Result<AdminSession> {
    let access = &command.access;
    let mut addresses = command.meta.clone();
    if addresses.is_empty() {
        addresses = credentials(access)?.addresses().to_vec();
    }
    let client = Client::builder().seeds(addresses.clone()).access_key(secret.access_key());
    let client = secret.trusted_keys().into_iter().fold(client, ClientBuilder::public_key);
    let client = client.deadline(access.request_timeout()).build()?;
    Ok(AdminSession { client: access.traced(client), addresses })
}

fn connect(access: &ConnectionArgs, credentials: &Credentials) -> anyhow::Result<Client> {
    let client =
        Client::builder().credentials(credentials).deadline(access.request_timeout()).build()?;
    Ok(access.traced(client))
}
