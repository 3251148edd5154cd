//! The keys of chunks in a bucket. They sort as the chunks' names do, so one listing has all chunks in order.

use crate::identity::{FLAT_REMOTE_FORMAT, VolumeIdentity};
use model::ChunkName;

/// The prefix of all chunk keys.
pub(super) const CHUNKS: &str = "chunks/";

/// The leading digits of a blob ID, which are its container's hash slot and name the first folder. All blobs of a
/// container share them, so the random digits that follow name a subfolder.
const SLOT_DIGITS: usize = 4;

/// The layout of the keys. MinIO reads an entire folder for any listing in it, so new remote volumes use many small
/// folders.
#[derive(Clone, Copy)]
pub(super) enum KeyLayout {
    Flat,
    Nested { fan_out_digits: usize },
}

impl KeyLayout {
    pub(super) fn of(identity: &VolumeIdentity) -> Self {
        match identity.format {
            FLAT_REMOTE_FORMAT => Self::Flat,
            _ => Self::Nested { fan_out_digits: identity.fan_out_digits.into() },
        }
    }

    pub(super) fn key(self, name: &ChunkName) -> String {
        self.prefix(&name.to_string())
    }

    /// The key prefix of the chunks whose names begin with `start`.
    pub(super) fn prefix(self, start: &str) -> String {
        let (Self::Nested { fan_out_digits }, Some((slot, rest))) =
            (self, start.split_at_checked(SLOT_DIGITS))
        else {
            return format!("{CHUNKS}{start}");
        };
        match rest.get(..fan_out_digits) {
            Some(folder) => format!("{CHUNKS}{slot}/{folder}/{start}"),
            None => format!("{CHUNKS}{slot}/{rest}"),
        }
    }

    /// The chunk that has this key.
    pub(super) fn name(self, key: &str) -> Option<ChunkName> {
        key.rsplit('/').next()?.parse().ok().filter(|name| self.key(name) == key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_prefix_maps_to_a_key_prefix() {
        let text = "0001abcdef060708090a0b0c0d0e0f00.7.11.0123456789abcdef";
        let (name, nested) = (text.parse().unwrap(), KeyLayout::Nested { fan_out_digits: 2 });
        for (layout, folder) in [(KeyLayout::Flat, "chunks"), (nested, "chunks/0001/ab")] {
            let key = layout.key(&name);
            assert_eq!((&key, layout.name(&key)), (&format!("{folder}/{text}"), Some(name)));
            assert!((0..text.len()).all(|end| key.starts_with(&layout.prefix(&text[..end]))));
            assert_eq!(layout.name(&format!("chunks/stray/{text}")), None);
        }
    }
}
