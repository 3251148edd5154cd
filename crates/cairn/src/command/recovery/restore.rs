//! `cairn restore`.

use super::{
    replacement::{Replacement, free_name, is_replaceable},
    restore_report::report,
    sources::{Machine, explain, is_address, is_server, request, shell_words},
};
use crate::{
    arguments::RestoreOptions,
    command::common::readiness,
    daemon::{DataDir, restore_server_files, shell_quote},
    failure::usage,
    output::Output,
    secret,
};
use diagnosis::outage::Readiness;
use disk::OsDisk;
use futures::future::BoxFuture;
use model::PolicyName;
use recovery::restore::{self, Error, Restored};
use std::path::{Path, PathBuf};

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
    let (restored, former) = match order.replaces_target() {
        true => Box::pin(order.replace_target(output)).await?,
        false => (Box::pin(order.fill_target(output)).await?, None),
    };
    if let Some(copy) = &restored.copy {
        restore_server_files(copy, &order.options.data)?;
    }
    order.restore_secret(output)?;
    if let Some(plan) = &restored.plan {
        output.note(&plan.text());
    }
    let data = order.options.data.canonicalize()?;
    let address = &order.options.address;
    let access = order.access_without_users();
    let new_operator = access.is_none().then(|| order.command_for_new_operator(&data));
    let text = report(&restored, &data, former.as_deref(), address, access, new_operator);
    Ok(output.show(&restored, |_| text)?)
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

    /// Returns the result, and the new path of the former directory.
    async fn replace_target(&self, output: Output) -> anyhow::Result<(Restored, Option<PathBuf>)> {
        let replacement = Replacement::begin(&self.options.data)?;
        let restored = Box::pin(self.restore(replacement.path(), output)).await;
        match restored {
            Ok(restored) => Ok((restored, Some(replacement.commit()?))),
            Err(error) => {
                replacement.abandon();
                Err(error)
            }
        }
    }

    async fn fill_target(&self, output: Output) -> anyhow::Result<Restored> {
        let is_new = !self.options.data.exists();
        let data = DataDir::open(&self.options.data)?;
        if self.is_occupied() {
            anyhow::bail!(
                "the data directory {} is not empty, and a restore never overwrites data: specify \
                 a new directory, or move it aside. If it has metadata, this command adds it to the \
                 sources: `{}`",
                data.path().display(),
                self.command(&[], self.options.accept_loss)
            );
        }
        let restored = Box::pin(self.restore(data.path(), output)).await;
        if restored.is_err() && is_new {
            // A refusal leaves nothing behind that the daemon's user could not open.
            let _ = std::fs::remove_file(data.path().join("lock"));
            let _ = std::fs::remove_dir(data.path());
        }
        restored
    }

    async fn restore(&self, data: &Path, output: Output) -> anyhow::Result<Restored> {
        let machine = self.machine()?;
        let request = request(&self.sources, self.options.accept_loss);
        let note = |line: &str| output.note(line);
        // The default policy and the number of partitions apply only to empty metadata.
        let any_policy: PolicyName = "EC42".parse()?;
        let config = |volumes: usize| {
            let policy =
                model::fitting_policy(volumes).parse().unwrap_or_else(|_| any_policy.clone());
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
        let secret = file.map(|file| secret::read(&file)).transpose()?;
        let secret = secret.or_else(|| secret::from_disks(&self.sources)).ok_or_else(|| {
            usage!("contacting chunk servers requires the cluster's secret: add --secret FILE")
        })?;
        Machine::new(&self.options.data, Some(secret))
    }

    /// The secret of the `cairn server` whose `meta` directory is restored.
    fn secret_of_server(&self) -> Option<PathBuf> {
        let data = &self.options.data;
        Some(data.with_file_name("secret"))
            .filter(|file| data.ends_with("meta") && secret::exists(file))
    }

    /// Gives the `cairn server` whose `meta` directory is restored the secret that the disks among the sources hold.
    fn restore_secret(&self, output: Output) -> anyhow::Result<()> {
        let data = std::path::absolute(&self.options.data)?;
        if self.options.secret.is_some() || self.secret_of_server().is_some() {
            return Ok(());
        }
        let Some(found) = secret::from_disks(&self.sources) else { return Ok(()) };
        let file = data.with_file_name(secret::FILE);
        // The data directory of `minio server` may be on a data disk, and then must not get the whole secret.
        if data.ends_with("meta")
            && !file.with_file_name("").ends_with(client::Credentials::MINIO_DATA)
        {
            secret::create(&file, &found)?;
            output.note(&format!("the secret in {} is back from the data disks", file.display()));
        } else {
            let disks = Vec::from_iter(self.sources.iter().filter(|source| source.is_dir()));
            output.note(&format!(
                "the data disks hold the secret, and `cairn server` starts with it. For other \
                 daemons, run `cairn secret export {} --out FILE`",
                shell_words(&disks)
            ));
        }
        Ok(())
    }

    fn is_occupied(&self) -> bool {
        let data = &self.options.data;
        data.is_dir()
            && matches!(
                meta::backup::check_is_empty(&OsDisk, data),
                Err(meta::Error::Identity { .. })
            )
    }

    /// Whether the target is a server's directory that is among the sources, or whose node has only waited to join.
    fn replaces_target(&self) -> bool {
        let data = &self.options.data;
        let is_source = self.sources.iter().any(|source| self.is_target(source));
        let has_only_waited =
            meta::partitions_of(&OsDisk, data).is_some() && !meta::may_have_metadata(&OsDisk, data);
        is_replaceable(data) && self.is_occupied() && (is_source || has_only_waited)
    }

    fn is_target(&self, source: &Path) -> bool {
        let Ok(target) = self.options.data.canonicalize() else { return false };
        let is_same = |path: &Path| path.canonicalize().is_ok_and(|path| path == target);
        is_same(source) || is_same(&source.join("meta"))
    }

    /// The options by which the next commands reach a cluster that starts without users.
    fn access_without_users(&self) -> Option<String> {
        let options = &self.options;
        let secret = options.secret.clone().or_else(|| self.secret_of_server());
        let secret = secret.filter(|_| options.without_backup)?;
        let address = shell_words(&[&options.address]);
        Some(format!(" --secret-file {} --meta {address}", shell_quote(&secret)))
    }

    /// The command that replaces credentials whose user or password is newer than the restored metadata.
    fn command_for_new_operator(&self, data: &Path) -> String {
        let options = &self.options;
        let secret = options.secret.clone().or_else(|| self.secret_of_server());
        let file = super::replacement::server_of(data)
            .map_or_else(|| "FILE".into(), |server| server.join(client::Credentials::FILE));
        client::Credentials::command_to_replace(&file, secret.as_deref(), &options.address)
    }

    /// What to do if the volumes have no trace of a backup.
    fn advice_without_backup(&self) -> String {
        let mut command = self.command(&[], false) + " --without-backup";
        if let Some(count) = meta::partitions_of(&OsDisk, &self.options.data) {
            command += &format!(" --partitions {count}");
        }
        format!(
            ", but not the users, keys and settings. So if you have a backup file, add its path to \
             this command. Otherwise run `{command}`"
        )
    }

    fn explain(&self, mut error: Error) -> anyhow::Error {
        // This server cannot start before the restore, so its volumes are given as directories.
        if let Error::Refused(refusal) = &mut error
            && self.sources.iter().any(|source| source.is_dir())
        {
            refusal.servers.retain(|server| *server != self.options.address);
        }
        if let Error::Refused(refusal) = &mut error
            && refusal.servers.is_empty()
            && refusal.never_backed_up
            && let Some(reason) = refusal.reasons.last_mut()
        {
            *reason += &self.advice_without_backup();
        }
        explain(error, |servers, accept_loss| self.command(servers, accept_loss))
    }

    /// This order as a command that can be pasted, with further servers among the sources.
    fn command(&self, servers: &[String], accept_loss: bool) -> String {
        let options = &self.options;
        let mut sources = self.sources.clone();
        let mut words = Vec::new();
        if self.is_occupied() && !self.replaces_target() {
            words.extend(self.free_target(&mut sources));
        }
        sources.extend(servers.iter().map(PathBuf::from));
        words.push(format!("cairn restore {}", shell_words(&sources)));
        if sources.iter().any(|source| is_server(source)) {
            match &options.secret {
                Some(file) => words.push(format!("--secret {}", shell_quote(file))),
                None if self.secret_of_server().is_some() => {}
                None => words.push("--secret SECRET_FILE".to_owned()),
            }
        }
        words.push(format!("--data {}", shell_quote(&options.data)));
        words.push(format!("--address {}", shell_words(&[&options.address])));
        words.extend(options.without_backup.then(|| "--without-backup".to_owned()));
        words.extend(options.partitions.map(|count| format!("--partitions {count}")));
        words.extend(accept_loss.then(|| "--accept-loss".to_owned()));
        words.join(" ")
    }

    /// Adds a target that is a member's directory to the sources. Returns the command that moves the target aside,
    /// unless the restore will replace it.
    fn free_target(&self, sources: &mut Vec<PathBuf>) -> Option<String> {
        let data = &self.options.data;
        let aside = free_name(data, "old");
        if meta::cluster_of(&OsDisk, data).is_some() && !self.options.without_backup {
            if is_replaceable(data) {
                sources.insert(0, data.clone());
                return None;
            }
            sources.retain(|source| !self.is_target(source));
            sources.insert(0, aside.clone());
        }
        Some(format!("mv {} &&", shell_words(&[data, &aside])))
    }
}

fn probe(address: String) -> BoxFuture<'static, Readiness> {
    Box::pin(async move { readiness::probe(&address).await })
}
