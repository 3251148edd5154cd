//! Tokens, which a user sends with each call after logging in with a key.
//!
//! A token states its user and expiry, signed with a keyed BLAKE3 whose key derives from the cluster
//! secret. Every metadata node verifies it locally, and nobody else can forge one. This module checks only
//! signature and expiry; `Gate` rejects the tokens of users that were changed or deleted.
//!
//! | bytes | field |
//! |---|---|
//! | 1 | format, 1 to 5 |
//! | 1 | role, counted from 1 |
//! | 8 | expiry in seconds since 1970, big-endian |
//! | 8 | the user's credential generation (`revision`), big-endian |
//! | variable | in formats 2 to 4: the protocol, source, `secure` and session of a [`Delegation`], in postcard's encoding |
//! | variable | in format 3: the TLS version, likewise |
//! | variable | in format 4, whose source is a proxy: the optional TLS version, likewise |
//! | variable | in format 5: the fields of a [`KeyClaim`], likewise |
//! | variable | the user's name |
//! | last 32 | keyed BLAKE3 over all preceding bytes |
//!
//! Sent in hexadecimal, as `authorization: Bearer <token>`.
//!
//! Releases up to 0.5 sent tokens in plaintext. So from feature level 15, a metadata node also demands an
//! *endorsement*, which is only ever sent over TLS: a second keyed BLAKE3, after a space or in a second header.

mod key_login;

pub(crate) use key_login::sign_with_secret_key;
pub use key_login::{KeyClaim, login_proof};

use crate::{SealingKey, keys::KeyRing};
use model::{
    Role, UserName,
    iam::{Protocol, Session, TlsVersion},
};
use std::{fmt, net::IpAddr};

const PLAIN: u8 = 1;
const DELEGATED: u8 = 2;
const WITH_TLS_VERSION: u8 = 3;
const WITH_HIDDEN_SOURCE: u8 = 4;
const OF_ACCESS_KEY: u8 = 5;
const MAC_BYTES: usize = 32;
/// In hexadecimal, a token of this size still fits into the 16 KiB of a call's headers.
const MAX_BYTES: usize = 6 * 1024;

/// The contents of a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claims {
    pub user: UserName,
    /// The user's role.
    pub role: Role,
    /// The expiry, in seconds since 1970.
    pub expires: u64,
    /// The user's credential generation at login.
    pub revision: u64,
    /// The access key that logged in. The token then has only the rights of that key.
    pub access_key: Option<KeyClaim>,
}

impl Claims {
    /// The highest right in a call that the gate has admitted. It admits only the calls that are open to viewers, and
    /// in those a viewer sees the whole cluster.
    pub fn admitted_right(&self) -> model::Right {
        if self.role == Role::Viewer { model::Right::Cluster } else { self.role.reach() }
    }

    /// Whether the token lasts longer than one that is issued `now` with this `lifetime`, both in seconds.
    pub fn outlasts(&self, now: u64, lifetime: u64) -> bool {
        const CLOCK_SKEW: u64 = 60;
        self.expires.saturating_sub(now) > lifetime.saturating_add(CLOCK_SKEW)
    }

    /// Whether the token lasts so long that the clock must have been ahead at its login. `lifetime` is this process's
    /// setting. Other processes may have a longer one, so a token may last a week, unless `log_time_ahead` shows that
    /// the clock went back.
    pub fn is_misdated(&self, now: u64, lifetime: u64, log_time_ahead: u64) -> bool {
        const WEEK: u64 = 7 * 24 * 3600;
        let went_back = log_time_ahead > model::clock::MAX_SKEW;
        self.outlasts(now, if went_back { lifetime } else { lifetime.max(WEEK) })
    }
}

/// The request for which a gateway calls the metadata nodes with a user's token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delegation {
    /// The API that the client uses.
    pub protocol: Protocol,
    /// The client's address.
    pub source: Option<IpAddr>,
    /// Whether `source` is only a proxy, so that policies do not know the client's address.
    pub hides_source: bool,
    /// Whether the client uses TLS.
    pub secure: bool,
    /// The version of TLS, if it is known.
    pub tls_version: Option<TlsVersion>,
    /// The client's temporary credentials.
    pub session: Option<Session>,
}

/// Signs and verifies tokens. Never printed.
#[derive(Clone)]
pub struct TokenKey(KeyRing);

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenKey(..)")
    }
}

impl TokenKey {
    pub(crate) fn new(key: KeyRing) -> Self {
        Self(key)
    }

    /// Derives a sealing key from this key. The one derived from [`Keys::gateway`](crate::Keys::gateway) seals the
    /// master key.
    pub fn sealing_key(&self) -> SealingKey {
        SealingKey::new(blake3::derive_key("cairn sealing key v1", self.0[0].as_bytes()))
    }

