//! Capabilities: signed, temporary permissions for the chunks of one blob on one volume.
//!
//! Chunk servers know no users. A partition leader authorizes the caller and mints a capability. The chunk
//! server verifies it locally, because both derive the key from the cluster secret.
//!
//! | bytes | field |
//! |---|---|
//! | 1 | verbs, a bit each: 1 PUT, 2 GET and HEAD, 4 COPY to it, 8 DELETE |
//! | 8 | expiry in seconds since 1970, big-endian |
//! | 16 | the first bytes of a keyed BLAKE3 over blob (16), volume (4, big-endian) and the above |
//!
//! Sent in hexadecimal, in the header [`CAPABILITY`] (and for the new name of a copy in
//! [`DESTINATION_CAPABILITY`]).

use crate::keys::KeyRing;
use http::HeaderName;
use model::{BlobId, ContainerId, VolumeId};
use std::fmt;

/// The header with the capability for the requested chunk.
pub const CAPABILITY: HeaderName = HeaderName::from_static("x-cairn-capability");
/// The header with the capability for the destination of a copy.
pub const DESTINATION_CAPABILITY: HeaderName =
    HeaderName::from_static("x-cairn-destination-capability");

const MAC_BYTES: usize = 16;

/// The wildcard volume in a capability for copies, which are created on the volumes of their sources.
pub const ANY_VOLUME: VolumeId = VolumeId(0);

/// A set of permitted chunk operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Verbs(u8);

impl Verbs {
    /// Write chunks.
    pub const PUT: Verbs = Verbs(1);
    /// Read chunks, and check whether they exist.
    pub const GET: Verbs = Verbs(2);
    /// Create chunks as copies of others.
    pub const COPY: Verbs = Verbs(4);
    /// Delete chunks.
    pub const DELETE: Verbs = Verbs(8);

    /// The union of two sets.
    pub const fn and(self, other: Verbs) -> Verbs {
        Verbs(self.0 | other.0)
    }

    fn contains(self, other: Verbs) -> bool {
        self.0 & other.0 == other.0
    }
}

/// An encoded capability. Never printed by `Debug`, because any holder can use it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Capability([u8; Capability::BYTES]);

impl fmt::Debug for Capability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Capability(..)")
    }
}

impl Capability {
    /// The encoded length.
    pub const BYTES: usize = 1 + 8 + MAC_BYTES;

    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Decodes a capability; `None` if the length is wrong.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// The header value.
    pub fn to_text(&self) -> String {
        hex::encode(self.0)
    }

    /// Parses the header value.
    pub fn parse(text: &str) -> Option<Self> {
        let mut bytes = [0; Self::BYTES];
        hex::decode_to_slice(text, &mut bytes).ok()?;
        Some(Self(bytes))
    }
}

/// Mints and verifies capabilities. Never printed.
#[derive(Clone)]
pub struct CapabilityKey(KeyRing);

impl fmt::Debug for CapabilityKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CapabilityKey(..)")
    }
}

impl CapabilityKey {
    pub(crate) fn new(key: KeyRing) -> Self {
        Self(key)
    }

    /// Creates a capability for `verbs` on the blob's chunks on the volume, valid until `expires`, in seconds since
    /// 1970.
    pub fn mint(&self, blob: &BlobId, volume: VolumeId, verbs: Verbs, expires: u64) -> Capability {
        let mut bytes = [0; Capability::BYTES];
        let (verb, rest) = bytes.split_at_mut(1);
        let (expiry, mac) = rest.split_at_mut(8);
        verb[0] = verbs.0;
        expiry.copy_from_slice(&expires.to_be_bytes());
        mac.copy_from_slice(&truncated_mac(
            &self.0[0],
            &capability_message(blob, volume, verbs, expires),
        ));
        Capability(bytes)
    }

    /// Whether a capability permits `verb` on the blob's chunks on the volume at `now`, in seconds since 1970.
    pub fn allows(
        &self,
        capability: &Capability,
        blob: &BlobId,
        volume: VolumeId,
        verb: Verbs,
        now: u64,
    ) -> bool {
        let Some((verbs, rest)) = capability.0.split_first() else { return false };
        let Some((expires, mac)) = rest.split_first_chunk::<8>() else { return false };
        let (verbs, expires) = (Verbs(*verbs), u64::from_be_bytes(*expires));
        self.verify_mac(&capability_message(blob, volume, verbs, expires), mac)
            && verbs.contains(verb)
            && now < expires
    }

    /// Returns a proof that a blob was issued for uploads into this incarnation of a container: a MAC, followed by
    /// `terms`, which the MAC covers too.
    pub fn vouch_with_terms(
        &self,
        blob: &BlobId,
        container: &ContainerId,
        incarnation: u64,
        terms: &[u8],
    ) -> Vec<u8> {
        let mac = truncated_mac(&self.0[0], &upload_message(blob, container, incarnation, terms));
        [&mac[..], terms].concat()
    }

    /// Returns the terms of a proof from `vouch_with_terms`, if the proof is valid.
    pub fn vouched_terms<'a>(
        &self,
        proof: &'a [u8],
        blob: &BlobId,
        container: &ContainerId,
        incarnation: u64,
    ) -> Option<&'a [u8]> {
        let (mac, terms) = proof.split_at_checked(MAC_BYTES)?;
        self.verify_mac(&upload_message(blob, container, incarnation, terms), mac).then_some(terms)
    }

    fn verify_mac(&self, message: &[u8], mac: &[u8]) -> bool {
        self.0.iter().any(|key| constant_time_eq(mac, &truncated_mac(key, message)))
    }
}

