//! The keys derived from the cluster secret, and the reading and writing of files that only their owner may read.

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
    /// The file's permissions let other users of this machine access it.
    #[error(
        "{path} can be read by other users (mode {mode:03o}). If its file system has one mode for all \
         files, move it to another; otherwise run: chmod 600 {path}"
    )]
    Exposed {
        /// The file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The file has the wrong contents.
    #[error("{path} does not contain {expected}")]
    Malformed {
        /// The file.
        path: PathBuf,
        /// What was expected.
        expected: &'static str,
    },
}

/// The keys that daemons derive from the cluster secret, one for each purpose.
#[derive(Debug, Clone)]
pub struct Keys {
    /// Authenticates daemons to each other.
    pub daemon: AccessKey,
    /// Signs users' tokens.
    pub tokens: TokenKey,
    /// Signs the tokens that gateways issue, which are valid at every gateway and nowhere else.
    pub gateway: TokenKey,
    /// Signs the cookies of the console.
    pub console: TokenKey,
    /// Signs capabilities for chunks.
    pub capabilities: CapabilityKey,
    /// The secret itself, for machines that join.
    pub secret: Secret,
}

/// The bearer key with which daemons authenticate to each other; not an S3 access key. Compared in constant time, never
/// printed by `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct AccessKey {
    pub(crate) current: KeyRing,
    /// The key of releases up to 0.5, which sent it in plaintext. See [`OlderCallers`](crate::OlderCallers).
    pub(crate) former: KeyRing,
}

/// One of the two keys of an [`AccessKey`], the older first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DaemonKey {
    Former,
    Current,
}

/// Keys for one purpose, one for each cluster secret during a rotation. The first is used, and all are accepted.
/// `blake3::Hash` compares in constant time.
pub(crate) type KeyRing = Arc<[blake3::Hash]>;

impl fmt::Debug for AccessKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AccessKey(..)")
    }
}

impl AccessKey {
    /// Parses a key of 64 hexadecimal digits.
    pub fn parse(text: &str) -> Option<Self> {
        let keys = KeyRing::from([parse_key(text)?]);
        Some(Self { current: keys.clone(), former: keys })
    }

    /// The key as 64 hexadecimal digits. Store it only where nobody but its owner can read it.
    pub fn reveal(&self) -> String {
        self.current[0].to_hex().to_string()
    }

    /// Like [`Self::reveal`], for the key of releases up to 0.5.
    #[doc(hidden)]
    pub fn reveal_former(&self) -> String {
        self.former[0].to_hex().to_string()
    }

    /// The value of the `authorization` header.
    pub fn bearer(&self) -> String {
        format!("Bearer {}", self.reveal())
    }

    /// Whether an `authorization` header has this key; compared in constant time.
    pub fn admits(&self, header: Option<&http::HeaderValue>) -> bool {
        header.and_then(|header| self.find(header)) == Some(DaemonKey::Current)
    }

    /// The newest key in a request's `authorization` headers.
    pub(crate) fn presented(&self, headers: &http::HeaderMap) -> Option<DaemonKey> {
        let values = headers.get_all(http::header::AUTHORIZATION);
        values.iter().filter_map(|header| self.find(header)).max()
    }

    fn find(&self, header: &http::HeaderValue) -> Option<DaemonKey> {
        let presented = parse_key(header.to_str().ok()?.strip_prefix("Bearer ")?)?;
        if self.current.contains(&presented) {
            return Some(DaemonKey::Current);
        }
        self.former.contains(&presented).then_some(DaemonKey::Former)
    }
}

fn parse_key(text: &str) -> Option<blake3::Hash> {
    blake3::Hash::from_hex(text.trim()).ok()
}

/// Reads a small file that only its owner may read. A file that systemd passed to this service (`LoadCredential=`) may
/// also be group-readable.
pub fn read_private(path: &Path) -> Result<String, SecretError> {
    let io = |source| SecretError::Io { action: "read", path: path.into(), source };
    let file = std::fs::File::open(path).map_err(io)?;
    let metadata = file.metadata().map_err(io)?;
    let mode = metadata.permissions().mode() & 0o777;
    let credentials = std::env::var_os("CREDENTIALS_DIRECTORY").map(PathBuf::from);
    if mode & forbidden_mode_bits(path, credentials.as_deref()) != 0 {
        return Err(SecretError::Exposed { path: path.into(), mode });
    }
    let mut bytes = Vec::new();
    io::Read::read_to_end(&mut io::Read::take(file, 64 * 1024), &mut bytes).map_err(io)?;
    model::text::decode(&bytes).map_err(io)
}

/// The permission bits that a private file must not have.
///
/// Since version 254, systemd keeps `LoadCredential=` files owned by root, and grants the service access
/// through an ACL. The group bits then show the ACL's mask, so in the credentials directory
/// "group-readable" does not mean that other users can read the file.
fn forbidden_mode_bits(path: &Path, credentials: Option<&Path>) -> u32 {
    match credentials {
        Some(directory) if path.starts_with(directory) => 0o037,
        _ => 0o077,
    }
}

/// Writes a new small file that only its owner can read, durably.
pub fn write_private(path: &Path, text: &str) -> Result<(), SecretError> {
    let io = |source| SecretError::Io { action: "write", path: path.into(), source };
    // Write a temporary file and hard-link it, which fails if the name exists. So a full disk or a crash
    // leaves no partial secret, and no secret is overwritten.
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(format!(".{}.tmp", std::process::id()));
    let temporary = PathBuf::from(temporary);
    let written = (|| {
        let mut file = std::fs::OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&temporary)?;
        // An inherited ACL, as on a NAS, overrides the mode of a new file. A reader reports a mode that stays.
        let _ = file.set_permissions(PermissionsExt::from_mode(0o600));
        io::Write::write_all(&mut file, text.as_bytes())?;
        file.sync_all()?;
        std::fs::hard_link(&temporary, path)
    })();
    let removed = std::fs::remove_file(&temporary);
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
            mode & forbidden_mode_bits(Path::new(path), directory) != 0
        };
        let systemd_path = "/run/credentials/cairn-meta.service/secret";
        assert!(!forbidden(systemd_path, 0o440, Some(directory)), "the mode under systemd 254");
        assert!(!forbidden(systemd_path, 0o400, Some(directory)));
        assert!(forbidden(systemd_path, 0o444, Some(directory)));
        assert!(forbidden(systemd_path, 0o460, Some(directory)));
        assert!(forbidden("/etc/cairn/secret", 0o440, Some(directory)));
        assert!(forbidden("/run/credentials/cairn-meta.service2/secret", 0o440, Some(directory)));
        assert!(forbidden(systemd_path, 0o440, None));
    }

    #[test]
    fn only_the_exact_bearer_key_is_accepted() {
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
