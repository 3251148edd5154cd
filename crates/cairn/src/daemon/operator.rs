//! The first operator of a store in one process, and the file with its credentials.

use crate::{credentials, failure::chain};
use client::{Client, Credentials, Error, PublicKey, Role, UserKey, UserName};
use std::path::Path;

/// The name of the first operator.
const NAME: &str = "operator";

/// Sees to it that there is an operator, and that the file tells where the store is now. Whether
/// the file is there.
///
/// The file is written before the user is: after a crash in between, the next start makes the
/// user with the key in the file. A file that was moved away is not made again while there is an
/// operator, because its key would have to change.
pub async fn settle(
    client: &Client,
    address: &str,
    public_key: Option<PublicKey>,
    file: &Path,
) -> anyhow::Result<bool> {
    let map = client.cluster().map().await?;
    let others =
        map.nodes.iter().map(|node| node.address.as_str()).filter(|other| *other != address);
    let addresses: &Vec<_> = &[address].into_iter().chain(others).map(str::to_owned).collect();
    if !file.try_exists()? {
        if has_operator(client).await? {
            return Ok(false);
        }
        let (name, key): (UserName, _) = (NAME.parse()?, UserKey::generate(rand::random()));
        credentials::write(
            &Credentials::new(addresses, &name, &key).with_public_key(public_key),
            file,
        )?;
        client.users().create(&name, Role::Operator, &key).await?;
        return Ok(true);
    }
    let there = match Credentials::read(file) {
        Ok(there) => there,
        Err(error) => {
            // The store does not need it.
            tracing::warn!(error = chain(&error.into()), "the credentials are left as they are");
            return Ok(true);
        }
    };
    credentials::update(
        &there.at(addresses).with_public_key(public_key.or(there.public_key())),
        file,
    )?;
    let missing = matches!(client.users().show(there.user()).await, Err(Error::NotFound(_)));
    if missing && !has_operator(client).await? {
        client.users().create(there.user(), Role::Operator, there.key()).await?;
    }
    Ok(true)
}

/// Gives the file an access key for S3 if it has none. Whether its key works.
///
/// A key that was deleted or disabled stays so. The store serves without one.
pub async fn settle_s3_key(client: &Client, file: &Path) -> bool {
    let Ok(there) = Credentials::read(file) else { return false };
    if let Some((id, _)) = there.s3_key() {
        let keys = client.access_keys().list(Some(there.user())).await;
        return keys.is_ok_and(|keys| keys.iter().any(|key| key.id == *id && key.enabled));
    }
    let added = credentials::add_s3_key(client, there.user(), file).await;
    added.inspect_err(|error| tracing::warn!("{}", chain(error))).is_ok()
}

/// A link into the console for the user of the file. The store serves without one.
pub async fn link(client: &Client, url: &str, file: &Path) -> Option<String> {
    let user = Credentials::read(file).ok()?.user().clone();
    let link = credentials::console_link(client, url, &user, credentials::LINK_LIFE).await;
    link.inspect_err(|error| tracing::warn!(%error, "no link into the console was made")).ok()
}

async fn has_operator(client: &Client) -> Result<bool, Error> {
    Ok(client.users().list(None).await?.iter().any(|user| user.role == Role::Operator))
}
