//! A client of the store that the credentials name.

use super::given;
use crate::output::{Output, printable};
use crate::{
    arguments::{Access, InAccount, UserAccess},
    config::ClusterTls,
    failure::usage,
};
use client::{Client, Credentials};
use model::{AccountName, ContainerId, Subject};
use std::{
    ffi::{OsStr, OsString},
    io,
    time::{Duration, UNIX_EPOCH},
};
use tokio::{net::TcpStream, time::Instant};
use transport::{PublicKey, Secret};

/// The account of commands that name none.
const DEFAULT_ACCOUNT: &str = "default";

/// How long nobody needs to be told that an answer is waited for.
const QUIET: Duration = Duration::from_secs(1);

/// How long nothing may listen at any address before a command gives up, unless the user said
/// how long to try: a store that is being restarted comes back within that.
const NOBODY_LISTENS: Duration = Duration::from_secs(2);

/// Between looks whether anything listens.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// A client for commands that work in no particular account.
pub async fn open(access: &Access, output: Output) -> anyhow::Result<Client> {
    let credentials = credentials(access)?;
    let client = connect(access, &credentials)?;
    reach(&client, access, credentials.addresses(), output).await?;
    Ok(client)
}

/// A client for commands that wait for the store themselves.
pub fn open_unreached(access: &Access) -> anyhow::Result<Client> {
    connect(access, &credentials(access)?)
}

/// Reads the credentials file that the user named, or the first of the usual ones that exists.
pub fn credentials(access: &Access) -> anyhow::Result<Credentials> {
    Ok(match &access.credentials {
        Some(path) => Credentials::read(path)?,
        None => Credentials::from_env()?,
    })
}

/// A client, and the account to work in.
pub async fn open_in(place: &InAccount, output: Output) -> anyhow::Result<(Client, AccountName)> {
    let credentials = credentials(&place.access)?;
    let account = match (&place.account, credentials.account()) {
        (Some(account), _) => given::account(account)?,
        (None, Some(account)) => account.clone(),
        (None, None) => DEFAULT_ACCOUNT.parse()?,
    };
    let client = connect(&place.access, &credentials)?;
    reach(&client, &place.access, credentials.addresses(), output).await?;
    Ok((client, account))
}

/// The cluster's time, in seconds since 1970: objects expire and locks end by it, and this
/// machine's clock may be off.
pub async fn now(client: &Client) -> Result<u64, client::Error> {
    let cluster = client.cluster();
    // The map tells the time.
    cluster.cached_map().await?;
    let clock = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
    Ok(cluster.time(clock) / 1_000_000)
}

/// The names of containers that were given by their ids, and the account they all are in.
pub async fn names_of(
    client: &Client,
    account: &AccountName,
    ids: &mut [OsString],
) -> anyhow::Result<AccountName> {
    let mut of_all: Option<AccountName> = None;
    for given in ids {
        let id: ContainerId = given::text(given, "the id of a container")?.parse()?;
        let (account, container) = client.resolve_container(&id).await?;
        if of_all.as_ref().is_some_and(|other| *other != account) {
            return Err(usage!("the containers are in several accounts; name those of one"));
        }
        *given = container.as_str().into();
        of_all = Some(account);
    }
    Ok(of_all.unwrap_or_else(|| account.clone()))
}

/// Returns once the store has told where everything is, which every command needs to know;
/// says what it waits for, and does not wait for what is not there.
async fn reach(
    client: &Client,
    access: &Access,
    addresses: &[String],
    output: Output,
) -> anyhow::Result<()> {
    let patience = access.patience();
    let waiting = async {
        tokio::time::sleep(QUIET).await;
        let addresses = addresses.join(" or ");
        output.note(&format!("waiting for an answer from {addresses} (up to {patience:?}) ..."));
        std::future::pending::<()>().await;
    };
    let nobody = async {
        match access.timeout {
            None => nobody_listens(addresses).await,
            // The user waits for a store that is still to come.
            Some(_) => std::future::pending().await,
        }
    };
    let cluster = client.cluster();
    tokio::select! {
        map = cluster.cached_map() => map.map(drop).map_err(Into::into),
        () = waiting => Ok(()),
        () = nobody => Err(anyhow::Error::new(model::Error::unavailable(format!(
            "nothing listens at {}: the store does not run there; start it, or wait for it with \
             --timeout TIME",
            addresses.join(" or ")
        )))),
    }
}

/// Returns once every address has refused to be connected to for a while.
async fn nobody_listens(addresses: &[String]) {
    let mut since = Instant::now();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        for address in addresses {
            match TcpStream::connect(address).await {
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {}
                _ => since = Instant::now(),
            }
        }
        if since.elapsed() >= NOBODY_LISTENS {
            return;
        }
    }
}

/// Says the names of a container that does not exist, where the store knows only its id, or that
/// it is the account that does not.
pub async fn naming(
    error: anyhow::Error,
    client: &Client,
    account: &AccountName,
    container: &OsStr,
) -> anyhow::Error {
    let Some(client::Error::NoSuchContainer(_)) = error.downcast_ref() else { return error };
    let there = client.show_account(account).await;
    if let Err(missing @ client::Error::NoSuchAccount(_)) = there {
        return missing.into();
    }
    let name = printable(&container.to_string_lossy());
    let why = format!("there is no container {name} in account {}", printable(account.as_str()));
    anyhow::Error::new(model::Error::not_found(Subject::Container, why))
}

/// A client, and how credentials for its cluster reach that.
pub struct Opened {
    pub client: Client,
    pub addresses: Vec<String>,
    pub public_key: Option<PublicKey>,
}

/// A client by credentials, or by the cluster's secret where there are none yet.
pub fn open_for_users(command: &UserAccess) -> anyhow::Result<Opened> {
    let Some(secret) = &command.secret_file else {
        let credentials = credentials(&command.access)?;
        let (addresses, public_key) = (credentials.addresses().to_vec(), credentials.public_key());
        return Ok(Opened {
            client: connect(&command.access, &credentials)?,
            addresses,
            public_key,
        });
    };
    open_with_secret(command, &Secret::read(secret)?)
}

/// A daemon's client. Where credentials give the addresses, they also say whether it speaks TLS.
pub fn open_with_secret(command: &UserAccess, secret: &Secret) -> anyhow::Result<Opened> {
    let (access, mut tls) = (&command.access, command.cluster_tls);
    let mut addresses = command.meta.clone();
    if addresses.is_empty() {
        let credentials = credentials(access)?;
        addresses = credentials.addresses().to_vec();
        tls = tls.or(credentials.public_key().map(|_| ClusterTls::Used));
    }
    let tls = tls.unwrap_or_default();
    let client = Client::builder().seeds(addresses.clone()).access_key(secret.access_key());
    let client = client.connector(tls.connector(secret)).deadline(access.patience()).build()?;
    Ok(Opened { client: access.traced(client), addresses, public_key: tls.public_key(secret) })
}

fn connect(access: &Access, credentials: &Credentials) -> anyhow::Result<Client> {
    let client = Client::builder().credentials(credentials).deadline(access.patience()).build()?;
    Ok(access.traced(client))
}
