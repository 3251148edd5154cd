//! The initial operator of `cairn server`, and its credentials file.

use super::operator_password::PasswordStorage;
use crate::{config::DEFAULT_CONSOLE, credentials, failure::chain};
use anyhow::Context;
use client::{Client, Credentials, Error, UserName, admin::Role, types::PublicKey};
use meta::Node;
use operator::ClientExt;
use std::{collections::BTreeSet, path::Path, time::Duration};

/// The name of the first operator.
pub const NAME: &str = "operator";

/// The operator that a single server creates when it has lost its data directory. The name does not depend on the
/// address, so each recovery replaces the credentials of the last.
const RECOVERY_NAME: &str = "operator@recovery";

/// How often the addresses in the credentials file are compared with those of the metadata nodes.
const MEMBER_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Ensures that an operator exists and that the credentials file has the current addresses. Returns whether the file
/// exists.
///
/// The key is written before the user is created, so that a crash in between loses nothing. The file gets its final
/// name only afterwards, because scripts wait for it and log in immediately. A file that was moved away is not
/// recreated while an operator exists, because the key would have to change.
pub async fn ensure_exists(
    client: &Client,
    address: &str,
    public_key: PublicKey,
    console_url: Option<String>,
    storage: &PasswordStorage,
    file: &Path,
) -> anyhow::Result<bool> {
    let map = client.cluster().map().await?;
    let others =
        map.nodes.iter().map(|node| node.address.as_str()).filter(|other| *other != address);
    let addresses: &Vec<_> = &[address].into_iter().chain(others).map(str::to_owned).collect();
    if !file.try_exists()? {
        let pending = file.with_extension("toml.pending");
        if !has_operator(client).await? {
            let name: UserName = NAME.parse()?;
            let key = storage.generate()?;
            if !pending.try_exists()? {
                let new_credentials = Credentials::new(addresses, &name, &key)
                    .with_public_key(Some(public_key))
                    .with_console_url(unless_default(console_url));
                let new_credentials = credentials::in_current_format(new_credentials, client, file);
                credentials::write(&new_credentials, &pending)?;
            }
            let written = Credentials::read(&pending)?;
            let password = storage.password(written.key());
            client.users().create(written.user(), Role::Operator, &password).await?;
        } else if !pending.try_exists()? {
            return Ok(false);
        }
        std::fs::rename(&pending, file)
            .with_context(|| format!("cannot write {}", file.display()))?;
    }
    let existing = match Credentials::read(file) {
        Ok(existing) => existing,
        Err(error) => {
            // The server can run without the file.
            tracing::warn!(
                error = chain(&error.into()),
                "cannot read the credentials file, so it is not updated"
            );
            return Ok(true);
        }
    };
    save(client, &existing.at(addresses), public_key, file)?;
    let is_user_missing =
        matches!(client.users().show(existing.user()).await, Err(Error::NotFound(_)));
    if is_user_missing && !has_operator(client).await? {
        let password = storage.password(existing.key());
        client.users().create(existing.user(), Role::Operator, &password).await?;
    }
    Ok(true)
}

