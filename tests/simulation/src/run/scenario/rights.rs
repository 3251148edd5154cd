//! The scenario of rights: under faults, an operator denies what a user keeps requesting.

use super::{DoneCounter, OPERATOR, ScenarioRunner};
use crate::workload::ClientRole;
use futures::future::try_join_all;
use model::iam::Protocol;
use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

/// Faults last until the clients are done, unless they prevent that.
const FAULT_PERIOD: Duration = Duration::from_secs(40);

impl ScenarioRunner<'_, '_> {
    pub(super) fn deny_under_faults(&mut self) -> Result<(), String> {
        let (done, denied_at) = (DoneCounter::default(), Arc::new(OnceLock::new()));
        let (context, acknowledged) = (self.cluster.context.clone(), denied_at.clone());
        let observer = context.observer.clone();
        self.spawn_client(OPERATOR, &done, |operator| async move {
            operator.deny().await?;
            acknowledged.get_or_init(|| observer.now());
            Ok(())
        })?;
        let user = self.client_with_role("the denied user", ClientRole::Owner)?;
        self.spawn_client("client-0", &done, |_| async move {
            let protocols = [Protocol::S3, Protocol::Swift, Protocol::Native];
            let probes = protocols.map(|protocol| user.probe(&context, protocol, &denied_at));
            try_join_all(probes).await.map(drop)
        })?;
        self.inject_faults(FAULT_PERIOD, &done, 2)
    }
}
