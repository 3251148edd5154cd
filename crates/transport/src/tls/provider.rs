//! The cryptography of a TLS 1.3 client: `ring`'s primitives behind rustls's traits.
//!
//! Rustls has such a provider, but behind a Cargo feature that would also change the application's own use of rustls
//! (DECISIONS.md, "TLS").

mod records;
mod sha256;

use records::Aead;
use ring::{
    aead, agreement,
    rand::{SecureRandom as _, SystemRandom},
};
use sha256::Sha256;
use std::sync::Arc;
use tokio_rustls::rustls::{
    CipherSuite, Error, NamedGroup, PeerMisbehaved, SupportedCipherSuite, Tls13CipherSuite,
    crypto::{
        ActiveKeyExchange, CipherSuiteCommon, CryptoProvider, GetRandomFailed, KeyProvider,
        SecureRandom, SharedSecret, SupportedKxGroup, WebPkiSupportedAlgorithms,
        tls13::HkdfUsingHmac,
    },
    pki_types::PrivateKeyDer,
    sign::SigningKey,
};

/// The provider, with the cheapest cipher first. It checks no signatures: the verifier of pinned keys does.
pub(super) fn for_clients() -> CryptoProvider {
    CryptoProvider {
        cipher_suites: [&AES_128_GCM, &CHACHA20_POLY1305].map(SupportedCipherSuite::Tls13).into(),
        kx_groups: vec![&X25519],
        signature_verification_algorithms: WebPkiSupportedAlgorithms { all: &[], mapping: &[] },
        secure_random: &Random,
        key_provider: &NoPrivateKeys,
    }
}

static AES_128_GCM: Tls13CipherSuite = Tls13CipherSuite {
    common: CipherSuiteCommon {
        suite: CipherSuite::TLS13_AES_128_GCM_SHA256,
        hash_provider: &Sha256,
        // Rustls updates the key after this many records. RFC 8446, 5.5 allows 2^24.5.
        confidentiality_limit: 1 << 24,
    },
    hkdf_provider: &HkdfUsingHmac(&Sha256),
    aead_alg: &Aead(&aead::AES_128_GCM),
    quic: None,
};

static CHACHA20_POLY1305: Tls13CipherSuite = Tls13CipherSuite {
    common: CipherSuiteCommon {
        suite: CipherSuite::TLS13_CHACHA20_POLY1305_SHA256,
        hash_provider: &Sha256,
        // The sequence numbers end before the cipher's limit (RFC 8446, 5.5).
        confidentiality_limit: u64::MAX,
    },
    hkdf_provider: &HkdfUsingHmac(&Sha256),
    aead_alg: &Aead(&aead::CHACHA20_POLY1305),
    quic: None,
};

#[derive(Debug)]
struct X25519;

impl SupportedKxGroup for X25519 {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let random = SystemRandom::new();
        let private = agreement::EphemeralPrivateKey::generate(&agreement::X25519, &random)
            .map_err(|_| GetRandomFailed)?;
        let public = private.compute_public_key().map_err(|_| GetRandomFailed)?;
        Ok(Box::new(KeyShare { private, public }))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

/// The client's half of one key exchange.
struct KeyShare {
    private: agreement::EphemeralPrivateKey,
    public: agreement::PublicKey,
}

impl ActiveKeyExchange for KeyShare {
    /// `ring` rejects a share of the wrong length, and one that gives a secret of zeros (RFC 8446, 7.4.2).
    fn complete(self: Box<Self>, peer_share: &[u8]) -> Result<SharedSecret, Error> {
        let peer_share = agreement::UnparsedPublicKey::new(&agreement::X25519, peer_share);
        agreement::agree_ephemeral(self.private, &peer_share, |secret| SharedSecret::from(secret))
            .map_err(|_| PeerMisbehaved::InvalidKeyShare.into())
    }

    fn pub_key(&self) -> &[u8] {
        self.public.as_ref()
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

#[derive(Debug)]
struct Random;

impl SecureRandom for Random {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), GetRandomFailed> {
        SystemRandom::new().fill(bytes).map_err(|_| GetRandomFailed)
    }
}

#[derive(Debug)]
struct NoPrivateKeys;

impl KeyProvider for NoPrivateKeys {
    fn load_private_key(&self, _: PrivateKeyDer<'static>) -> Result<Arc<dyn SigningKey>, Error> {
        Err(Error::General("a client of a cluster presents no key".to_owned()))
    }
}

#[cfg(test)]
mod tests;
