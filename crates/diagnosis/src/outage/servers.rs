//! The steps of a restore for servers that have reported their paths, with a command that is ready to paste.

use super::{move_aside_command, short_list};
use model::text::shell_word;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// What a `cairn server` adds to its readiness check while it waits for the other metadata nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerPaths {
    /// The address at which the other servers reach it.
    pub address: String,
    /// Its metadata directory.
    pub meta: String,
    /// The file with the cluster secret.
    pub secret: String,
    /// The directories of its local volumes that work.
    pub volumes: Vec<String>,
    /// The paths of those that do not.
    pub unopened: Vec<String>,
}

impl ServerPaths {
    /// Whether no value can pass for an option or disturb a terminal. The check is not authenticated.
    pub fn is_printable(&self) -> bool {
        let paths =
            || [&self.meta, &self.secret].into_iter().chain(&self.volumes).chain(&self.unopened);
        let is_plain = |text: &String| !text.contains(char::is_control);
        paths().all(|path| path.starts_with('/') && is_plain(path))
            && !self.address.starts_with('-')
            && is_plain(&self.address)
    }
}

/// The servers of a cluster that has no majority.
pub(super) struct Servers<'a> {
    pub survivors: Vec<&'a ServerPaths>,
    pub empty: Vec<&'a ServerPaths>,
    /// The addresses of those that do not respond.
    pub absent: Vec<String>,
}

impl Servers<'_> {
    /// The steps, on several lines. `show` is the command that follows the start. `None` if no server runs.
    pub fn steps(&self, show: &str) -> Option<String> {
        let with_most_disks = self.empty.iter().min_by_key(|server| server.unopened.len());
        let host = *self.survivors.first().or(with_most_disks)?;
        let address = &host.address;
        let mut steps = vec![format!("Stop the server {address}.")];
        let mut sources = Vec::from_iter(self.survivors.first().map(|it| it.meta.clone()));
        let mut last_steps = Vec::new();
        for (number, other) in self.survivors.iter().enumerate().skip(1) {
            let copy = format!("{}-copy{number}", host.meta);
            steps.push(format!(
                "Stop the server {}, and copy its directory {} to {copy} on the machine of {address}.",
                other.address, other.meta
            ));
            last_steps.push(format!(
                "On the machine of {}, run `{}`, and start that server as usual.",
                other.address,
                move_aside_command(Path::new(&other.meta))
            ));
            sources.push(copy);
        }
        sources.extend(host.volumes.iter().cloned());
        let others = self.empty.iter().filter(|server| server.address != *address);
        sources.extend(others.map(|server| server.address.clone()));

        let mut command = restore_command(host, &sources);
        let mut step = format!(
            "On the machine of {address}, run this as the server's user. Append the paths of your \
             backup files, if you have any."
        );
        if let Some(missing) = self.missing_for_restore() {
            command += " --accept-loss";
            step += &format!(
                " With --accept-loss you order it to go on without {missing}: any newer metadata \
                 there is given up."
            );
        }
        steps.push(format!("{step}\n     {command}"));
        steps.extend(last_steps);
        steps.push(format!("Start the server {address} as usual, and run:\n     {show}"));

        let mut lines = self.first_lines();
        lines.extend(steps.iter().zip(1..).map(|(step, number)| format!("{number}. {step}")));
        Some(lines.join("\n"))
    }

    /// What loses less than a restore.
    fn first_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.empty.is_empty() {
            lines.push(
                "If an empty server's old metadata still exists, as on a disk that is not mounted, \
                 restart the server with it, which loses nothing."
                    .to_owned(),
            );
        }
        let disks = self.unopened_disks();
        if !disks.is_empty() {
            lines.push(format!(
                "There is no working disk at {}: mount it first, unless it is dead.",
                short_list(&disks)
            ));
        }
        if self.absent.is_empty() {
            lines.push("Next: restore the metadata. Leave the other servers running.".to_owned());
            return lines;
        }
        let absent = short_list(&self.absent);
        lines.push(format!(
            "Next: start {absent}, with or without metadata, and repeat this command. If you have \
             stopped a server to restore on it, go on with those steps instead."
        ));
        lines.push(format!("Only if {absent} cannot be started any more:"));
        lines
    }

    fn running(&self) -> impl Iterator<Item = &ServerPaths> {
        self.survivors.iter().chain(&self.empty).copied()
    }

    fn unopened_disks(&self) -> Vec<String> {
        let mut disks = Vec::new();
        for server in self.running() {
            disks
                .extend(server.unopened.iter().map(|path| format!("{path} of {}", server.address)));
        }
        disks
    }

    /// What the restore would refuse to go without. It does not miss one disk of a server that has others.
    fn missing_for_restore(&self) -> Option<String> {
        let mut missing = self.absent.clone();
        let stopped = self.survivors.iter().skip(1);
        missing.extend(stopped.map(|server| format!("the volumes of {}", server.address)));
        let disks = self.unopened_disks();
        let is_diskless = |it: &ServerPaths| it.volumes.is_empty() && !it.unopened.is_empty();
        if disks.len() > 1 || self.running().any(is_diskless) {
            missing.extend(disks.iter().map(|disk| format!("the disk {disk}")));
        }
        (!missing.is_empty()).then(|| short_list(&missing))
    }
}

fn restore_command(host: &ServerPaths, sources: &[String]) -> String {
    let sources = Vec::from_iter(sources.iter().map(|source| shell_word(source)));
    format!(
        "cairn restore {} --data {} --address {} --secret {}",
        sources.join(" "),
        shell_word(&host.meta),
        shell_word(&host.address),
        shell_word(&host.secret),
    )
}
