//! Owner, access list and encryption of an object. Gateways enforce them; the store keeps them.

use crate::{AccountName, Error, Sealed};
use serde::{Deserialize, Serialize};

/// Most grants of an access list.
pub const MAX_GRANTS: usize = 100;

/// Bytes of a sealed data key: nonce, key and tag.
const SEALED_KEY_BYTES: usize = 12 + 32 + 16;

/// Owner, access list and encryption of a new version or an upload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Protection {
    /// The account that owns it, unless that is the container's.
    pub owner: Option<AccountName>,
    /// Its access list. Without one the owner has full control; an empty one grants nothing.
    pub grants: Option<Vec<Grant>>,
    /// The key of its content, if a gateway encrypted that.
    pub encryption: Option<Encryption>,
}

/// An entry of an access list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// Those who get the permission.
    pub grantee: Grantee,
    /// The permission.
    pub permission: Permission,
}

/// Those who get a permission.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Grantee {
    /// The users of an account.
    Account(AccountName),
    /// Everybody, without a signature too.
    AllUsers,
    /// Everybody who signs a request.
    AuthenticatedUsers,
    /// S3's group that delivers access logs. It has no members here.
    LogDelivery,
}

/// A permission of S3's access lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Permission {
    /// Reading an object, or listing a bucket.
    Read,
    /// Storing and deleting the objects of a bucket.
    Write,
    /// Reading the access list.
    ReadAcp,
    /// Changing the access list.
    WriteAcp,
    /// All of these.
    FullControl,
}

/// The key of an encrypted content.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Encryption {
    /// The holder of the key that opens the seal.
    pub by: KeyHolder,
    /// The data key.
    pub key: Sealed,
}

/// The holder of the key under which a data key is sealed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum KeyHolder {
    /// The client, which sends it with each request.
    Customer,
    /// The cluster: it is the master key.
    Cluster,
}

impl Protection {
    /// Whether nothing is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Refuses values that are out of bounds.
    pub fn check(&self) -> Result<(), Error> {
        if self.grants.as_ref().is_some_and(|grants| grants.len() > MAX_GRANTS) {
            return Err(Error::invalid(format!("an access list has at most {MAX_GRANTS} grants")));
        }
        if self.encryption.as_ref().is_some_and(|it| it.key.0.len() != SEALED_KEY_BYTES) {
            return Err(Error::invalid(format!("a sealed data key has {SEALED_KEY_BYTES} bytes")));
        }
        Ok(())
    }
}
