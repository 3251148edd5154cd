//! A metadata node is replaced seven times while clients work. Each time one node crashes in the tick in which
//! another step of the change is seen. Eight seeds in a row have each victim lose its power and its process.

use super::{Flag, Life, SETTLE};
use crate::replacement::{Replacement, Step, Victim};
use std::time::Duration;

impl Life<'_, '_> {
    pub(super) fn crash_at_each_step(&mut self, seed: u64) -> Result<(), String> {
        let (victim, power) = (Victim::ALL[seed as usize % 4], seed % 8 < 4);
        for step in Step::ALL {
            self.rng = self.rng.fork("step");
            self.replace_with_a_crash(step, victim, power)
                .map_err(|error| format!("{victim:?} at {step:?}: {error}"))?;
        }
        self.finish()
    }

    fn replace_with_a_crash(
        &mut self,
        step: Step,
        victim: Victim,
        power: bool,
    ) -> Result<(), String> {
        let leaver = self.rng.pick(&self.names_of_metas()).cloned().unwrap_or_default();
        let names = vec![leaver.clone()];
        let changed = self.begin(|worker, site| async move {
            worker.dismiss(&site, names).await?;
            worker.await_members(&site, 3, 3).await
        })?;
        let (done, clients) = (Flag::default(), self.options.clients);
        for _ in 0..clients {
            let (name, changed) =
                (format!("client-{}", self.cluster.clients.len()), changed.clone());
            self.client(&name, &done, |worker| async move {
                while *changed.lock() == 0 {
                    worker.work(1).await;
                }
                Ok(())
            })?;
        }
        let change = Replacement { joiner: self.cluster.add_meta(&self.rng, None), leaver };
        self.until("the step", SETTLE, &mut None, |cluster| change.step(cluster) == Some(step))?;
        let name = change.machine(victim, self.cluster).ok_or("no node has that part")?;
        if self.cluster.crash(&name, power) {
            self.cluster.site.observer.count(&format!("crash of {victim:?} at {step:?}"));
        }
        // A machine stays off until after an election. A process may be back before one.
        let millis = self.rng.within(if power { 4000..8000 } else { 100..3000 });
        self.pass(Duration::from_millis(millis), None)?;
        self.cluster.start(&name);
        self.until("the end of the change", SETTLE, &mut None, |_| *done.lock() == clients)
    }
}
