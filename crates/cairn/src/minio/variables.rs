//! The `MINIO_` variables. Each one is read, refused, or named as ignored.

use super::env_file;
use crate::{
    apply::{KeyVariables, cleaned, read_text},
    failure::usage,
};
use provider::ProviderKey;
use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    io::ErrorKind,
    path::{Path, PathBuf},
};

const PREFIX: &str = "MINIO_";

/// In the order of precedence.
const KEYS: [KeyVariables; 3] = [
    KeyVariables::CAIRN,
    KeyVariables { id: "MINIO_ROOT_USER", secret: "MINIO_ROOT_PASSWORD" },
    KeyVariables { id: "MINIO_ACCESS_KEY", secret: "MINIO_SECRET_KEY" },
];

/// The values that MinIO's image gives to the `_FILE` variables of the keys.
const IMAGE_KEY_FILES: [&str; 2] = ["access_key", "secret_key"];

/// The words in the names of those stored settings that turn a feature on. The others have values by default.
const SWITCHES: [&str; 4] = ["_ENABLE", "_SERVER_ADDR", "_URL", "_ROOT_ACCESS"];

const ROOT_ACCESS: &str = "MINIO_API_ROOT_ACCESS";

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
                 (use/tenants.md in the manual)",
    },
    Unsupported {
        names: &["POLICY_PLUGIN_", "POLICY_OPA_", "IAM_OPA_"],
        feature: "authorization by another service",
        remedy: "write the rules as policies (use/tenants.md in the manual)",
    },
    Unsupported {
        names: &["KMS_AUTO_ENCRYPTION", "SSE_AUTO_ENCRYPTION"],
        feature: "encryption of all buckets",
        remedy: "give each bucket a default encryption (use/encryption.md in the manual)",
    },
    Unsupported {
        names: &["KMS_KES_", "KMS_SERVER", "KMS_VAULT_", "SSE_VAULT_"],
        feature: "an external key server",
        remedy: "use Cairn's own keys or Vault (use/encryption.md in the manual)",
    },
    Unsupported {
        // MinIO sends nothing to a webhook or to Kafka without the target's switch.
        names: &[
            "AUDIT_WEBHOOK_ENABLE",
            "AUDIT_WEBHOOK_ENABLE_",
            "AUDIT_KAFKA_ENABLE",
            "AUDIT_KAFKA_ENABLE_",
            "AUDIT_LOGGER_",
        ],
        feature: "an audit log at another service",
        remedy: "turn on Cairn's audit log (operate/audit-log.md in the manual)",
    },
    Unsupported {
        names: &["WORM"],
        feature: "objects that cannot be changed",
        remedy: "use object lock (use/buckets.md in the manual)",
    },
    Unsupported {
        names: &["DISTRIBUTED_MODE_ENABLED"],
        feature: "several servers",
        remedy: "run one server, or set up a cluster (install/cluster.md in the manual)",
    },
    Unsupported {
        names: &["CONFIG"],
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
    /// Secrets count as they were written.
    raw: BTreeMap<String, OsString>,
    /// The [`cleaned`] values.
    values: BTreeMap<String, String>,
    translated: BTreeSet<String>,
}

impl MinioVariables {
    pub fn new(environment: impl Iterator<Item = (OsString, OsString)>) -> Self {
        let mut variables =
            Self { raw: BTreeMap::new(), values: BTreeMap::new(), translated: BTreeSet::new() };
        for (name, value) in environment {
            variables.set(&name.to_string_lossy(), value);
        }
        variables
    }

    fn set(&mut self, name: &str, value: OsString) {
        self.remove(name);
        let clean = cleaned(&value.to_string_lossy()).to_owned();
        if !clean.is_empty() {
            self.values.insert(name.to_owned(), clean);
        }
        self.raw.insert(name.to_owned(), value);
    }

    fn remove(&mut self, name: &str) {
        self.raw.remove(name);
        self.values.remove(name);
    }