    /// Signs a token with these claims. With an access key, it has format 5.
    pub fn mint(&self, claims: &Claims) -> String {
        let Some(KeyClaim { id, secret_version, sequence }) = &claims.access_key else {
            return self.sign(PLAIN, claims, &[]);
        };
        let encoded = postcard::to_vec(&(id, secret_version, sequence));
        encoded.map(|encoded| self.sign(OF_ACCESS_KEY, claims, &encoded)).unwrap_or_default()
    }

    /// Signs a token of format 2. With a TLS version, it has format 3, and with a hidden source format 4.
    pub fn mint_delegated(&self, claims: &Claims, delegation: &Delegation) -> String {
        // No format has both, and dropping the key would widen the token.
        if claims.access_key.is_some() {
            return String::new();
        }
        let Delegation { protocol, source, hides_source, secure, tls_version, session } =
            delegation;
        let fields = (protocol, source, secure, session);
        let (format, encoded) = match tls_version {
            _ if *hides_source => (WITH_HIDDEN_SOURCE, postcard::to_vec(&(fields, tls_version))),
            None => (DELEGATED, postcard::to_vec(&fields)),
            Some(version) => (WITH_TLS_VERSION, postcard::to_vec(&(fields, version))),
        };
        encoded.map(|encoded| self.sign(format, claims, &encoded)).unwrap_or_default()
    }

    /// Appends the endorsement to a token. The result must not be sent in plaintext.
    pub fn endorse(&self, token: &str) -> String {
        format!("{token} {}", endorsement_of(&self.0[0], token).to_hex())
    }

    pub(crate) fn is_endorsed(&self, token: &str, endorsement: &str) -> bool {
        let Ok(presented) = blake3::Hash::from_hex(endorsement) else { return false };
        // `blake3::Hash` compares in constant time.
        self.0.iter().any(|key| endorsement_of(key, token) == presented)
    }

    fn sign(&self, format: u8, claims: &Claims, delegation: &[u8]) -> String {
        let role =
            Role::ALL.iter().position(|role| *role == claims.role).unwrap_or(Role::ALL.len());
        let mut bytes = vec![format, role as u8 + 1];
        bytes.extend(claims.expires.to_be_bytes());
        bytes.extend(claims.revision.to_be_bytes());
        bytes.extend(delegation);
        bytes.extend(claims.user.to_string().as_bytes());
        bytes.extend(blake3::keyed_hash(self.0[0].as_bytes(), &bytes).as_bytes());
        hex::encode(bytes)
    }

    /// Returns a token's claims if its signature is valid and it has not expired at `now`, in seconds since
    /// 1970. Rejects a token with a delegation or an access key, which could narrow the claims.
    pub fn verify(&self, token: &str, now: u64) -> Option<Claims> {
        let (claims, delegation) = self.verify_delegated(token, now)?;
        (delegation.is_none() && claims.access_key.is_none()).then_some(claims)
    }

    /// Like [`Self::verify`], for all formats.
    pub fn verify_delegated(&self, token: &str, now: u64) -> Option<(Claims, Option<Delegation>)> {
        if token.len() > 2 * MAX_BYTES {
            return None;
        }
        let bytes = hex::decode(token).ok()?;
        let (payload, mac) = bytes.split_last_chunk::<MAC_BYTES>()?;
        // `blake3::Hash` compares in constant time.
        if self.0.iter().all(|key| blake3::keyed_hash(key.as_bytes(), payload) != *mac) {
            return None;
        }
        let (format, payload) = payload.split_first()?;
        let (role, payload) = payload.split_first()?;
        let (expires, payload) = payload.split_first_chunk::<8>()?;
        let (revision, payload) = payload.split_first_chunk::<8>()?;
        let mut access_key = None;
        let (delegation, name) = match *format {
            PLAIN => (None, payload),
            OF_ACCESS_KEY => {
                let ((id, secret_version, sequence), name) =
                    postcard::take_from_bytes(payload).ok()?;
                access_key = Some(KeyClaim { id, secret_version, sequence });
                (None, name)
            }
            DELEGATED | WITH_TLS_VERSION | WITH_HIDDEN_SOURCE => {
                let ((protocol, source, secure, session), mut rest) =
                    postcard::take_from_bytes(payload).ok()?;
                let mut tls_version = None;
                if *format == WITH_TLS_VERSION {
                    let (version, name) = postcard::take_from_bytes(rest).ok()?;
                    tls_version = Some(version);
                    rest = name;
                }
                let hides_source = *format == WITH_HIDDEN_SOURCE;
                if hides_source {
                    (tls_version, rest) = postcard::take_from_bytes(rest).ok()?;
                }
                (
                    Some(Delegation {
                        protocol,
                        source,
                        hides_source,
                        secure,
                        tls_version,
                        session,
                    }),
                    rest,
                )
            }
            _ => return None,
        };
        let claims = Claims {
            user: std::str::from_utf8(name).ok()?.parse().ok()?,
            role: *Role::ALL.get(usize::from(*role).checked_sub(1)?)?,
            expires: u64::from_be_bytes(*expires),
            revision: u64::from_be_bytes(*revision),
            access_key,
        };
        (now < claims.expires).then_some((claims, delegation))
    }
}

