//! The cluster secret, and its online rotation.
//!
//! The file has a line of 64 hexadecimal digits for each secret. The first is used, and all are accepted.
//! During a rotation the second line begins with `next` or `previous`. An `identity` line holds the TLS
//! key, which is otherwise derived from the first secret.

use crate::{
    AccessKey, CapabilityKey, Keys, SealingKey, SecretError, TokenKey,
    keys::{KeyRing, read_private, write_private},
};
use std::{fmt, path::Path};

/// The cluster's secret, which only daemons hold. Never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    active: [u8; 32],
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
    /// Creates a secret from 32 random bytes.
    pub fn new(random: [u8; 32]) -> Self {
        Self { active: random, next: Vec::new(), previous: Vec::new(), identities: Vec::new() }
    }

    /// Reads a secret file, which must be readable by its owner alone.
    pub fn read(path: &Path) -> Result<Self, SecretError> {
        Self::parse(&read_private(path)?).ok_or_else(|| SecretError::Malformed {
            path: path.into(),
            expected: "a cluster secret (64 hexadecimal digits; further lines come from `cairn secret next FILE`)",
        })
    }

    /// Parses the text of a secret file.
    pub fn parse(text: &str) -> Option<Self> {
        let bytes = |digits: &str| hex::decode(digits).ok()?.try_into().ok();
        let lines = model::text::without_bom(text).lines().map(str::trim);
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

    /// The text of the secret file.
    pub fn reveal(&self) -> String {
        let kinds =
            [("next", &self.next), ("previous", &self.previous), ("identity", &self.identities)];
        let lines = kinds.into_iter().flat_map(|(kind, secrets)| {
            secrets.iter().map(move |key| format!("{kind} {}\n", hex::encode(key)))
        });
        format!("{}\n{}", hex::encode(self.active), lines.collect::<String>())
    }

    /// Writes a new secret file that only its owner can read. An existing file is an error.
    pub fn write(&self, path: &Path) -> Result<(), SecretError> {
        write_private(path, &self.reveal())
    }

    /// Rotation step 1: returns a secret that also accepts the new secret `random`. The TLS key stays the same.
    pub fn announce(&self, random: [u8; 32]) -> Self {
        Self { next: vec![random], identities: self.identities(), ..self.clone() }
    }

    /// Rotation step 2: returns a secret that uses the new secret, and still accepts the old one. `None` before step 1.
    pub fn swap(&self) -> Option<Self> {
        let active = *self.next.first()?;
        Some(Self {
            active,
            next: Vec::new(),
            previous: vec![self.active],
            identities: self.identities(),
        })
    }

    /// Rotation step 3: returns a secret that no longer accepts the old one. `None` before step 2.
    pub fn retire(&self) -> Option<Self> {
        (!self.previous.is_empty()).then(|| Self { previous: Vec::new(), ..self.clone() })
    }

    /// Fingerprints of the secrets, which are safe to display. The active secret comes first.
    pub fn fingerprints(&self) -> Vec<String> {
        self.derive("cairn fingerprint v1").iter().map(|key| key.to_hex()[..8].to_owned()).collect()
    }

    /// The key that authenticates daemons to each other.
    pub fn access_key(&self) -> AccessKey {
        AccessKey {
            current: self.derive("cairn daemon key v2"),
            former: self.derive("cairn access key v1"),
        }
    }

    /// All keys derived from the secret.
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

    /// The seeds of the TLS keys: the first is presented, and all are trusted.
    pub(crate) fn identities(&self) -> Vec<[u8; 32]> {
        match self.identities.is_empty() {
            true => self.derive("cairn tls key v1").iter().map(|key| *key.as_bytes()).collect(),
            false => self.identities.clone(),
        }
    }

    fn derive(&self, context: &str) -> KeyRing {
        let secrets = [&self.active].into_iter().chain(&self.next).chain(&self.previous);
        secrets.map(|secret| blake3::Hash::from(blake3::derive_key(context, secret))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Claims, Verbs};
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_secret_file_round_trips_and_an_exposed_one_is_rejected() {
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

    /// Whether one daemon accepts the key, the tokens and the capabilities of another.
    fn accepts(verifier: &Secret, issuer: &Secret) -> [bool; 3] {
        let (verifier, issuer) = (verifier.keys(), issuer.keys());
        let claims = Claims {
            user: "u".parse().unwrap(),
            role: model::Role::Operator,
            expires: 9,
            revision: 1,
            access_key: None,
        };
        let (blob, volume) = (model::BlobId([1; 16]), model::VolumeId(1));
        let capability = issuer.capabilities.mint(&blob, volume, Verbs::GET, 9);
        [
            verifier.daemon.admits(issuer.daemon.bearer().parse().ok().as_ref()),
            verifier.tokens.verify(&issuer.tokens.mint(&claims), 0).is_some(),
            verifier.capabilities.allows(&capability, &blob, volume, Verbs::GET, 0),
        ]
    }

    #[test]
    fn adjacent_rotation_steps_interoperate_and_the_old_secret_is_retired() {
        let old = Secret::new([1; 32]);
        let announced = old.announce([2; 32]);
        let swapped = announced.swap().unwrap();
        let steps = [old, announced, swapped.clone(), swapped.retire().unwrap()];
        for pair in steps.windows(2) {
            assert_eq!([accepts(&pair[0], &pair[1]), accepts(&pair[1], &pair[0])], [[true; 3]; 2]);
            assert_eq!(pair[0].public_key(), pair[1].public_key());
            let saved = format!("\u{feff}# ours\r\n{}", pair[1].reveal().replace('\n', "\r\n"));
            assert_eq!(Secret::parse(&saved).as_ref(), Some(&pair[1]));
        }
        assert_eq!(accepts(&steps[3], &steps[0]), [false; 3]);
    }
}
