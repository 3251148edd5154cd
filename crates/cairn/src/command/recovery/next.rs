//! The next step of a recovery, with a command that is ready to paste.

use crate::{arguments::UserAccess, command::common::session};
use recovery::steps::Step;
use serde::Serialize;

/// The field `next` of `--json`.
#[derive(Serialize)]
pub struct NextStep {
    #[serde(flatten)]
    step: Step,
    text: String,
    command: Option<String>,
}

impl NextStep {
    pub fn new(step: Step, connection: &UserAccess) -> Self {
        let command = step.command().map(|command| match step.has_recovery_command() {
            true => with_connection(command, connection),
            false => command + &session::options(&connection.access),
        });
        Self { text: step.sentence(), command, step }
    }

    /// The last lines of a command's output. The command has a line to itself.
    pub fn text(&self) -> String {
        let mut text = format!("next        {}\n", self.text);
        text.extend(self.command.iter().map(|command| format!("            {command}\n")));
        text
    }
}

/// Adds to a command of `cairn recovery` the options by which this one has reached the cluster.
pub fn with_connection(command: String, connection: &UserAccess) -> String {
    let UserAccess { access, secret_file, meta, .. } = connection;
    let secret_file = secret_file.as_ref().map(|path| path.to_string_lossy().into_owned());
    let meta = (!meta.is_empty()).then(|| meta.join(","));
    command
        + &session::options(access)
        + &session::option("--secret-file", "CAIRN_SECRET_FILE", secret_file)
        + &session::option("--meta", "CAIRN_META", meta)
}
