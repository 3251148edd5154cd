//! `cairn restore` and `cairn rescue`.

use super::{
    backup::summary,
    sources::{Machine, explain, is_address, is_server, request, shell_words},
};
use crate::{
    arguments::{RescueCommand, RestoreOptions},
    command::common::readiness,
    config::{ClusterTls, fitting_policy},
    daemon::{DataDir, restore_server_files, shell_quote},
    failure::usage,
    output::Output,
};
use diagnosis::outage::Readiness;
use disk::OsDisk;
use futures::future::BoxFuture;
use model::PolicyName;
use recovery::restore::{self, Error, Restored};
use std::{
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};
use transport::Secret;

pub async fn rescue(command: RescueCommand, output: Output) -> anyhow::Result<()> {
    if let Some(source) = command.sources.iter().find(|it| !it.exists() && !is_server(it)) {
        return Err(usage!(
            "{} is neither a directory nor an address (HOST:PORT)",
            source.display()
        ));
    }
    run(command.sources, command.options, output).await
}

pub async fn run(
    sources: Vec<PathBuf>,
    options: RestoreOptions,
    output: Output,
) -> anyhow::Result<()> {
    if !is_address(&options.address) {
        let address = &options.address;
        return Err(usage!("{address:?} is not an address: write HOST:PORT, as in meta1:7800"));
    }
    let order = RestoreOrder { sources, options };
    order.check_running_survivors(output).await?;
    if order.options.plan {
        return Box::pin(order.show_plan(output)).await;
    }
    let is_new = !order.options.data.exists();
    let data = DataDir::open(&order.options.data)?;
    let restored = Box::pin(order.restore(data.path(), output)).await;
    if restored.is_err() && is_new {
        // A refusal leaves nothing behind that the daemon's user could not open.
        let _ = std::fs::remove_file(data.path().join("lock"));
        let _ = std::fs::remove_dir(data.path());
    }
    let restored = restored?;
    if let Some(copy) = &restored.copy {
        restore_server_files(copy, &order.options.data)?;
    }
    if let Some(plan) = &restored.plan {
        output.note(&plan.text());
    }
    Ok(output.show(&restored, |restored| report(restored, data.path(), &order.options.address))?)
}

struct RestoreOrder {
    sources: Vec<PathBuf>,
    options: RestoreOptions,
}

impl RestoreOrder {
    /// A server that is given by its address supplies only its volumes, although its own metadata may be the newest.
    async fn check_running_survivors(&self, output: Output) -> anyhow::Result<()> {
        for source in self.sources.iter().filter(|source| is_server(source)) {
            let address = source.to_string_lossy();
            if !readiness::probe(&address).await.is_waiting_survivor() {
                continue;
            }
            let warning = format!(
                "{address} still has its metadata, which may be newer than any backup: stop that \
                 server, and pass its data directory, or a copy of it, in place of its address"
            );
            anyhow::ensure!(
                self.options.accept_loss,
                "nothing was written, because {warning}. To give that metadata up, add --accept-loss"
            );
            output.note(&format!("warning: {warning}"));
        }
        Ok(())
    }

    async fn show_plan(&self, output: Output) -> anyhow::Result<()> {
        let machine = self.machine()?;
        let request = request(&self.sources, self.options.accept_loss);
        let note = |line: &str| output.note(line);
        let plan = restore::plan(&request, &machine.environment, &note).await;
        let plan = plan.map_err(|error| self.explain(error))?;
        let command = self.command(&[], self.options.accept_loss);
        Ok(output.show(&plan, |plan| format!("{}\nNext: `{command}`", plan.text()))?)
    }

    async fn restore(&self, data: &Path, output: Output) -> anyhow::Result<Restored> {
        if self.is_occupied() {
            anyhow::bail!(
                "the data directory {} is not empty, and a restore never overwrites data: specify \
                 a new directory, or move it aside. If it has metadata, this command adds it to the \
                 sources: `{}`",
                data.display(),
                self.command(&[], self.options.accept_loss)
            );
        }
        let machine = self.machine()?;
        let request = request(&self.sources, self.options.accept_loss);
        let note = |line: &str| output.note(line);
        // The default policy and the number of partitions apply only to empty metadata.
        let any_policy: PolicyName = "EC42".parse()?;
        let config = |volumes: usize| {
            let policy = fitting_policy(volumes).parse().unwrap_or_else(|_| any_policy.clone());
            let mut config = meta::Config::new(data.into(), self.options.address.clone(), policy);
            config.partitions = self.options.partitions.unwrap_or(config.partitions);
            config
        };
        let environment = &machine.environment;
        let restored = if self.options.without_backup {
            restore::restore_without_backup(&request.sources, &config, environment, &note).await
        } else {
            restore::restore(&request, &config(0), environment, &note).await
        };
        restored.map_err(|error| self.explain(error))
    }

    fn machine(&self) -> anyhow::Result<Machine> {
        let mut machine = self.machine_for_sources()?;
        machine.environment.probe = Some(probe);
        Ok(machine)
    }

