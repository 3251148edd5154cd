//! The scenario in which a test's [script](crate::script) decides everything.

use super::{DoneCounter, OPERATOR, SETTLE_TIMEOUT, ScenarioRunner};
use crate::script::{Orders, ScriptBody, ScriptedCluster};

impl ScenarioRunner<'_, '_> {
    pub(super) fn play(&mut self, script: ScriptBody) -> Result<(), String> {
        let (done, orders) = (DoneCounter::default(), Orders::default());
        let volumes = self.cluster.volumes();
        let scripted = ScriptedCluster::new(self.cluster, self.rng.fork("script"), orders.clone());
        self.spawn_client(OPERATOR, &done, |worker| async move {
            worker.await_volumes(volumes).await;
            script(scripted).await;
            Ok(())
        })?;
        self.run_until("the script to end", SETTLE_TIMEOUT, &mut None, |cluster| {
            orders.execute_due(cluster);
            *done.lock() == 1
        })
    }
}
