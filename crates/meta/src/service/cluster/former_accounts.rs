//! A step of the upgrade to the feature level that introduces suspensions.
//!
//! Earlier releases deleted an account, but left the grants to its name in force. Whoever got that name next would
//! inherit them. This step scans all partitions for such grants, and suspends them.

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
    /// Suspends the grants to names that have no account. If the scan takes longer than [`MAX_WAIT`], the caller must
    /// repeat the request, which then waits for the same scan.
    pub(super) async fn suspend_grants_of_former_accounts(&self) -> Result<(), RequestError> {
        let wait_for_scan = async {
            let mut running_scan = self.node.grant_scan.lock().await;
            let task = running_scan.get_or_insert_with(|| {
                let services = self.clone();
                tokio::spawn(
                    scan_pool::WORKERS.run(async move { services.scan_and_suspend().await }),
                )
            });
            let result = task.await;
            *running_scan = None;
            result.map_err(|_| Error::unavailable("the metadata node is stopping"))?
        };
        match tokio::time::timeout(MAX_WAIT, wait_for_scan).await {
            Ok(result) => result,
            Err(_) => Err(error_condition::upgrade_continues().into()),
        }
    }

    async fn scan_and_suspend(&self) -> Result<(), RequestError> {
        self.node.catch_up_data().await?;
        let mut accounts = Accounts::new();
        for partition in self.node.data_partitions() {
            let mut next = Some(GrantScan::START);
            while let Some(scan) = next {
                next = scan.step(&*partition.local_view(), &mut accounts)?;
                tokio::task::yield_now().await;
            }
        }
        for command in grant_scan::suspensions(accounts) {
            self.propose(self.node.directory(), &self.new_request_id(), command).await?;
        }
        Ok(())
    }
}
