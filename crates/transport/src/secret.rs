//! The cluster's secret, and the steps by which it is changed while the cluster runs.
//!
//! The file has a line of 64 hexadecimal digits for each secret. The first is used, and all are accepted.
//! During a change the second begins with `next` or `previous`. A line `identity` holds the key of TLS,
//! which otherwise follows from the first secret.

use crate::{
    AccessKey, CapabilityKey, Keys, SealingKey, SecretError, TokenKey,
    auth::{Ring, read_private, write_private},
};
use std::{fmt, path::Path};

/// The cluster's secret, which only daemons hold. Never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    used: [u8; 32],
    next: Vec<[u8; 32]>,
    previous: Vec<[u8; 32]>,
    identities: Vec<[u8; 32]>,
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

impl Secret {
    /// A secret from 32 random bytes.
    pub fn new(random: [u8; 32]) -> Self {
        Self { used: random, next: Vec::new(), previous: Vec::new(), identities: Vec::new() }
    }

    /// Reads a secret file, which must be readable by its owner alone.
    pub fn read(path: &Path) -> Result<Self, SecretError> {
        Self::parse(&read_private(path)?).ok_or_else(|| SecretError::Malformed {
            path: path.into(),
            expected: "a cluster secret (64 hexadecimal digits; further lines come from `cairn secret next`)",
        })
    }

    /// From the text of its file.
    pub fn parse(text: &str) -> Option<Self> {
        let bytes = |digits: &str| hex::decode(digits).ok()?.try_into().ok();
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
        let mut lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        let mut secret = Self::new(bytes(lines.next()?)?);
        for line in lines {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["next", digits] => secret.next.push(bytes(digits)?),
                ["previous", digits] => secret.previous.push(bytes(digits)?),
                ["identity", digits] => secret.identities.push(bytes(digits)?),
                _ => return None,
            }
        }
        Some(secret)
    }

    /// The text of its file.
    pub fn reveal(&self) -> String {
        let kinds =
            [("next", &self.next), ("previous", &self.previous), ("identity", &self.identities)];
        let lines = kinds.into_iter().flat_map(|(kind, all)| {
            all.iter().map(move |it| format!("{kind} {}\n", hex::encode(it)))
        });
        format!("{}\n{}", hex::encode(self.used), lines.collect::<String>())
    }

    /// Writes a new secret file that only its owner can read. An existing file is an error.
    pub fn write(&self, path: &Path) -> Result<(), SecretError> {
        write_private(path, &self.reveal())
    }

    /// The first step of a change: another secret is accepted too. The key of TLS stays.
    pub fn announce(&self, random: [u8; 32]) -> Self {
        Self { next: vec![random], identities: self.identities(), ..self.clone() }
    }

    /// The second step, if the first was taken: that secret is used.
    pub fn swap(&self) -> Option<Self> {
        let used = *self.next.first()?;
        Some(Self {
            used,
            next: Vec::new(),
            previous: vec![self.used],
            identities: self.identities(),
        })
    }

    /// The last step, if the second was taken: the old secret is worth nothing.
    pub fn retire(&self) -> Option<Self> {
        (!self.previous.is_empty()).then(|| Self { previous: Vec::new(), ..self.clone() })
    }

    /// Short names of its secrets that may be shown, the used one first.
    pub fn fingerprints(&self) -> Vec<String> {
        self.derive("cairn fingerprint v1").iter().map(|it| it.to_hex()[..8].to_owned()).collect()
    }

    /// The key that daemons show to each other.
    pub fn access_key(&self) -> AccessKey {
        AccessKey(self.derive("cairn access key v1"))
    }

    /// All that daemons derive from it.
    pub fn keys(&self) -> Keys {
        Keys {
            daemon: self.access_key(),
            tokens: TokenKey::new(self.derive("cairn token key v1")),
            gateway: TokenKey::new(self.derive("cairn gateway token key v1")),
            console: TokenKey::new(self.derive("cairn console session key v1")),
            capabilities: CapabilityKey::new(self.derive("cairn capability key v1")),
            secret: self.clone(),
        }
    }

    /// The key that seals the master key.
    pub fn sealing_key(&self) -> SealingKey {
        self.keys().gateway.sealing_key()
    }

    /// The seeds of the keys of TLS: the first is shown, and all are trusted.
    pub(crate) fn identities(&self) -> Vec<[u8; 32]> {
        match self.identities.is_empty() {
            true => self.derive("cairn tls key v1").iter().map(|it| *it.as_bytes()).collect(),
            false => self.identities.clone(),
        }
    }

    fn derive(&self, context: &str) -> Ring {
        let all = [&self.used].into_iter().chain(&self.next).chain(&self.previous);
        all.map(|secret| blake3::Hash::from(blake3::derive_key(context, secret))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Claims, Verbs};
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_secret_reads_back_and_an_exposed_one_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("secret");
        let secret = Secret::new([7; 32]);
        secret.write(&path).unwrap();
        assert_eq!(Secret::read(&path).unwrap(), secret);
        assert!(matches!(secret.write(&path), Err(SecretError::Io { .. })), "never overwritten");

        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o640)).unwrap();
        let error = Secret::read(&path).unwrap_err();
        assert!(error.to_string().contains("chmod 600"), "{error}");

        let bad = dir.path().join("bad");
        for text in ["", "00", "é0000000000000000000000000000000000000000000000000000000000000"] {
            write_private(&bad, text).unwrap();
            assert!(matches!(Secret::read(&bad), Err(SecretError::Malformed { .. })), "{text}");
            std::fs::remove_file(&bad).unwrap();
        }
    }

    /// Whether a daemon takes the key, the tokens and the capabilities of another.
    fn takes(taker: &Secret, giver: &Secret) -> [bool; 3] {
        let (taker, giver) = (taker.keys(), giver.keys());
        let claims = Claims {
            user: "u".parse().unwrap(),
            role: model::Role::Operator,
            expires: 9,
            revision: 1,
        };
        let (blob, volume) = (model::BlobId([1; 16]), model::VolumeId(1));
        let capability = giver.capabilities.mint(&blob, volume, Verbs::GET, 9);
        [
            taker.daemon.admits(giver.daemon.bearer().parse().ok().as_ref()),
            taker.tokens.verify(&giver.tokens.mint(&claims), 0).is_some(),
            taker.capabilities.allows(&capability, &blob, volume, Verbs::GET, 0),
        ]
    }

    #[test]
    fn daemons_one_step_apart_work_together_and_the_old_secret_ends() {
        let old = Secret::new([1; 32]);
        let announced = old.announce([2; 32]);
        let swapped = announced.swap().unwrap();
        let steps = [old, announced, swapped.clone(), swapped.retire().unwrap()];
        for pair in steps.windows(2) {
            assert_eq!([takes(&pair[0], &pair[1]), takes(&pair[1], &pair[0])], [[true; 3]; 2]);
            assert_eq!(pair[0].public_key(), pair[1].public_key());
            let saved = format!("\u{feff}# ours\r\n{}", pair[1].reveal().replace('\n', "\r\n"));
            assert_eq!(Secret::parse(&saved).as_ref(), Some(&pair[1]));
        }
        assert_eq!(takes(&steps[3], &steps[0]), [false; 3]);
    }
}
