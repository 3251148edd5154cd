//! The step of an upgrade that suspends the grants to the accounts which earlier releases have deleted.

use crate::{
    consensus::partition::RequestError,
    service::Services,
    storage::{
        grant_scan::{self, Accounts, GrantScan},
        scan_pool,
    },
};
use model::{Error, error_condition};
use std::time::Duration;

/// How long a request waits for the scan, which goes on without the request.
const MAX_WAIT: Duration = Duration::from_secs(3);

impl Services {
    /// Suspends the grants to names that have no account. In a large cluster, the caller must repeat this.
    pub(super) async fn suspend_grants_of_former_accounts(&self) -> Result<(), RequestError> {
        let finish = async {
            let mut running = self.node.grant_scan.lock().await;
            let task = running.get_or_insert_with(|| {
                let services = self.clone();
                tokio::spawn(
                    scan_pool::WORKERS.run(async move { services.scan_and_suspend().await }),
                )
            });
            let result = task.await;
            *running = None;
            result.map_err(|_| Error::unavailable("the metadata node is stopping"))?
        };
        match tokio::time::timeout(MAX_WAIT, finish).await {
            Ok(result) => result,
            Err(_) => Err(error_condition::upgrade_continues().into()),
        }
    }

    async fn scan_and_suspend(&self) -> Result<(), RequestError> {
        self.node.catch_up_data(|_| true).await?;
        let mut named = Accounts::new();
        for partition in self.node.data_partitions() {
            let mut next = Some(GrantScan::START);
            while let Some(scan) = next {
                next = scan.step(&*partition.local_view(), &mut named)?;
                tokio::task::yield_now().await;
            }
        }
        for command in grant_scan::suspensions(named) {
            self.propose(self.node.directory(), &self.new_request_id(), command).await?;
        }
        Ok(())
    }
}
