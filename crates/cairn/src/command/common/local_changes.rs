//! Says that a change of users or rights holds only at this site, if the account's source is another one.

use super::session;
use crate::output::{Output, printable};
use client::Client;
use model::AccountName;
use operator::ClientExt;

/// The accounts that this site has a copy of, each with what the site had beyond that copy before a command.
#[derive(Default)]
pub struct LocalChanges(Vec<(AccountName, Vec<String>)>);

impl LocalChanges {
    /// Only an operator may ask. A failure must not keep a revocation from taking effect.
    pub async fn read(client: &Client) -> Self {
        let mut all = Vec::new();
        if session::is_operator(client) {
            let mirrors = client.sites().list(None).await.unwrap_or_default().mirrors;
            for mirror in mirrors.into_iter().filter(|mirror| mirror.role.follows()) {
                let changes = client.sites().local_changes(&mirror.account, None).await;
                all.push((mirror.account, changes.unwrap_or_default()));
            }
        }
        Self(all)
    }

    /// Warns of each change since [`Self::read`].
    pub async fn warn(self, client: &Client, output: Output) {
        for (account, before) in self.0 {
            let changes = client.sites().local_changes(&account, None).await.unwrap_or_default();
            for change in changes.iter().filter(|change| !before.contains(change)) {
                output.warning(&printable(&format!(
                    "{change} only at this site, which has a copy of account {account}: the source is unchanged"
                )));
            }
        }
    }
}
