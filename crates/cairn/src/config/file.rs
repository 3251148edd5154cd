//! The settings file. Unknown keys are rejected, so that a misspelt setting is noticed.

use super::{
    alerts::AlertSection,
    audit::AuditSection,
    cluster::ClusterSection,
    daemons::{ChunkSection, MetaSection, ServerSection},
    gateway::GatewaySection,
    limits::LimitsSection,
    log::LogSection,
    metadata::MetadataSection,
    metrics::MetricsSection,
    oidc::OidcSection,
    policy::{self, PolicySection},
    s3::S3Section,
    vault::VaultSection,
};
use crate::failure::usage;
use model::Policy;
use operate::apply::unquoted;
use serde::Deserialize;
use std::path::Path;

/// The whole file. Each daemon reads its own section and the shared ones.
#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SettingsFile {
    pub log: LogSection,
    pub alerts: AlertSection,
    pub audit: AuditSection,
    pub metrics: MetricsSection,
    pub cluster: ClusterSection,
    pub limits: LimitsSection,
    pub server: ServerSection,
    pub meta: MetaSection,
    pub chunk: ChunkSection,
    pub gateway: GatewaySection,
    pub s3: S3Section,
    pub oidc: Vec<OidcSection>,
    pub vault: Vec<VaultSection>,
    pub metadata: MetadataSection,
    #[serde(rename = "policy")]
    pub policies: Vec<PolicySection>,
    /// Warnings about ambiguous values.
    #[serde(skip)]
    pub warnings: Vec<String>,
}

impl SettingsFile {
    /// Loads the file given by `--config`, or returns empty settings without one.
    pub fn load(path: Option<&Path>) -> anyhow::Result<Self> {
        let Some(path) = path else { return Ok(Self::default()) };
        let text = std::fs::read(path)
            .and_then(|bytes| model::text::decode(&bytes))
            .map_err(|error| usage!("cannot read the configuration {}: {error}", path.display()))?;
        Ok(Self { warnings: bare_duration_warnings(&text), ..Self::parse(&text, path)? })
    }

    /// Parses settings. An error includes `path`, the line and the key.
    pub fn parse(text: &str, path: &Path) -> anyhow::Result<Self> {
        toml::from_str(text).map_err(|error| {
            // The TOML parser's message quotes the line and the value, which may hold a secret.
            let reason = match error.span().and_then(|span| text.get(..span.start)) {
                Some(before) if text.lines().any(may_have_secrets) => {
                    let quoted = error.span().and_then(|span| unquoted(text.get(span)?));
                    let message = match quoted.filter(|value| !value.is_empty()) {
                        Some(value) => error.message().replace(value, "…"),
                        None => error.message().to_owned(),
                    };
                    format!("line {}: {message}", before.split('\n').count())
                }
                _ => error.to_string(),
            };
            let cause = error.span().and_then(|span| model::text::lookalike(text, span.start));
            let cause = cause.map(|cause| format!("\n{cause}")).unwrap_or_default();
            usage!("{}: {}{cause}", path.display(), reason.trim_end())
        })
    }

    /// The operator's policies, validated.
    pub fn policies(&self) -> anyhow::Result<Vec<Policy>> {
        policy::resolve(&self.policies)
    }

    /// The name of each section that has flags, with its keys and their flags.
    pub fn flags() -> Vec<(&'static str, Vec<(&'static str, clap::Arg)>)> {
        vec![
            ("log", LogSection::flags()),
            ("alerts", AlertSection::flags()),
            ("audit", AuditSection::flags()),
            ("metrics", MetricsSection::flags()),
            ("cluster", ClusterSection::flags()),
            ("limits", LimitsSection::flags()),
            ("server", ServerSection::flags()),
            ("gateway", GatewaySection::flags()),
            ("s3", S3Section::flags()),
            ("meta", MetaSection::flags()),
            ("chunk", ChunkSection::flags()),
            ("metadata", MetadataSection::flags()),
        ]
    }
}

/// Returns a warning for each duration without a unit.
pub fn bare_duration_warnings(text: &str) -> Vec<String> {
    let sections: toml::Table = text.parse().unwrap_or_default();
    let mut warnings = Vec::new();
    for (section, keys) in &sections {
        for (key, value) in keys.as_table().into_iter().flatten() {
            let number = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            // Only a duration setting accepts "1s" but rejects "x".
            let accepts = |text: &str| {
                toml::from_str::<SettingsFile>(&format!("{section}.{key} = '{text}'")).is_ok()
            };
            if number.parse::<f64>().is_ok_and(|number| number != 0.0)
                && accepts("1s")
                && !accepts("x")
            {
                warnings.push(format!(
                    "{key} = {number} in [{section}] counts as {number} seconds: add a unit, as in \
                     \"{number}s\" or \"{number}d\""
                ));
            }
        }
    }
    warnings
}

fn may_have_secrets(line: &str) -> bool {
    let names = ["webhook", "oidc", "vault", "alert", "heartbeat"];
    !line.starts_with('#') && names.iter().any(|name| line.to_lowercase().contains(name))
}
