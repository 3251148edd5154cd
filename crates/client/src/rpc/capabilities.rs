//! Capabilities: signed permissions that partition leaders issue and chunk servers require for each request.

use crate::rpc::chunk_servers::VolumeRef;
use http::HeaderValue;
use model::{BlobId, VolumeId};
use proto::v1;
use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::{ANY_VOLUME, Capability};

/// The capabilities from one leader response, by blob and volume. Cheap to clone.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct CapabilitySet {
    by_blob_and_volume: Arc<BTreeMap<(BlobId, VolumeId), Capability>>,
    /// When renewal is due; `None` if the capabilities do not expire.
    renew_at: Option<Instant>,
}

impl fmt::Debug for CapabilitySet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Capabilities({})", self.by_blob_and_volume.len())
    }
}

impl CapabilitySet {
    /// Parses the capabilities for a request sent at `sent_at`. They are valid for `seconds` from then.
    pub(crate) fn new(issued: Vec<v1::Capability>, seconds: u32, sent_at: Instant) -> Self {
        let capability = |message: v1::Capability| {
            let blob = BlobId::try_from(&message.blob[..]).ok()?;
            Some(((blob, VolumeId(message.volume)), Capability::from_bytes(&message.proof)?))
        };
        let lifetime = Duration::from_secs(seconds.into());
        Self {
            // Skip malformed capabilities; a request that needs one fails later.
            by_blob_and_volume: Arc::new(issued.into_iter().filter_map(capability).collect()),
            renew_at: (seconds > 0).then(|| sent_at + lifetime / 2),
        }
    }

    /// The capabilities of several responses, given oldest first.
    pub(crate) fn union<'a>(sets: impl Iterator<Item = &'a Self>) -> Self {
        let (mut all, mut renew_at) = (BTreeMap::new(), None);
        for set in sets {
            all.extend(BTreeMap::clone(&set.by_blob_and_volume));
            renew_at = renew_at.or(set.renew_at);
        }
        Self { by_blob_and_volume: Arc::new(all), renew_at }
    }

    /// Whether renewal is due: half of the lifetime has passed.
    pub(crate) fn is_stale(&self) -> bool {
        self.renew_at.is_some_and(|renew_at| Instant::now() >= renew_at)
    }

    /// The header value that authorizes access to a blob's chunks on a volume.
    pub(crate) fn header(&self, blob: &BlobId, volume: VolumeId) -> Option<HeaderValue> {
        let for_volume = |volume| self.by_blob_and_volume.get(&(*blob, volume));
        let capability = for_volume(volume).or_else(|| for_volume(ANY_VOLUME))?;
        let mut header = HeaderValue::from_str(&capability.to_text()).ok()?;
        header.set_sensitive(true);
        Some(header)
    }
}

/// Attaches a response's capabilities to its volumes.
pub(crate) fn volumes_with_capabilities(
    volumes: Vec<v1::VolumeRef>,
    issued: Vec<v1::Capability>,
    seconds: u32,
    sent_at: Instant,
) -> Vec<VolumeRef> {
    let capabilities = CapabilitySet::new(issued, seconds, sent_at);
    volumes
        .into_iter()
        .map(|message| VolumeRef { capabilities: capabilities.clone(), ..message.into() })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use transport::{Secret, Verbs};

    #[tokio::test(start_paused = true)]
    async fn capability_covers_one_blob_and_volume_and_needs_renewal() {
        let (blob, volume) = (BlobId([1; 16]), VolumeId(2));
        let key = Secret::new([1; 32]).keys().capabilities;
        let proof = key.mint(&blob, volume, Verbs::GET, 100);
        let issued = |proof: &[u8]| {
            vec![v1::Capability { blob: blob.0.to_vec(), volume: volume.0, proof: proof.to_vec() }]
        };
        let capabilities = CapabilitySet::new(issued(proof.as_bytes()), 10, Instant::now());
        assert_eq!(capabilities.header(&blob, volume).unwrap(), proof.to_text().as_str());
        assert!(capabilities.header(&blob, volume).unwrap().is_sensitive());
        assert_eq!(capabilities.header(&blob, VolumeId(3)), None);
        assert_eq!(capabilities.header(&BlobId([2; 16]), volume), None);
        assert!(!capabilities.is_stale());
        tokio::time::advance(Duration::from_secs(5)).await;
        assert!(capabilities.is_stale());
        assert!(!CapabilitySet::default().is_stale());
        let malformed = CapabilitySet::new(issued(b"nonsense"), 10, Instant::now());
        assert_eq!(malformed.header(&blob, volume), None);
        assert!(!format!("{capabilities:?}").contains(&proof.to_text()));
    }
}
