//! The bucket that a command names.

use crate::output::{Output, printable};
use client::{Client, admin::Replication};
use model::{AccountName, ContainerName, ErrorKind, ReplicationStatus, Subject};
use sites::orders::{self, OrderError};

pub struct Bucket {
    pub client: Client,
    pub replication: Replication,
    pub account: AccountName,
    pub name: ContainerName,
    pub output: Output,
    pub on_wait: Box<dyn Fn(&str) + Send + Sync>,
}

impl Bucket {
    /// An error whose message continues "bucket NAME".
    pub fn error(&self, kind: ErrorKind, text: &str) -> anyhow::Error {
        model::Error::new(kind, Subject::Container, format!("bucket {} {text}", self.name)).into()
    }

    /// The name and the account as arguments, for a command in a message.
    pub fn arguments(&self) -> String {
        let name = model::text::shell_word(self.name.as_str());
        printable(&format!("{name} -a {}", model::text::shell_word(self.account.as_str())))
    }

    /// The procedures that wait for the bucket's job.
    pub fn orders(&self) -> orders::Bucket<'_> {
        orders::Bucket::new(&self.client, &self.account, &self.name, &*self.on_wait)
    }

    /// The status of a bucket that must have a rule.
    pub async fn source(&self) -> anyhow::Result<ReplicationStatus> {
        self.orders().source().await.map_err(order_error)
    }
}

/// The inner error, from whose type the exit code follows.
pub fn order_error(error: OrderError) -> anyhow::Error {
    match error {
        OrderError::Refused(error) => error.into(),
        OrderError::Cluster(error) => error.into(),
        OrderError::Failed(why) => anyhow::Error::msg(why),
    }
}
