//! KMS keys, which wrap the data keys of objects (SSE-KMS).

use crate::{AccountName, Error, ErrorKind, Sealed, Subject};
use serde::{Deserialize, Serialize};

/// A named series of wrapping keys. Once it can have data, it cannot be deleted, because that would destroy data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KmsKey {
    /// The account that may use the key.
    pub account: AccountName,
    /// The name within the account.
    pub name: String,
    /// The number within the account, by which sealed data keys refer to the key. Set by the store.
    pub number: u32,
    /// Changes with each write; 0 before the first. A write succeeds only with the stored revision.
    pub revision: u64,
    /// The creation time, in microseconds since 1970. Set by the store.
    pub created: u64,
    /// Whether the key can be used.
    pub enabled: bool,
    /// The Vault and its transit key, as `NAME/KEY`; `None` for a built-in key.
    pub vault: Option<String>,
    /// The versions from 1 on. The store does not interpret their bytes.
    pub versions: Vec<Sealed>,
}

/// Selects one of an account's KMS keys.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum KmsKeyRef {
    /// The key with this name.
    Name(String),
    /// The key with this number.
    Number(u32),
}

impl KmsKey {
    /// Maximum number of keys in an account.
    pub const MAX_KEYS: u32 = 1000;

    /// Maximum number of versions of a key.
    pub const MAX_VERSIONS: usize = 1000;

    /// An enabled key without versions, which is not stored yet.
    pub fn new(account: AccountName, name: &str) -> Self {
        Self {
            account,
            name: name.to_owned(),
            number: 0,
            revision: 0,
            created: 0,
            enabled: true,
            vault: None,
            versions: Vec::new(),
        }
    }

    /// The version with this number, counted from 1.
    pub fn version(&self, number: u32) -> Option<&Sealed> {
        self.versions.get(number.checked_sub(1)? as usize)
    }

    /// Whether the key is in Vault, which has generated none of its versions. No data can be under such a key.
    pub fn is_unused(&self) -> bool {
        self.vault.is_some() && self.versions.iter().all(|version| version.0.is_empty())
    }

    /// Rejects an invalid name, and values that exceed the limits.
    pub fn check(&self) -> Result<(), Error> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_./-".contains(&byte);
        if !(1..=128).contains(&self.name.len()) || !self.name.bytes().all(is_allowed) {
            return Err(Error::invalid(
                "a KMS key's name must have 1 to 128 letters, digits or characters of _./-",
            ));
        }
        if self.name.starts_with("alias/") {
            return Err(Error::invalid("a KMS key's name must not begin with alias/"));
        }
        // The transit key becomes a segment of a URL's path.
        let is_word =
            |word: &str| !word.is_empty() && !word.starts_with('.') && word.bytes().all(is_allowed);
        if let Some(vault) = &self.vault
            && !vault.split('/').map(is_word).eq([true, true])
        {
            return Err(Error::invalid(
                "name a key at Vault as NAME/KEY: each with letters, digits or characters of _.-, \
                 and no leading dot",
            ));
        }
        let lengths = self.versions.iter().map(|version| version.0.len());
        if lengths.chain(self.vault.as_ref().map(String::len)).any(|length| length > 512) {
            return Err(Error::invalid(
                "a KMS key's name at Vault, and each of its versions, must have at most 512 bytes",
            ));
        }
        if self.versions.len() > Self::MAX_VERSIONS {
            let max = Self::MAX_VERSIONS;
            let message = format!("a KMS key can have {max} versions: create another key");
            return Err(Error::new(ErrorKind::Exhausted, Subject::Request, message));
        }
        Ok(())
    }
}
