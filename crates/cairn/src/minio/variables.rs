//! The `MINIO_` variables. Each one is read, refused, or named as ignored.

use crate::{apply::KeyVariables, config::cleaned, failure::usage};
use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    path::Path,
};

const PREFIX: &str = "MINIO_";

/// In the order of precedence.
const KEYS: [KeyVariables; 3] = [
    KeyVariables::CAIRN,
    KeyVariables { id: "MINIO_ROOT_USER", secret: "MINIO_ROOT_PASSWORD" },
    KeyVariables { id: "MINIO_ACCESS_KEY", secret: "MINIO_SECRET_KEY" },
];

/// A feature without which the store would be less protected than its operator believes.
struct Unsupported {
    /// The variables, without `MINIO_`. A name that ends with `_` is a prefix.
    names: &'static [&'static str],
    feature: &'static str,
    remedy: &'static str,
}

const UNSUPPORTED: [Unsupported; 8] = [
    Unsupported {
        names: &["IDENTITY_"],
        feature: "logins through LDAP or another identity provider",
        remedy: "create users with `cairn user create USER --role ROLE`, or set up OpenID Connect \
                 (use/single-sign-on.md in the manual)",
    },
    Unsupported {
        names: &["POLICY_PLUGIN_", "POLICY_OPA_", "IAM_OPA_"],
        feature: "authorization by another service",
        remedy: "write the rules as policies (use/policies-and-groups.md in the manual)",
    },
    Unsupported {
        names: &["KMS_AUTO_ENCRYPTION", "SSE_AUTO_ENCRYPTION"],
        feature: "encryption of all buckets",
        remedy: "give each bucket a default encryption (use/encryption.md in the manual)",
    },
    Unsupported {
        names: &["KMS_KES_", "KMS_SERVER", "KMS_VAULT_", "SSE_VAULT_"],
        feature: "an external key server",
        remedy: "use Cairn's own keys or Vault (use/kms.md in the manual)",
    },
    Unsupported {
        names: &["AUDIT_WEBHOOK_", "AUDIT_KAFKA_", "AUDIT_LOGGER_"],
        feature: "an audit log at another service",
        remedy: "turn on Cairn's audit log (operate/audit-log.md in the manual)",
    },
    Unsupported {
        names: &["WORM"],
        feature: "objects that cannot be changed",
        remedy: "use object lock (use/versions-and-locks.md in the manual)",
    },
    Unsupported {
        names: &["DISTRIBUTED_MODE_ENABLED"],
        feature: "several servers",
        remedy: "run one server, or set up a cluster (install/cluster.md in the manual)",
    },
    Unsupported {
        names: &["CONFIG", "CONFIG_ENV_FILE"],
        feature: "a file of further settings",
        remedy: "pass the file's settings as variables, for example with `env_file`",
    },
];

impl Unsupported {
    fn has(&self, variable: &str) -> bool {
        let Some(rest) = variable.strip_prefix(PREFIX) else { return false };
        self.names.iter().any(|name| rest == *name || name.ends_with('_') && rest.starts_with(name))
    }
}

/// The environment, and which of its variables have been translated. An empty variable counts as unset.
pub struct MinioVariables {
    values: BTreeMap<String, String>,
    translated: BTreeSet<String>,
}

impl MinioVariables {
    pub fn new(environment: impl Iterator<Item = (OsString, OsString)>) -> Self {
        let mut values = BTreeMap::new();
        for (name, value) in environment {
            let value = cleaned(&value.to_string_lossy()).to_owned();
            if !value.is_empty() {
                values.insert(name.to_string_lossy().into_owned(), value);
            }
        }
        Self { values, translated: BTreeSet::new() }
    }

    /// Returns a value, which then no longer counts as ignored.
    pub(super) fn read(&mut self, name: &str) -> Option<String> {
        let value = self.values.get(name)?.clone();
        self.translated.insert(name.to_owned());
        Some(value)
    }

    /// Reads a switch that is on by default.
    pub(super) fn is_on(&mut self, name: &str) -> anyhow::Result<bool> {
        let Some(value) = self.read(name) else { return Ok(true) };
        parse_switch(&value).ok_or_else(|| usage!("{name} is {value:?}: write on or off"))
    }