fn endorsement_of(token_key: &blake3::Hash, token: &str) -> blake3::Hash {
    let key = blake3::derive_key("cairn token endorsement v1", token_key.as_bytes());
    blake3::keyed_hash(&key, token.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Secret;
    use proptest::prelude::*;

    fn key(byte: u8) -> TokenKey {
        Secret::new([byte; 32]).keys().tokens
    }

    fn claims(user: &str, role: Role) -> Claims {
        Claims { user: user.parse().unwrap(), role, expires: 1000, revision: 7, access_key: None }
    }

    #[test]
    fn a_token_is_valid_in_its_cluster_until_it_expires() {
        for role in Role::ALL {
            let name = if role.is_of_account() { "acme:alice" } else { "root" };
            let payload = claims(name, role);
            let token = key(1).mint(&payload);
            assert_eq!(key(1).verify(&token, 999), Some(payload));
            assert_eq!(key(1).verify(&token, 1000), None, "expired");
            assert_eq!(key(2).verify(&token, 0), None, "another cluster's key");
            let gateway = Secret::new([1; 32]).keys().gateway;
            assert_eq!(gateway.verify(&token, 0), None, "a key for another purpose");
        }
        let longest = format!("{}:{}", "a".repeat(256), "u".repeat(256));
        let payload = claims(&longest, Role::Reader);
        assert_eq!(key(1).verify(&key(1).mint(&payload), 0), Some(payload));
    }

    fn delegation() -> Delegation {
        let source = Some(IpAddr::from([192, 0, 2, 7]));
        let tls_version = Some(TlsVersion::V1_2);
        Delegation {
            protocol: Protocol::Console,
            source,
            hides_source: false,
            secure: true,
            tls_version,
            session: None,
        }
    }

    #[test]
    fn a_delegation_is_never_ignored() {
        let payload = claims("acme:alice", Role::Reader);
        let token = key(1).mint_delegated(&payload, &delegation());
        assert_eq!(key(1).verify_delegated(&token, 999), Some((payload, Some(delegation()))));
        assert_eq!(key(1).verify_delegated(&token, 1000), None);
        assert_eq!(key(1).verify(&token, 999), None);
    }

    #[test]
    fn an_access_key_is_never_ignored() {
        let claim = KeyClaim { id: "app".parse().unwrap(), secret_version: [3; 16], sequence: 9 };
        let payload = Claims { access_key: Some(claim), ..claims("root", Role::Operator) };
        let token = key(1).mint(&payload);
        assert!(token.starts_with("05"), "earlier releases reject this format");
        assert_eq!(key(1).verify(&token, 0), None);
        assert_eq!(
            key(1).verify_delegated(&key(1).mint_delegated(&payload, &delegation()), 0),
            None
        );
        assert_eq!(key(1).verify_delegated(&token, 0), Some((payload, None)));
    }

    #[test]
    fn a_token_keeps_a_hidden_source_and_the_proxy() {
        let payload = claims("acme:alice", Role::Reader);
        for tls_version in [None, Some(TlsVersion::V1_3)] {
            let hidden = Delegation { hides_source: true, tls_version, ..delegation() };
            let token = key(1).mint_delegated(&payload, &hidden);
            assert_eq!(key(1).verify_delegated(&token, 0), Some((payload.clone(), Some(hidden))));
        }
    }

    #[test]
    fn any_flipped_bit_or_truncation_invalidates_a_token() {
        let token = key(1).mint_delegated(&claims("acme:alice", Role::Reader), &delegation());
        let token = hex::decode(token).unwrap();
        for bit in 0..token.len() * 8 {
            let mut forged = token.clone();
            forged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(key(1).verify_delegated(&hex::encode(forged), 0), None, "bit {bit}");
        }
        for cut in 0..token.len() {
            assert_eq!(
                key(1).verify_delegated(&hex::encode(&token[..cut]), 0),
                None,
                "{cut} bytes"
            );
        }
    }

    proptest! {
        #[test]
        fn random_input_is_never_a_valid_token(text in "\\PC{0,200}", bytes in prop::collection::vec(any::<u8>(), 0..700)) {
            prop_assert_eq!(key(1).verify(&text, 0), None);
            prop_assert_eq!(key(1).verify(&hex::encode(&bytes), 0), None);
            // A correctly signed but malformed token must not cause a panic.
            let _ = key(1).verify(&key(1).sign(DELEGATED, &claims("u", Role::Operator), &bytes), 0);
            let mut signed = bytes;
            let mac = blake3::keyed_hash(key(1).0[0].as_bytes(), &signed);
            signed.extend(mac.as_bytes());
            let _ = key(1).verify(&hex::encode(signed), 0);
        }
    }
}