    /// Takes the files into account that some variables name.
    pub fn read_files(&mut self) -> anyhow::Result<()> {
        self.read_env_file()?;
        self.choose_key_files();
        Ok(())
    }

    /// Adds the variables in `MINIO_CONFIG_ENV_FILE`. As in MinIO, they override the environment.
    fn read_env_file(&mut self) -> anyhow::Result<()> {
        const NAME: &str = "MINIO_CONFIG_ENV_FILE";
        let Some(path) = self.read(NAME) else { return Ok(()) };
        // MinIO's image sets the variable, and has no such file.
        if Path::new(&path).try_exists().is_ok_and(|exists| !exists) {
            tracing::warn!("{NAME} is ignored: there is no file {path:?}");
            return Ok(());
        }
        let text = read_text(Path::new(&path))
            .map_err(|error| usage!("{NAME}: cannot read {path:?}: {error:#}"))?;
        let assignments = env_file::parse(&text).map_err(|line| {
            usage!("{NAME}: line {line} of {path:?} is no assignment: write NAME=VALUE")
        })?;
        for (name, value) in assignments {
            if name.starts_with("CAIRN_") {
                tracing::warn!("{name:?} in {NAME} is ignored: set it in the environment");
                continue;
            }
            if key_names().any(|key| key == name) {
                self.remove(&format!("{name}_FILE"));
            }
            self.set(name, value.into());
        }
        Ok(())
    }