    pub(super) fn reject_unsupported(&mut self) -> anyhow::Result<()> {
        let mut lines = Vec::new();
        for unsupported in &UNSUPPORTED {
            let active = self.values.iter().filter(|(_, value)| parse_switch(value) != Some(false));
            let found = active.map(|(name, _)| name).filter(|name| unsupported.has(name));
            if let Some(names) = listed(found) {
                let Unsupported { feature, remedy, .. } = unsupported;
                lines.push(format!(
                    "Cairn cannot take over MinIO's settings for {feature}. Remove {names}, and \
                     {remedy}"
                ));
            }
        }
        if !self.is_on("MINIO_API_ROOT_ACCESS")? {
            lines.push(
                "Cairn cannot start with a disabled root key. Remove MINIO_API_ROOT_ACCESS, or run \
                 `cairn server`, which needs no such key"
                    .to_owned(),
            );
        }
        if lines.is_empty() { Ok(()) } else { Err(usage!("{}", lines.join("\n"))) }
    }

    /// The variables that have the key. The halves of different pairs are never combined.
    pub(super) fn key(&self) -> anyhow::Result<KeyVariables> {
        let is_set = |name: &str| {
            self.values.contains_key(name) || self.values.contains_key(&format!("{name}_FILE"))
        };
        let Some(key) = KEYS.into_iter().find(|key| is_set(key.id) || is_set(key.secret)) else {
            return Err(usage!(
                "no key is set, and Cairn has no default password. Add these two lines to the \
                 service's `environment`, with the key that your applications use (MinIO's \
                 default is minioadmin for both):\n  \
                 MINIO_ROOT_USER: <access key>\n  \
                 MINIO_ROOT_PASSWORD: <secret key of 8 or more characters>"
            ));
        };
        if self.values.get(key.secret).is_some_and(|secret| secret == "minioadmin") {
            tracing::warn!(
                "{} is MinIO's default password, which everybody knows: change it before others \
                 can reach this server",
                key.secret
            );
        }
        Ok(key)
    }

    /// The path of the Docker secret that a `MINIO_*_FILE` variable names without its directory.
    pub fn docker_secret(&self, name: &str) -> Option<OsString> {
        let path = Path::new(self.values.get(name)?);
        let names_file = name.starts_with(PREFIX) && name.ends_with("_FILE");
        let is_secret = names_file && path.is_relative() && !path.exists();
        is_secret.then(|| Path::new("/run/secrets").join(path).into_os_string())
    }

    /// The line that names the ignored variables. `referenced` are those that the declarations have read.
    pub fn ignored_warning(&self, referenced: &BTreeSet<String>) -> Option<String> {
        let ignored = self.values.keys().filter(|name| {
            let is_used = self.translated.contains(*name) || referenced.contains(*name);
            name.starts_with(PREFIX) && !is_used
        });
        listed(ignored).map(|names| format!("these variables are ignored: {names}"))
    }

    /// Adds to an error in the settings the variables whose value it quotes.
    pub fn name_in(&self, error: anyhow::Error) -> anyhow::Error {
        let message = format!("{error:#}");
        let is_quoted = |item: &str| message.contains(&format!("{:?}", item.trim()));
        let quoted = self.values.iter().filter(|(_, value)| value.split(',').any(is_quoted));
        match listed(quoted.map(|(name, _)| name).filter(|name| self.translated.contains(*name))) {
            Some(names) => error.context(names),
            None => error,
        }
    }
}

fn parse_switch(value: &str) -> Option<bool> {
    match value.to_ascii_lowercase().as_str() {
        "on" | "true" | "yes" | "enabled" | "1" => Some(true),
        "off" | "false" | "no" | "disabled" | "0" => Some(false),
        _ => None,
    }
}

fn listed<'a>(names: impl Iterator<Item = &'a String>) -> Option<String> {
    let names: Vec<_> = names.map(|name| name.escape_debug().to_string()).collect();
    (!names.is_empty()).then(|| names.join(", "))
}
