//! The next step of a recovery, with a command that is ready to paste.

use crate::arguments::UserAccess;
use model::text::shell_word;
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
        let command = step.command().map(|command| with_connection(command, connection));
        Self { text: step.sentence(), command, step }
    }

    /// The last lines of a command's output. The command has a line to itself.
    pub fn text(&self) -> String {
        let mut text = format!("next        {}\n", self.text);
        text.extend(self.command.iter().map(|command| format!("            {command}\n")));
        text
    }
}

/// Adds the options by which this command has reached the cluster. Those from the environment will be there again.
pub fn with_connection(mut command: String, connection: &UserAccess) -> String {
    let UserAccess { access, secret_file, meta, cluster_tls } = connection;
    let path = |path: &std::path::PathBuf| path.to_string_lossy().into_owned();
    let mut options = vec![
        ("--credentials", "CAIRN_CREDENTIALS", access.credentials.as_ref().map(path)),
        ("--timeout", "CAIRN_TIMEOUT", access.timeout.map(|timeout| timeout.to_string())),
    ];
    if command.starts_with("cairn recovery") {
        options.extend([
            ("--secret-file", "CAIRN_SECRET_FILE", secret_file.as_ref().map(path)),
            ("--meta", "CAIRN_META", (!meta.is_empty()).then(|| meta.join(","))),
            ("--cluster-tls", "CAIRN_CLUSTER_TLS", cluster_tls.map(|tls| tls.as_str().to_owned())),
        ]);
    }
    for (flag, variable, value) in options {
        if let Some(value) = value
            && std::env::var(variable).ok().as_ref() != Some(&value)
        {
            command += &format!(" {flag} {}", shell_word(&value));
        }
    }
    command
}