/// The bytes that a capability is signed over.
fn capability_message(blob: &BlobId, volume: VolumeId, verbs: Verbs, expires: u64) -> [u8; 29] {
    let mut message = [0; 16 + 4 + 1 + 8];
    message[..16].copy_from_slice(&blob.0);
    message[16..20].copy_from_slice(&volume.0.to_be_bytes());
    message[20] = verbs.0;
    message[21..].copy_from_slice(&expires.to_be_bytes());
    message
}

/// The bytes that an upload's MAC covers. They are longer than those of a capability, so the two MACs cannot be
/// confused.
fn upload_message(
    blob: &BlobId,
    container: &ContainerId,
    incarnation: u64,
    terms: &[u8],
) -> Vec<u8> {
    [&blob.0[..], &container.0, &incarnation.to_be_bytes(), terms].concat()
}

fn truncated_mac(key: &blake3::Hash, message: &[u8]) -> [u8; MAC_BYTES] {
    let mut mac = [0; MAC_BYTES];
    mac.copy_from_slice(&blake3::keyed_hash(key.as_bytes(), message).as_bytes()[..MAC_BYTES]);
    mac
}

/// Compares in constant time, using `blake3`'s comparison of hashes.
fn constant_time_eq(one: &[u8], other: &[u8; MAC_BYTES]) -> bool {
    if one.len() != MAC_BYTES {
        return false;
    }
    let pad = |bytes: &[u8]| {
        let mut padded = [0; 32];
        padded[..MAC_BYTES].copy_from_slice(bytes);
        blake3::Hash::from_bytes(padded)
    };
    pad(one) == pad(other)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Secret;
    use proptest::prelude::*;

    const BLOB: BlobId = BlobId([7; 16]);
    const VOLUME: VolumeId = VolumeId(3);

    fn key(byte: u8) -> CapabilityKey {
        Secret::new([byte; 32]).keys().capabilities
    }

    #[test]
    fn a_capability_permits_only_its_verbs_blob_volume_and_lifetime() {
        let verbs = Verbs::PUT.and(Verbs::DELETE);
        let capability = key(1).mint(&BLOB, VOLUME, verbs, 1000);
        let allows = |key: CapabilityKey, blob, volume, verb, now| {
            key.allows(&capability, &blob, volume, verb, now)
        };
        assert!(allows(key(1), BLOB, VOLUME, Verbs::PUT, 999));
        assert!(allows(key(1), BLOB, VOLUME, Verbs::DELETE, 0));
        assert!(!allows(key(1), BLOB, VOLUME, Verbs::GET, 0), "another verb");
        assert!(!allows(key(1), BLOB, VOLUME, Verbs::COPY, 0), "another verb");
        assert!(!allows(key(1), BLOB, VOLUME, Verbs::PUT.and(Verbs::GET), 0), "one verb of two");
        assert!(!allows(key(1), BLOB, VOLUME, Verbs::PUT, 1000), "expired");
        assert!(!allows(key(1), BlobId([8; 16]), VOLUME, Verbs::PUT, 0), "another blob");
        assert!(!allows(key(1), BLOB, VolumeId(4), Verbs::PUT, 0), "another volume");
        assert!(!allows(key(2), BLOB, VOLUME, Verbs::PUT, 0), "another cluster");
    }

    #[test]
    fn any_flipped_bit_invalidates_a_capability() {
        let capability = key(1).mint(&BLOB, VOLUME, Verbs::GET, 1000);
        assert_eq!(Capability::parse(&capability.to_text()), Some(capability));
        assert_eq!(Capability::from_bytes(capability.as_bytes()), Some(capability));
        for bit in 0..Capability::BYTES * 8 {
            let mut forged = capability;
            forged.0[bit / 8] ^= 1 << (bit % 8);
            for verb in [Verbs::PUT, Verbs::GET, Verbs::COPY, Verbs::DELETE] {
                assert!(!key(1).allows(&forged, &BLOB, VOLUME, verb, 0), "bit {bit}");
            }
        }
    }

    #[test]
    fn an_upload_mac_is_bound_to_blob_container_incarnation_and_terms() {
        let (c, d) = (ContainerId([1; 32]), ContainerId([2; 32]));
        let without_terms = key(1).vouch_with_terms(&BLOB, &c, 5, b"");
        assert_eq!(key(1).vouched_terms(&without_terms, &BLOB, &c, 5).unwrap(), b"");
        let presented = key(1).vouch_with_terms(&BLOB, &c, 5, b"terms");
        assert_eq!(key(1).vouched_terms(&presented, &BLOB, &c, 5).unwrap(), b"terms");
        assert!(key(1).vouched_terms(&presented, &BLOB, &d, 5).is_none(), "another container");
        assert!(key(1).vouched_terms(&presented, &BLOB, &c, 6).is_none(), "re-created");
        assert!(
            key(1).vouched_terms(&presented, &BlobId([8; 16]), &c, 5).is_none(),
            "another blob"
        );
        assert!(key(2).vouched_terms(&presented, &BLOB, &c, 5).is_none(), "another cluster");
        for bad in
            [&[][..], &presented[..15], &presented[..16], &presented[..20], &[0; 16], &[0; 40]]
        {
            assert!(key(1).vouched_terms(bad, &BLOB, &c, 5).is_none());
        }
    }

    proptest! {
        #[test]
        fn random_input_is_never_a_valid_capability(
            text in "\\PC{0,80}",
            bytes in prop::collection::vec(any::<u8>(), 0..40),
        ) {
            for capability in
                [Capability::parse(&text), Capability::parse(&hex::encode(&bytes)), Capability::from_bytes(&bytes)]
                    .into_iter()
                    .flatten()
            {
                prop_assert!(!key(1).allows(&capability, &BLOB, VOLUME, Verbs::GET, 0));
            }
        }
    }
}