/// Ensures that a server has credentials, with peers or after a takeover. Such a server has an operator of its own,
/// because it may lose its disks. If the file is lost or a restore has outdated it, that operator gets a new key.
pub async fn ensure_own(
    client: &Client,
    name: &UserName,
    peers: &[String],
    public_key: PublicKey,
    storage: &PasswordStorage,
    file: &Path,
) -> anyhow::Result<()> {
    client.cluster().map().await?;
    if let Ok(existing) = Credentials::read(file) {
        let password = storage.password(existing.key());
        match client.users().authenticate(existing.user(), &password).await {
            Ok(_) => return save(client, &existing.at(peers), public_key, file),
            // A new operator would lift the suspension.
            Err(error) if error.is_suspended() => return Ok(()),
            Err(Error::Denied(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    let key = storage.generate()?;
    let password = storage.password(&key);
    if client.users().list(None).await?.iter().any(|user| user.name == *name) {
        client.users().change(name, None, Some(&password)).await?;
    } else {
        client.users().create(name, Role::Operator, &password).await?;
    }
    save(client, &Credentials::new(peers, name, &key), public_key, file)
}

/// Writes the server's file with the current public key, which changes with a new secret.
fn save(
    client: &Client,
    own: &Credentials,
    public_key: PublicKey,
    file: &Path,
) -> anyhow::Result<()> {
    let pinned = own.with_public_key(Some(public_key));
    credentials::update(&credentials::in_current_format(pinned, client, file), file)
}

/// The name of the operator of a server that has peers.
pub fn name_at(address: &str) -> anyhow::Result<UserName> {
    let server = address.trim_end_matches(":7800").replace(':', "-");
    Ok(UserName::new(None, &format!("{NAME}@{server}"))?)
}

/// Ensures that a single server has credentials after a takeover, and revokes those of its earlier recoveries.
pub async fn recover(
    client: &Client,
    address: &str,
    public_key: PublicKey,
    storage: &PasswordStorage,
    file: &Path,
) -> anyhow::Result<()> {
    let name = UserName::new(None, RECOVERY_NAME)?;
    ensure_own(client, &name, &[address.to_owned()], public_key, storage, file).await?;
    if let Err(error) = revoke_earlier(client, &name, address, file).await {
        tracing::warn!("cannot revoke the credentials of an earlier recovery: {}", chain(&error));
    }
    Ok(())
}

/// Does nothing if the file has survived, and is another operator's.
async fn revoke_earlier(
    client: &Client,
    name: &UserName,
    address: &str,
    file: &Path,
) -> anyhow::Result<()> {
    let own = Credentials::read(file)?;
    // A file with an access key has survived too: a new one gets its key later.
    if own.user() != name || own.s3_key().is_some() {
        return Ok(());
    }
    let keys = client.access_keys();
    for key in keys.list(Some(name)).await?.iter().filter(|key| key.enabled) {
        keys.update(&key.id, Some(false), None).await?;
        tracing::warn!("disabled the access key {} of {name}, which the lost disk had", key.id);
    }
    // Release 0.5 named this operator after the address.
    let former = name_at(address)?;
    let users = client.users().list(None).await?;
    if users.iter().any(|it| it.name == former && it.suspension.is_none()) {
        client.users().set_suspended(&former, true).await?;
        tracing::warn!("disabled the user {former}, whose password the lost disk had");
    }
    Ok(())
}

/// Writes the metadata nodes' addresses into the credentials file whenever they change, so that commands work while
/// this server is down. Never returns.
pub async fn track_members<T>(node: &Node, address: &str, file: &Path) -> T {
    let mut written = BTreeSet::new();
    loop {
        node.pause(MEMBER_POLL_INTERVAL).await;
        let members = node.member_addresses();
        if members == written {
            continue;
        }
        // Do not recreate a file that was moved away.
        if let Ok(existing) = Credentials::read(file) {
            let others = members.iter().filter(|other| *other != address).cloned();
            let addresses: Vec<_> = [address.to_owned()].into_iter().chain(others).collect();
            if let Err(error) = credentials::update(&existing.at(&addresses), file) {
                tracing::warn!(
                    error = chain(&error),
                    "cannot add the new members to the credentials file"
                );
            }
        }
        written = members;
    }
}

/// Adds an S3 access key to the credentials file if it has none. Returns whether the file's access key is usable.
///
/// A deleted or disabled access key is not replaced; the server runs without one.
pub async fn ensure_s3_key(client: &Client, file: &Path) -> bool {
    let Ok(existing) = Credentials::read(file) else { return false };
    if let Some((id, _)) = existing.s3_key() {
        let keys = client.access_keys().list(Some(existing.user())).await;
        return keys.is_ok_and(|keys| keys.iter().any(|key| key.id == *id && key.enabled));
    }
    let added = credentials::add_s3_key(client, existing.user(), file).await;
    added.inspect_err(|error| tracing::warn!("{}", chain(error))).is_ok()
}

/// Records URLs in the credentials file: the console's for `cairn console`, unless it is the default, and that of S3 for
/// `cairn status` and `cairn share`.
pub fn save_urls(console_url: Option<String>, s3_url: Option<String>, file: &Path) {
    let Ok(existing) = Credentials::read(file) else { return };
    let updated = existing.with_console_url(unless_default(console_url)).with_s3_url(s3_url);
    if let Err(error) = credentials::update(&updated, file) {
        tracing::warn!(
            error = chain(&error),
            "cannot add the server's URLs to the credentials file"
        );
    }
}

fn unless_default(console_url: Option<String>) -> Option<String> {
    console_url.filter(|url| *url != format!("http://{DEFAULT_CONSOLE}"))
}

/// Creates a console login URL for the file's user. A failure is only logged.
pub async fn login_url(client: &Client, url: &str, file: &Path) -> Option<String> {
    let user = Credentials::read(file).ok()?.user().clone();
    let link =
        credentials::console_login_url(client, url, &user, credentials::LOGIN_URL_LIFETIME).await;
    link.inspect_err(|error| tracing::warn!(%error, "cannot create a console login URL")).ok()
}

async fn has_operator(client: &Client) -> Result<bool, Error> {
    Ok(client.users().list(None).await?.iter().any(|user| user.role == Role::Operator))
}