    fn machine_for_sources(&self) -> anyhow::Result<Machine> {
        if !self.sources.iter().any(|source| is_server(source)) {
            return Machine::new(&self.options.data, None);
        }
        let file = self.options.secret.clone().or_else(|| self.secret_of_server());
        let file = file.ok_or_else(|| {
            usage!("contacting chunk servers requires the cluster's secret: add --secret FILE")
        })?;
        let tls = self.options.cluster_tls.unwrap_or_default();
        Machine::new(&self.options.data, Some((Secret::read(&file)?, tls)))
    }

    /// The secret of the `cairn server` whose `meta` directory is restored.
    fn secret_of_server(&self) -> Option<PathBuf> {
        let data = &self.options.data;
        Some(data.with_file_name("secret")).filter(|file| data.ends_with("meta") && file.exists())
    }

    fn is_occupied(&self) -> bool {
        let data = &self.options.data;
        data.is_dir()
            && matches!(
                meta::backup::check_is_empty(&OsDisk, data),
                Err(meta::Error::Identity { .. })
            )
    }

    fn explain(&self, mut error: Error) -> anyhow::Error {
        // This server cannot start before the restore, so its volumes are given as directories.
        if let Error::Refused(refusal) = &mut error
            && self.sources.iter().any(|source| source.is_dir())
        {
            refusal.servers.retain(|server| *server != self.options.address);
        }
        explain(error, |servers, accept_loss| self.command(servers, accept_loss))
    }

    /// This order as a command that can be pasted, with further servers among the sources.
    fn command(&self, servers: &[String], accept_loss: bool) -> String {
        let options = &self.options;
        let mut sources = self.sources.clone();
        let mut words = Vec::new();
        if self.is_occupied() {
            let aside = self.move_target_aside(&mut sources);
            words.push(format!("mv {} &&", shell_words(&[&options.data, &aside])));
        }
        sources.extend(servers.iter().map(PathBuf::from));
        words.push(format!("cairn restore {}", shell_words(&sources)));
        if sources.iter().any(|source| is_server(source)) {
            match &options.secret {
                Some(file) => words.push(format!("--secret {}", shell_quote(file))),
                None if self.secret_of_server().is_some() => {}
                None => words.push("--secret SECRET_FILE".to_owned()),
            }
            words.extend(options.cluster_tls.and_then(ClusterTls::option));
        }
        words.push(format!("--data {}", shell_quote(&options.data)));
        words.push(format!("--address {}", shell_words(&[&options.address])));
        words.extend(options.without_backup.then(|| "--without-backup".to_owned()));
        words.extend(options.partitions.map(|count| format!("--partitions {count}")));
        words.extend(accept_loss.then(|| "--accept-loss".to_owned()));
        words.join(" ")
    }

    /// Returns a free name beside the target. If the target is a member's directory, that name joins the sources.
    fn move_target_aside(&self, sources: &mut Vec<PathBuf>) -> PathBuf {
        let data = &self.options.data;
        let name = data.file_name().unwrap_or_default().to_string_lossy();
        let mut aside = data.with_file_name(format!("{name}-old"));
        let mut number = 1;
        while aside.exists() {
            number += 1;
            aside = data.with_file_name(format!("{name}-old{number}"));
        }
        if meta::cluster_of(&OsDisk, data).is_some() && !self.options.without_backup {
            let target = data.canonicalize().ok();
            let is_target = |path: PathBuf| path.canonicalize().ok() == target;
            sources.retain(|source| !is_target(source.clone()) && !is_target(source.join("meta")));
            sources.insert(0, aside.clone());
        }
        aside
    }
}

fn probe(address: String) -> BoxFuture<'static, Readiness> {
    Box::pin(async move { readiness::probe(&address).await })
}

fn report(restored: &Restored, data: &Path, address: &str) -> String {
    let node = &restored.node;
    let mut lines = vec![match &node.backup {
        Some(backup) => format!("restored {}\nAll temporary keys have ended.", summary(backup)),
        None => format!("restored cluster {} without metadata", node.cluster),
    }];
    if !node.disagreements.is_empty() {
        lines.push(
            "The partitions are of different ages. Once the cluster runs, check this:".to_owned(),
        );
        lines.extend(node.disagreements.iter().map(|sentence| format!("  - {sentence}")));
    }
    let dir = shell_quote(data);
    if let Some(parent) = data.parent().filter(|parent| is_of_other_user(parent, data)) {
        let parent = shell_quote(parent);
        lines.push(format!(
            "Give the directory to the daemon: `chown -R --reference {parent} {dir}`"
        ));
    }
    lines.push(format!(
        "Start `cairn server` if this is its `meta` directory. Otherwise start the node with the old \
         cluster's secret:\n  cairn meta --data {dir} --listen {address} --secret FILE"
    ));
    lines.push(
        "On every other machine, first stop the old metadata node and move its directory aside. \
         Otherwise the volumes wait ten minutes for the old cluster."
            .to_owned(),
    );
    lines.push("Next: start the servers, and run `cairn recovery show --wait 1h`".to_owned());
    lines.join("\n")
}

/// Whether root has restored into a directory of the daemon's user.
fn is_of_other_user(parent: &Path, data: &Path) -> bool {
    let owner = |path: &Path| path.metadata().ok().map(|metadata| metadata.uid());
    owner(data) == Some(0) && owner(parent).is_some_and(|owner| owner != 0)
}