    /// As in MinIO, a key's `_FILE` variable overrides the plain one. A missing or empty file is ignored only if the
    /// plain one is set, or MinIO's image has set the name: otherwise a forgotten pair would replace the real key. The
    /// warnings omit the path, which may be a secret in the wrong place.
    fn choose_key_files(&mut self) {
        for name in key_names() {
            let file_name = format!("{name}_FILE");
            let Some(path) = self.file_of(&file_name) else { continue };
            let is_unused = match path.metadata() {
                Ok(file) => file.is_file() && file.len() == 0,
                Err(error) => error.kind() == ErrorKind::NotFound,
            };
            let is_default = self
                .values
                .get(&file_name)
                .is_some_and(|value| IMAGE_KEY_FILES.contains(&value.as_str()));
            if is_unused && (is_default || self.values.contains_key(name)) {
                tracing::warn!("{file_name} is ignored: its file is missing or empty");
                self.remove(&file_name);
            } else if self.values.contains_key(name) {
                tracing::warn!("{name} is ignored: {file_name} overrides it");
                self.remove(name);
            }
        }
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

    /// Whether a variable is off, or belongs to an identity provider that its switch turns off.
    fn is_off(&self, name: &str) -> bool {
        let says_off =
            |name: &str| self.values.get(name).and_then(|it| parse_switch(it)) == Some(false);
        let covers = |switch: &str| {
            let Some((provider, target)) = switch.split_once("_ENABLE") else { return false };
            // A named target has its own switch, and cannot work without its address.
            let is_named = name.contains("_CONFIG_URL_") || name.contains("_SERVER_ADDR_");
            let has_target = if target.is_empty() { !is_named } else { name.ends_with(target) };
            provider.starts_with("MINIO_IDENTITY_")
                && name.starts_with(provider)
                && has_target
                && says_off(switch)
        };
        says_off(name) || !name.contains("_ENABLE") && self.values.keys().any(|it| covers(it))
    }

    pub(super) fn reject_unsupported(&mut self) -> anyhow::Result<()> {
        let mut lines = Vec::new();
        for unsupported in &UNSUPPORTED {
            let found =
                self.values.keys().filter(|name| unsupported.has(name) && !self.is_off(name));
            if let Some(names) = listed(found) {
                let Unsupported { feature, remedy, .. } = unsupported;
                lines.push(format!(
                    "Cairn cannot take over MinIO's settings for {feature}. Remove {names}, and \
                     {remedy}"
                ));
            }
        }
        if !self.is_on(ROOT_ACCESS)? {
            lines.push(
                "Cairn cannot start with a disabled root key. Remove MINIO_API_ROOT_ACCESS, or run \
                 `cairn server`, which needs no such key"
                    .to_owned(),
            );
        }
        if lines.is_empty() { Ok(()) } else { Err(usage!("{}", lines.join("\n"))) }
    }

    /// Applies the same refusals to the settings on MinIO's drives. As in MinIO, a variable overrides its setting.
    pub(super) fn reject_stored(&self, mut stored: BTreeMap<String, String>) -> anyhow::Result<()> {
        stored.retain(|name, _| SWITCHES.iter().any(|word| name.contains(word)));
        stored.extend(self.values.clone());
        let mut all =
            Self::new(stored.into_iter().map(|(name, value)| (name.into(), value.into())));
        let mut lines = Vec::new();
        for unsupported in &UNSUPPORTED {
            let found = all.values.keys().filter(|name| unsupported.has(name) && !all.is_off(name));
            if let Some(names) = listed(found) {
                let Unsupported { feature, remedy, .. } = unsupported;
                lines.push(format!(
                    "MinIO's drives have settings for {feature}, which Cairn cannot take over. To \
                     start without them, set {names} to off, and {remedy}"
                ));
            }
        }
        if !all.is_on(ROOT_ACCESS)? {
            lines.push(format!(
                "MinIO's drives have a setting that disables the root key, which Cairn cannot take \
                 over. To start with an enabled one, set {ROOT_ACCESS} to on"
            ));
        }
        if lines.is_empty() { Ok(()) } else { Err(usage!("{}", lines.join("\n"))) }
    }

    /// A secret from a variable, or else from the file in its `_FILE` twin. MinIO's image names files that need not exist.
    fn secret(&self, name: &str) -> anyhow::Result<Option<String>> {
        let file_name = format!("{name}_FILE");
        match self.file_of(&file_name).filter(|path| path.exists()) {
            Some(path) if !self.values.contains_key(name) => {
                let text = read_text(&path).map_err(|error| usage!("{file_name}: {error:#}"))?;
                Ok(Some(text.trim().to_owned()))
            }
            _ => Ok(self.values.get(name).cloned()),
        }
    }

    /// The key with which MinIO has encrypted its settings and objects.
    pub(super) fn master_key(&mut self) -> anyhow::Result<Option<String>> {
        const NAME: &str = "MINIO_KMS_SECRET_KEY";
        self.translated.extend([NAME.to_owned(), format!("{NAME}_FILE")]);
        self.secret(NAME)
    }

    /// The key of MinIO's root user.
    pub fn root_key(&self) -> anyhow::Result<Option<ProviderKey>> {
        for names in KEYS {
            if let Some((key_id, key)) = self.secret(names.id)?.zip(self.secret(names.secret)?) {
                return Ok(Some(ProviderKey { key_id, key, token: None }));
            }
        }
        Ok(None)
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

    /// The path in a `MINIO_*_FILE` variable, which may name a Docker secret without its directory.
    fn file_of(&self, name: &str) -> Option<PathBuf> {
        let names_file = name.starts_with(PREFIX) && name.ends_with("_FILE");
        let path = Path::new(self.values.get(name).filter(|_| names_file)?);
        let is_secret = path.is_relative() && !path.exists();
        Some(if is_secret { Path::new("/run/secrets").join(path) } else { path.to_owned() })
    }

    /// The value of a variable for the declarations.
    pub fn lookup(&self, name: &str) -> Option<OsString> {
        self.file_of(name).map(PathBuf::into_os_string).or_else(|| self.raw.get(name).cloned())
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

/// MinIO's variables for the halves of a key.
fn key_names() -> impl Iterator<Item = &'static str> {
    KEYS.into_iter().flat_map(|key| [key.id, key.secret]).filter(|name| name.starts_with(PREFIX))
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
