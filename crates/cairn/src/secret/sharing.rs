//! Shamir's secret sharing, and the format of a share. No I/O.
//!
//! A *sharing* splits a random key, and each share comes with the secret encrypted under that key. So a rotation changes
//! only the encrypted part, and the share of a disk that missed the rotation still counts. The encryption is
//! authenticated, which also proves that the combined shares were intact and belong together.

use anyhow::{Context, Result, anyhow};
use model::Sealed;
use serde::{Deserialize, Serialize};
use std::{cmp::Reverse, collections::BTreeMap};
use transport::{SealingKey, Secret};
use vsss_rs::Gf256;

/// How many disks it takes to get the secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Threshold {
    /// Each share is the whole key.
    One,
    Two,
}

/// The public part of a sharing. It is the associated data of the encryption.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Label {
    /// Random.
    pub id: String,
    /// Rises with each change, across all sharings of a store.
    pub revision: u64,
    pub threshold: Threshold,
    /// The x coordinate of each volume's share, by the volume's identity. Volumes on one disk have the same.
    pub holders: BTreeMap<String, u8>,
    /// The fingerprints of the secret for which the key was created.
    pub fingerprints: Vec<String>,
}

/// A volume's part of a sharing: one line of JSON in its share file.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    pub label: Label,
    /// In hexadecimal: x and a y for each byte of the key, or with [`Threshold::One`] the key.
    point: String,
    /// In hexadecimal: the sealed JSON array of the texts of [`Sharing::secrets`].
    sealed: String,
}

/// A sharing whose key is known.
#[derive(Clone)]
pub struct Sharing {
    pub label: Label,
    /// The store's secret. A second entry is one with which a server has started, and that has not opened the master
    /// key yet. Never empty.
    pub secrets: Vec<Secret>,
    key: SealingKey,
    /// As many points as the threshold.
    points: Vec<Vec<u8>>,
    sealed: String,
}

impl Sharing {
    /// Creates a sharing with a new key.
    pub fn new(label: Label, secrets: Vec<Secret>) -> Result<Self> {
        let key: [u8; 32] = rand::random();
        let points = match label.threshold {
            Threshold::One => vec![key.to_vec()],
            Threshold::Two => Gf256::split_bytes(2, 2, key, rand::rng())
                .map_err(|error| anyhow!("cannot split a key: {error}"))?,
        };
        Self::seal(label, secrets, SealingKey::new(key), points)
    }

    /// The same key and points with other contents.
    pub fn revise(&self, label: Label, secrets: Vec<Secret>) -> Result<Self> {
        Self::seal(label, secrets, self.key.clone(), self.points.clone())
    }

    fn seal(
        label: Label,
        secrets: Vec<Secret>,
        key: SealingKey,
        points: Vec<Vec<u8>>,
    ) -> Result<Self> {
        let texts = serde_json::to_vec(&Vec::from_iter(secrets.iter().map(Secret::reveal)))?;
        let sealed = key.seal(rand::random(), &serde_json::to_vec(&label)?, &texts);
        Ok(Self { label, secrets, key, points, sealed: hex::encode(sealed.0) })
    }

    /// The sharings that the shares open, each in its highest intact revision. The newest comes first.
    pub fn open_all<'a>(shares: impl IntoIterator<Item = &'a Share>) -> Vec<Self> {
        let mut by_id = BTreeMap::<_, Vec<_>>::new();
        for share in shares {
            by_id.entry(&share.label.id).or_default().push(share);
        }
        let mut sharings = Vec::from_iter(by_id.into_values().filter_map(Self::open));
        sharings.sort_by_key(|sharing| Reverse(sharing.label.revision));
        sharings
    }

    /// Tries each point alone and each pair, because any share may be damaged.
    fn open(mut shares: Vec<&Share>) -> Option<Self> {
        shares.sort_by_key(|share| Reverse(share.label.revision));
        let points = Vec::from_iter(shares.iter().flat_map(|share| hex::decode(&share.point)));
        let try_points = |points: &[Vec<u8>]| {
            let key = match points {
                [key] => key.clone(),
                _ => Gf256::combine_bytes(points).ok()?,
            };
            let key = SealingKey::new(key.try_into().ok()?);
            shares.iter().find_map(|share| Self::unseal(share, &key, points))
        };
        points.iter().enumerate().find_map(|(index, point)| {
            let with = |other: &Vec<u8>| try_points(&[other.clone(), point.clone()]);
            try_points(std::slice::from_ref(point))
                .or_else(|| points[..index].iter().find_map(with))
        })
    }

    fn unseal(share: &Share, key: &SealingKey, points: &[Vec<u8>]) -> Option<Self> {
        let sealed = Sealed(hex::decode(&share.sealed).ok()?);
        let texts = key.open(&serde_json::to_vec(&share.label).ok()?, &sealed)?;
        let texts: Vec<String> = serde_json::from_slice(&texts).ok()?;
        let secrets: Vec<_> =
            texts.iter().map(|text| Secret::parse(text)).collect::<Option<_>>()?;
        (!secrets.is_empty()).then(|| Self {
            label: share.label.clone(),
            secrets,
            key: key.clone(),
            points: points.to_vec(),
            sealed: share.sealed.clone(),
        })
    }

    /// The share of one of the label's holders.
    pub fn share_of(&self, volume: &str) -> Result<Share> {
        let x = *self.label.holders.get(volume).context("the volume has no share")?;
        let point = hex::encode(self.point_at(x)?);
        Ok(Share { label: self.label.clone(), point, sealed: self.sealed.clone() })
    }

    fn point_at(&self, x: u8) -> Result<Vec<u8>> {
        let is_wanted = |point: &&Vec<u8>| self.label.threshold == Threshold::One || point[0] == x;
        if let Some(point) = self.points.iter().find(is_wanted) {
            return Ok(point.clone());
        }
        // Combining yields the polynomial's value at 0, so move x there. Subtraction in GF(256) is XOR.
        let mut moved = self.points.clone();
        moved.iter_mut().for_each(|point| point[0] ^= x);
        let y = Gf256::combine_bytes(moved)
            .map_err(|error| anyhow!("cannot compute a share: {error}"))?;
        Ok([vec![x], y].concat())
    }
}
