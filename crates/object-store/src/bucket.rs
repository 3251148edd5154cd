//! The address of a bucket, and the client that reaches it.

use cairn_client::{AccountName, Client, ContainerName};
use std::fmt;

/// One bucket as an [`ObjectStore`](object_store::ObjectStore). Clones share the client's connections.
#[derive(Clone)]
pub struct CairnStore {
    pub(crate) client: Client,
    pub(crate) account: AccountName,
    pub(crate) bucket: ContainerName,
}

impl fmt::Display for CairnStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cairn({}/{})", self.account, self.bucket)
    }
}

impl fmt::Debug for CairnStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
