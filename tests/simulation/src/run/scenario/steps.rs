//! The replacement scenario: a metadata node is replaced seven times while clients work. Each time, one node crashes in
//! the tick in which a different step is reached. Eight consecutive seeds cover each victim with both a power cut and a
//! process crash.

use super::{DoneCounter, SETTLE_TIMEOUT, ScenarioRunner};
use crate::replacement::{Replacement, Step, Victim};
use std::time::Duration;

impl ScenarioRunner<'_, '_> {
    pub(super) fn crash_at_each_step(&mut self, seed: u64) -> Result<(), String> {
        let (victim, loses_power) = (Victim::ALL[seed as usize % 4], seed % 8 < 4);
        for step in Step::ALL {
            self.rng = self.rng.fork("step");
            self.replace_with_a_crash(step, victim, loses_power)
                .map_err(|error| format!("{victim:?} at {step:?}: {error}"))?;
        }
        self.finish()
    }

    fn replace_with_a_crash(
        &mut self,
        step: Step,
        victim: Victim,
        loses_power: bool,
    ) -> Result<(), String> {
        let leaver = self.rng.pick(&self.names_of_metas()).cloned().unwrap_or_default();
        let names = vec![leaver.clone()];
        let replacement_done = self.spawn_operator_task(|worker, context| async move {
            worker.remove_nodes(&context, names).await?;
            worker.await_members(&context, 3, 3).await
        })?;
        let (done, clients) = (DoneCounter::default(), self.options.clients);
        for _ in 0..clients {
            let (name, replacement_done) =
                (format!("client-{}", self.cluster.clients.len()), replacement_done.clone());
            self.spawn_client(&name, &done, |worker| async move {
                while *replacement_done.lock() == 0 {
                    worker.work(1).await;
                }
                Ok(())
            })?;
        }
        let change = Replacement { joiner: self.cluster.add_meta(&self.rng, None), leaver };
        self.run_until("the step", SETTLE_TIMEOUT, &mut None, |cluster| {
            change.step(cluster) == Some(step)
        })?;
        let name = change.machine(victim, self.cluster).ok_or("no node has that role")?;
        if self.cluster.crash(&name, loses_power) {
            self.cluster.context.observer.count(&format!("crash of {victim:?} at {step:?}"));
        }
        // After a power cut, the machine stays off until after an election. A crashed process may return earlier.
        let millis = self.rng.within(if loses_power { 4000..8000 } else { 100..3000 });
        self.run_for(Duration::from_millis(millis), None)?;
        self.cluster.start(&name);
        self.run_until("the replacement to finish", SETTLE_TIMEOUT, &mut None, |_| {
            *done.lock() == clients
        })
    }
}
