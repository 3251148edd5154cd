//! The login with an S3 access key. The client answers a challenge with a proof, so the secret key is never sent, and
//! the client's clock does not matter.
//!
//! A challenge is its expiry (8 bytes, big-endian) and a keyed BLAKE3 of that. Only the cluster can issue one, so
//! nobody can collect a proof for later use.
//!
//! A client that does not know the cluster's public key first verifies it with a
//! [`KeyExchange`](crate::KeyExchange).

use super::TokenKey;
use model::{AccessKeyId, Sealed, SecretKey};
use ring::hmac;

const CHALLENGE_SECONDS: u64 = 30;

/// The access key in a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyClaim {
    pub id: AccessKeyId,
    /// Changes when the key gets another secret, or is deleted and created again.
    pub(super) secret_version: [u8; 16],
    /// The directory's applied sequence at the login. A replica that is older may not know the key.
    pub sequence: u64,
}

impl KeyClaim {
    /// The claim of a key whose stored secret is `sealed`.
    pub fn new(id: AccessKeyId, sealed: &Sealed, sequence: u64) -> Self {
        Self { id, secret_version: version_of(sealed), sequence }
    }

    /// Whether `sealed` is the stored secret with which the key logged in.
    pub fn has_secret(&self, sealed: &Sealed) -> bool {
        self.secret_version == version_of(sealed)
    }
}

/// Each sealing has a random nonce, so the hash differs even for the same secret, and reveals nothing about it.
fn version_of(sealed: &Sealed) -> [u8; 16] {
    let mut version = [0; 16];
    blake3::Hasher::new().update(&sealed.0).finalize_xof().fill(&mut version);
    version
}

/// Proves that the caller knows a secret key. The prefix of the HMAC's key differs from that of Signature Version 4,
/// and Version 2 uses SHA-1, so a proof and an S3 signature never stand in for each other.
pub fn login_proof(id: &str, secret: &SecretKey, challenge: &[u8]) -> Vec<u8> {
    sign_with_secret_key(secret, &[b"cairn login\n", id.as_bytes(), b"\n", challenge])
}

pub(crate) fn sign_with_secret_key(secret: &SecretKey, parts: &[&[u8]]) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, ["CAIRN1", secret.reveal()].concat().as_bytes());
    hmac::sign(&key, &parts.concat()).as_ref().to_vec()
}

impl TokenKey {
    /// Issues a challenge at `now`, in seconds since 1970.
    pub fn challenge(&self, now: u64) -> Vec<u8> {
        let expires = now.saturating_add(CHALLENGE_SECONDS).to_be_bytes();
        [&expires[..], &challenge_mac(&self.0[0], &expires).as_bytes()[..]].concat()
    }

    /// Whether this cluster has issued a challenge shortly before `now`.
    pub fn is_fresh_challenge(&self, challenge: &[u8], now: u64) -> bool {
        let Some((expires, mac)) = challenge.split_first_chunk::<8>() else { return false };
        let seconds_left = u64::from_be_bytes(*expires).saturating_sub(now);
        // `blake3::Hash` compares in constant time.
        (1..=CHALLENGE_SECONDS).contains(&seconds_left)
            && self.0.iter().any(|key| challenge_mac(key, expires) == *mac)
    }
}

fn challenge_mac(token_key: &blake3::Hash, expires: &[u8; 8]) -> blake3::Hash {
    blake3::keyed_hash(
        &blake3::derive_key("cairn login challenge v1", token_key.as_bytes()),
        expires,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Secret;

    #[test]
    fn a_challenge_is_valid_briefly_and_only_in_its_cluster() {
        let [own, other] = [1, 2].map(|byte| Secret::new([byte; 32]).keys().tokens);
        let mut challenge = own.challenge(100);
        let fresh = [99, 100, 129, 130].map(|now| own.is_fresh_challenge(&challenge, now));
        assert_eq!(fresh, [false, true, true, false]);
        assert!(!other.is_fresh_challenge(&challenge, 100));
        assert!(!own.is_fresh_challenge(&challenge[..8], 100));
        challenge[7] += 1;
        assert!(!own.is_fresh_challenge(&challenge, 110), "a later expiry");
    }

    #[test]
    fn a_proof_follows_the_protocol() {
        let proof = login_proof("app", &"change-me-now".parse().unwrap(), b"challenge");
        assert_eq!(
            hex::encode(proof),
            "c92ebaff5f5c219853dfc15caef7856d4ffef266309b298ceb84fbd9cd68413d"
        );
    }
}
