//! The operator's first command: a restore from everything that has survived, repeated as its refusals advise.

use super::{Operator, Printed};
use crate::{
    disasters::{Fate, Mistake, admin::BackupCopy, record::StateTimes},
    machine::{META_DIR, Machine},
    network::address,
};
use parking_lot::Mutex;
use recovery::restore::{self, Error, Plan, Request, Source};
use std::{path::PathBuf, sync::Arc};

impl Operator {
    /// Restores the cluster into the emptied directory of `node`.
    pub async fn restore(mut self, node: Machine) -> Result<Printed, String> {
        let observer = self.context.observer.clone();
        let note = move |line: &str| observer.note(format_args!("{line}"));
        let mut request = Request { sources: self.gather_sources(&node), accept_loss: false };
        let servers = self.remains.servers.iter().map(|it| Source::Server(address(it.name())));
        let servers = Vec::from_iter(servers);
        // Like one who passes the disks of the local machine, the operator may have to be asked for the others.
        let mut passed = if self.rng.one_in(4) { 1 } else { servers.len() };
        request.sources.extend_from_slice(&servers[..passed]);

        let config = node.meta_config(&self.context);
        let rng = Arc::new(Mutex::new(self.rng.fork("restore")));
        let environment = node.restore_environment(&self.context, rng);
        let restored = loop {
            let result = restore::restore(&request, &config, &environment, &note).await;
            node.device().lose(&environment.scratch);
            let Err(Error::Refused(refusal)) = result else { break result };
            note(&refusal.text(|_, _| "cairn restore ...".to_owned()));
            if passed < servers.len() {
                self.count("restores repeated with more servers");
                request.sources.extend_from_slice(&servers[passed..]);
                passed = servers.len();
            } else if refusal.plan.is_some() && !request.accept_loss {
                self.count("restores repeated to accept a loss");
                request.accept_loss = true;
            } else {
                self.count("restores without metadata");
                let config = |_volumes: usize| config.clone();
                break restore::restore_without_backup(&servers, &config, &environment, &note)
                    .await;
            }
        };
        let restored = restored.map_err(|error| format!("the restore failed: {error:?}"))?;
        let Some(plan) = restored.plan else { return Ok(Printed::default()) };
        note(&plan.text());
        let disagreements = restored.node.disagreements;
        disagreements.iter().for_each(|sentence| note(sentence));
        Ok(Printed {
            state_times: self.read_plan(&plan),
            source_times: plan.partitions.iter().map(|it| (it.partition, it.time)).collect(),
            lacks_master_key: disagreements.iter().any(|it| it.contains("master key is missing")),
            ..Printed::default()
        })
    }

    /// Empties `node`, and returns the directories and the backup files in any order.
    fn gather_sources(&mut self, node: &Machine) -> Vec<Source> {
        let mut sources = Vec::new();
        let survivors =
            if self.makes(Mistake::WithholdSurvivors) { &[] } else { &self.remains.nodes[..] };
        for survivor in survivors {
            let name = format!("saved-{}", survivor.name());
            let saved = Machine::meta(&name, &self.rng, &self.context.observer);
            saved.receive_directory(survivor);
            let seams = saved.seams(&self.context, Arc::new(Mutex::new(self.rng.fork(&name))));
            sources.push(Source::OnDisk(META_DIR.into(), seams));
        }
        node.wipe();
        for (number, backup) in self.remains.backups.iter().enumerate() {
            if let BackupCopy::File(bytes) | BackupCopy::DamagedFile(bytes) = &backup.copy {
                let file = PathBuf::from(format!("/backups/{number}"));
                node.receive_file(&file, bytes);
                sources.push(Source::Path(file));
            }
        }
        for last in 1..sources.len() {
            sources.swap(last, self.rng.below(last as u64 + 1) as usize);
        }
        sources
    }

    /// The times after which the plan says that changes may be lost.
    fn read_plan(&self, plan: &Plan) -> StateTimes {
        let has_older_copies = self.plan.nodes.iter().any(|it| matches!(it, Fate::RolledBack(_)));
        let mut times = StateTimes::new();
        for partition in &plan.partitions {
            let time = if self.makes(Mistake::OverlookPlan) {
                self.remains.time + 1
            } else if !partition.is_current {
                partition.complete_until
            } else if has_older_copies {
                // "As of the last change at TIME. If the cluster ran longer, they are older copies."
                partition.time
            } else {
                self.remains.time + 1
            };
            if partition.is_current && !self.remains.is_current(partition.partition) {
                self.count("partitions that pass for up to date");
            }
            times.insert(partition.partition, time);
        }
        times
    }
}
