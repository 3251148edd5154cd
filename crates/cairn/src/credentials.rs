//! Writes the [`Credentials`] file, and creates access keys and console login URLs for its user.

use crate::config::ServerSettings;
use anyhow::Context;
use client::{AccessKeyId, Client, Credentials, SecretKey, UserName};
use model::level::CREDENTIAL_FIELDS;
use operator::ClientExt;
use std::{fs::DirBuilder, os::unix::fs::DirBuilderExt, path::Path, time::Duration};

/// Gives the file at `path` fields in place of comments, once no older release may have to read it: not in a rolling
/// upgrade, and not in the directory of a server that can be rolled back. The client must have fetched the map.
pub fn in_current_format(credentials: Credentials, client: &Client, path: &Path) -> Credentials {
    let may_roll_back = path.with_file_name(format!("meta-before-{CREDENTIAL_FIELDS}")).exists();
    if may_roll_back || client.known_level() < CREDENTIAL_FIELDS {
        return credentials;
    }
    credentials.with_fields()
}

/// Writes a new file that only its owner can read, creating the directory if necessary.
pub fn write(credentials: &Credentials, path: &Path) -> anyhow::Result<()> {
    if let Some(directory) = path.parent().filter(|directory| !directory.exists()) {
        let created = DirBuilder::new().recursive(true).mode(0o700).create(directory);
        created.with_context(|| format!("cannot create the directory {}", directory.display()))?;
    }
    transport::write_private(path, &credentials.reveal())?;
    Ok(())
}

/// Atomically replaces the file, unless it already has these credentials.
pub fn update(credentials: &Credentials, path: &Path) -> anyhow::Result<()> {
    if Credentials::read(path).is_ok_and(|existing| existing == *credentials) {
        return Ok(());
    }
    let temporary = path.with_extension("toml.new");
    match std::fs::remove_file(&temporary) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            return Err(error).with_context(|| format!("cannot remove {}", temporary.display()));
        }
        _ => {}
    }
    write(credentials, &temporary)?;
    std::fs::rename(&temporary, path).with_context(|| format!("cannot write {}", path.display()))
}

/// Logs the command that replaces the missing credentials file of the server at `address`.
pub fn log_replacement(file: &Path, config: &ServerSettings, address: &str) {
    let secret = config.secret.clone().unwrap_or_else(|| file.with_file_name("secret"));
    let command = Credentials::command_to_replace(file, Some(&secret), address);
    tracing::warn!(
        "{} is missing. Unless you moved it, create another operator with `{command}`",
        file.display()
    );
}

/// Generates an access key ID and a secret key.
pub fn random_s3_key() -> (AccessKeyId, SecretKey) {
    (AccessKeyId::generate(rand::random()), SecretKey::generate(rand::random()))
}

/// The default lifetime of a console login URL.
pub const LOGIN_URL_LIFETIME: Duration = Duration::from_secs(3600);

/// The console's URL in the credentials of a server that has found the console's port busy.
pub const NO_CONSOLE: &str = "none";

/// Creates a single-use login URL for the console at `url`. The code is in the URL's fragment, so it reaches
/// no log or proxy.
pub async fn console_login_url(
    client: &Client,
    url: &str,
    user: &UserName,
    lifetime: Duration,
) -> Result<String, client::Error> {
    let code =
        client.cluster().create_login_code(&client.users().show(user).await?, lifetime).await?;
    Ok(format!(
        "{url}/enter#{}.{:032x}",
        s3::query::escape(&user.to_string()),
        u128::from_be_bytes(code)
    ))
}

/// Creates an S3 access key for `user`, and saves it in the credentials file at `path`.
pub async fn add_s3_key(client: &Client, user: &UserName, path: &Path) -> anyhow::Result<()> {
    let (id, secret) = random_s3_key();
    client.access_keys().create(user, &id, &secret, None).await.with_context(|| {
        let path = path.display();
        format!(
            "cannot add an S3 access key to {path}; add one with `cairn key create {user} --save \
         {path}`"
        )
    })?;
    save_s3_key(client, &id, &secret, path).await
}

/// Writes a new access key into the credentials file. If that fails, deletes the access key, because nobody has its
/// secret.
pub async fn save_s3_key(
    client: &Client,
    id: &AccessKeyId,
    secret: &SecretKey,
    path: &Path,
) -> anyhow::Result<()> {
    let save = async {
        let mut credentials = Credentials::read(path)?.with_s3_key(id, secret);
        if credentials.public_key().is_none() {
            credentials = credentials.with_public_key(Some(client.public_key().await?));
        }
        update(&in_current_format(credentials, client, path), path)
    };
    let saved: anyhow::Result<()> = save.await;
    if saved.is_err() && client.access_keys().delete(id).await.is_err() {
        return saved.context(format!("the new key is unused: run `cairn key delete {id}`"));
    }
    saved
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::UserKey;

    #[test]
    fn update_replaces_the_file_but_write_does_not() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("new").join(Credentials::FILE);
        let (user, key) = ("acme:alice".parse().unwrap(), UserKey::generate([3; 32]));
        let one_address = Credentials::new(&["127.0.0.1:1".to_owned()], &user, &key);
        update(&one_address, &path).unwrap();
        assert_eq!(Credentials::read(&path).unwrap(), one_address);
        let two_addresses = one_address.at(&["a:1".to_owned(), "b:2".to_owned()]);
        update(&two_addresses, &path).unwrap();
        assert_eq!(Credentials::read(&path).unwrap(), two_addresses);
        assert!(write(&two_addresses, &path).is_err(), "never overwritten by `user create --out`");
    }
}
