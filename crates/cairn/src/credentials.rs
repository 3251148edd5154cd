//! Writing the file that [`Credentials`] are read from, and making access keys and links for its user.

use anyhow::Context;
use client::{AccessKeyId, Client, Credentials, SecretKey, UserName};
use std::{fs::DirBuilder, os::unix::fs::DirBuilderExt, path::Path, time::Duration};

/// Writes a new file, which only its owner can read, in a directory that is made for it if there
/// is none.
pub fn write(credentials: &Credentials, path: &Path) -> anyhow::Result<()> {
    if let Some(directory) = path.parent().filter(|directory| !directory.exists()) {
        let made = DirBuilder::new().recursive(true).mode(0o700).create(directory);
        made.with_context(|| format!("cannot make the directory {}", directory.display()))?;
    }
    transport::write_private(path, &credentials.reveal())?;
    Ok(())
}

/// Writes the file anew unless it has these credentials already. Readers see the old file until the
/// new one is complete.
pub fn update(credentials: &Credentials, path: &Path) -> anyhow::Result<()> {
    if Credentials::read(path).is_ok_and(|there| there == *credentials) {
        return Ok(());
    }
    let new = path.with_extension("toml.new");
    match std::fs::remove_file(&new) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            return Err(error).with_context(|| format!("cannot remove {}", new.display()));
        }
        _ => {}
    }
    write(credentials, &new)?;
    std::fs::rename(&new, path).with_context(|| format!("cannot write {}", path.display()))
}

/// Both halves of a new access key.
pub fn random_s3_key() -> (AccessKeyId, SecretKey) {
    (AccessKeyId::generate(rand::random()), SecretKey::generate(rand::random()))
}

/// How long a link into the console is good, unless the operator says.
pub const LINK_LIFE: Duration = Duration::from_secs(3600);

/// A link that logs a user in to the console at `url`, once. Behind `#`, its code reaches no log and no proxy.
pub async fn console_link(
    client: &Client,
    url: &str,
    user: &UserName,
    life: Duration,
) -> Result<String, client::Error> {
    let code = client.cluster().create_login_code(&client.users().show(user).await?, life).await?;
    Ok(format!(
        "{url}/enter#{}.{:032x}",
        s3::query::escape(&user.to_string()),
        u128::from_be_bytes(code)
    ))
}

/// Creates an access key for the user of a file, and writes it there.
pub async fn add_s3_key(client: &Client, user: &UserName, path: &Path) -> anyhow::Result<()> {
    let (id, secret) = random_s3_key();
    client.access_keys().create(user, &id, &secret, None).await.with_context(|| {
        let path = path.display();
        format!("{path} got no access key for S3; `cairn key create {user} --save {path}` adds one")
    })?;
    save_s3_key(client, &id, &secret, path).await
}

/// Writes a new access key into the file. If that fails, the key is deleted: nobody has its secret.
pub async fn save_s3_key(
    client: &Client,
    id: &AccessKeyId,
    secret: &SecretKey,
    path: &Path,
) -> anyhow::Result<()> {
    let read = Credentials::read(path).map_err(anyhow::Error::from);
    let saved = read.and_then(|there| update(&there.with_s3_key(id, secret), path));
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
    fn credentials_follow_the_address_and_are_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("new").join(Credentials::FILE);
        let (user, key) = ("acme:alice".parse().unwrap(), UserKey::generate([3; 32]));
        let one = Credentials::new(&["127.0.0.1:1".to_owned()], &user, &key);
        update(&one, &path).unwrap();
        assert_eq!(Credentials::read(&path).unwrap(), one);
        let many = one.at(&["a:1".to_owned(), "b:2".to_owned()]);
        update(&many, &path).unwrap();
        assert_eq!(Credentials::read(&path).unwrap(), many);
        assert!(write(&many, &path).is_err(), "never overwritten by `user create --out`");
    }
}
