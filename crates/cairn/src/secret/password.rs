//! The encrypted password in a credentials file that is on a data disk.
//!
//! The line `key` of such a file has the password encrypted under the cluster secret. Commands on the server's machine
//! get the secret from the disks, and so a single disk cannot log in.

use anyhow::{Context, Result};
use client::{Credentials, UserKey};
use model::Sealed;
use std::path::Path;
use transport::Secret;

/// Starts an encrypted password, and is the associated data of its encryption.
const PREFIX: &str = "encrypted-with-cluster-secret:";

pub fn is_encrypted(key: &UserKey) -> bool {
    key.reveal().starts_with(PREFIX)
}

pub fn encrypt(password: &UserKey, secret: &Secret) -> Result<UserKey> {
    let text = password.reveal().as_bytes();
    let sealed = secret.sealing_key().seal(rand::random(), PREFIX.as_bytes(), text);
    Ok(format!("{PREFIX}{}", hex::encode(sealed.0)).parse()?)
}

/// Uses only the active secret of a rotation.
pub fn decrypt_with_active(key: &UserKey, secret: &Secret) -> Option<UserKey> {
    let sealed = Sealed(hex::decode(key.reveal().strip_prefix(PREFIX)?).ok()?);
    let text = secret.sealing_key().open(PREFIX.as_bytes(), &sealed)?;
    str::from_utf8(&text).ok()?.parse().ok()
}

/// Tries each secret of a rotation.
pub fn decrypt(key: &UserKey, secret: &Secret) -> Option<UserKey> {
    let text = secret.reveal();
    let mut secrets = text.split_whitespace().filter_map(Secret::parse);
    secrets.find_map(|secret| decrypt_with_active(key, &secret))
}

/// Decrypts the password of credentials that were read from `file`, with the secret of that file's server.
pub fn unlock(credentials: &Credentials, file: &Path) -> Result<Credentials> {
    let own = file.canonicalize()?.with_file_name(super::FILE);
    let named = own.parent().and_then(crate::daemon::external_secret);
    let attempt = |secret: &Secret| decrypt(credentials.key(), secret);
    let read = |path: &Path| attempt(&super::read(path).ok()?);
    let password = named.as_deref().and_then(read);
    let password = password.or_else(|| super::try_fastest_disks(&own, attempt));
    let password = password.or_else(|| read(&own)).with_context(|| {
        format!(
            "the password in {} is encrypted, and the store's secret is not available here. Run \
             the command on the server, where it can read two data disks or the named secret. For \
             other machines, create a file there with `cairn user create NAME --role operator \
             --out FILE`",
            file.display()
        )
    })?;
    Ok(credentials.with_only_password(&password))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_opens_until_its_secret_is_retired() {
        let password = UserKey::generate([1; 32]);
        let secret = Secret::new([2; 32]);
        let key = encrypt(&password, &secret).unwrap();
        assert!(is_encrypted(&key) && !is_encrypted(&password));
        assert_eq!(decrypt(&key, &Secret::new([3; 32])), None);

        let swapped = secret.announce([3; 32]).swap().unwrap();
        assert_eq!(decrypt_with_active(&key, &swapped), None);
        assert_eq!(decrypt(&key, &swapped), Some(password));
    }
}
