//! The keys of daemons, and files that only their owner may read.

use crate::{Secret, capability::CapabilityKey, token::TokenKey};
use std::{
    fmt, io,
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
    sync::Arc,
};

/// Why a secret cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// Reading or writing failed.
    #[error("cannot {action} {path}")]
    Io {
        /// `read` or `write`.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The reason.
        #[source]
        source: io::Error,
    },
    /// Others on this machine can read it.
    #[error(
        "{path} can be read by other users (mode {mode:03o}); \
         run: chmod 600 {path}"
    )]
    Exposed {
        /// The file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// It is not a secret of ours.
    #[error("{path} does not hold {expected}")]
    Malformed {
        /// The file.
        path: PathBuf,
        /// What was expected.
        expected: &'static str,
    },
}

/// The keys that daemons derive from the cluster's secret, each for one use.
#[derive(Debug, Clone)]
pub struct Keys {
    /// What daemons show to each other.
    pub daemon: AccessKey,
    /// What tokens of users are signed with.
    pub tokens: TokenKey,
    /// What gateways sign the tokens with that they give to users: good at every gateway, and
    /// nowhere else.
    pub gateway: TokenKey,
    /// Signs the cookies of the console.
    pub console: TokenKey,
    /// What capabilities for chunks are signed with.
    pub capabilities: CapabilityKey,
    /// The secret itself, for machines that join.
    pub secret: Secret,
}

/// What a daemon shows to be let in. Compared in constant time, never printed by `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct AccessKey(pub(crate) Ring);

/// Keys for one purpose. The first is used, and all are accepted. `blake3::Hash` compares in constant time.
pub(crate) type Ring = Arc<[blake3::Hash]>;

impl fmt::Debug for AccessKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AccessKey(..)")
    }
}

impl AccessKey {
    /// From its 64 hexadecimal digits.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.trim();
        let sound = digits.len() == 64 && digits.bytes().all(|b| b.is_ascii_hexdigit());
        sound.then(|| blake3::Hash::from_hex(digits).ok().map(|key| Self([key].into()))).flatten()
    }

    /// Its 64 hexadecimal digits, to be stored where only its owner reads.
    pub fn reveal(&self) -> String {
        self.0[0].to_hex().to_string()
    }

    /// The value of the `authorization` header.
    pub fn bearer(&self) -> String {
        format!("Bearer {}", self.reveal())
    }

    /// Whether an `authorization` header shows this key, in constant time.
    pub fn admits(&self, header: Option<&http::HeaderValue>) -> bool {
        let shown = header.and_then(|h| h.to_str().ok()).and_then(|h| h.strip_prefix("Bearer "));
        shown.and_then(Self::parse).is_some_and(|shown| self.0.contains(&shown.0[0]))
    }
}

/// Reads a small file that nobody but its owner may read. One that systemd handed to this service
/// (`LoadCredential=`) may show a group that can read it.
pub fn read_private(path: &Path) -> Result<String, SecretError> {
    let io = |source| SecretError::Io { action: "read", path: path.into(), source };
    let file = std::fs::File::open(path).map_err(io)?;
    let metadata = file.metadata().map_err(io)?;
    let mode = metadata.permissions().mode() & 0o777;
    let credentials = std::env::var_os("CREDENTIALS_DIRECTORY").map(PathBuf::from);
    if mode & forbidden_to_others(path, credentials.as_deref()) != 0 {
        return Err(SecretError::Exposed { path: path.into(), mode });
    }
    let mut text = String::new();
    io::Read::read_to_string(&mut io::Read::take(file, 64 * 1024), &mut text).map_err(io)?;
    Ok(text)
}

/// The permission bits that a private file must not have.
///
/// From version 254 on, systemd leaves the files of `LoadCredential=` to root and lets the service
/// read them by an access control list. The mask of that list is what their group bits show, so in
/// the directory of credentials "readable by the group" says nothing about other users.
fn forbidden_to_others(path: &Path, credentials: Option<&Path>) -> u32 {
    match credentials {
        Some(directory) if path.starts_with(directory) => 0o037,
        _ => 0o077,
    }
}

/// Writes a new small file that only its owner can read, durably.
pub fn write_private(path: &Path, text: &str) -> Result<(), SecretError> {
    let io = |source| SecretError::Io { action: "write", path: path.into(), source };
    // Written beside its name and linked to it, which is exclusive: a full disk or a crash leaves
    // no half of a secret behind, and no secret is replaced.
    let mut beside = path.as_os_str().to_owned();
    beside.push(format!(".{}.tmp", std::process::id()));
    let beside = PathBuf::from(beside);
    let written = (|| {
        let mut file =
            std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&beside)?;
        io::Write::write_all(&mut file, text.as_bytes())?;
        file.sync_all()?;
        std::fs::hard_link(&beside, path)
    })();
    let removed = std::fs::remove_file(&beside);
    written.and(removed).map_err(io)?;
    let dir = path.parent().filter(|p| !p.as_os_str().is_empty()).unwrap_or(Path::new("."));
    std::fs::File::open(dir).and_then(|d| d.sync_all()).map_err(io)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_from_systemd_may_be_readable_by_their_group() {
        let directory = Path::new("/run/credentials/cairn-meta.service");
        let forbidden = |path: &str, mode: u32, directory| {
            mode & forbidden_to_others(Path::new(path), directory) != 0
        };
        let given = "/run/credentials/cairn-meta.service/secret";
        assert!(!forbidden(given, 0o440, Some(directory)), "as systemd 254 shows it");
        assert!(!forbidden(given, 0o400, Some(directory)));
        assert!(forbidden(given, 0o444, Some(directory)));
        assert!(forbidden(given, 0o460, Some(directory)));
        assert!(forbidden("/etc/cairn/secret", 0o440, Some(directory)));
        assert!(forbidden("/run/credentials/cairn-meta.service2/secret", 0o440, Some(directory)));
        assert!(forbidden(given, 0o440, None));
    }

    #[test]
    fn only_the_key_itself_is_admitted() {
        let key = Secret::new([1; 32]).access_key();
        let other = Secret::new([2; 32]).access_key();
        let header = |s: &str| http::HeaderValue::from_str(s).unwrap();
        assert!(key.admits(Some(&header(&key.bearer()))));
        assert!(!key.admits(Some(&header(&other.bearer()))));
        assert!(!key.admits(Some(&header(&key.reveal()))));
        assert!(!key.admits(Some(&header("Bearer "))));
        assert!(!key.admits(None));
        assert!(!format!("{key:?}").contains(&key.reveal()));
    }
}
