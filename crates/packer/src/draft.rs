//! The objects of a pack that is not written yet. No I/O.

use crate::{
    blobs::check_hash,
    config::MIN_WEIGHT,
    format::{self, ENTRY_BYTES, PackEntry},
};
use bytes::Bytes;
use meta::packs::SmallObjectInfo;
use model::Error;

/// An object's size for the limits of a pack: its data and its directory entry, whose names can be far longer than the
/// data.
pub(crate) fn packed_bytes(object: &SmallObjectInfo) -> u64 {
    let SmallObjectInfo { at, account, container, size, media_type, .. } = object;
    let texts = [account.as_str(), container.as_str(), at.object.as_str(), media_type];
    let texts: usize = texts.map(str::len).iter().sum();
    MIN_WEIGHT.max(size + ENTRY_BYTES + texts as u64)
}

/// Objects with verified hashes, each with its offset in the new pack.
#[derive(Default)]
pub(crate) struct PackDraft {
    objects: Vec<(u64, SmallObjectInfo)>,
    parts: Vec<(u64, Bytes)>,
    end: u64,
    packed_bytes: u64,
}

impl PackDraft {
    /// Adds an object. A corrupt one is logged, and stays where it is. Returns whether the object was added.
    pub(crate) fn add(&mut self, object: SmallObjectInfo, bytes: Bytes) -> bool {
        if let Err(error) = check_hash(&object, &bytes) {
            tracing::error!(%error, "a corrupt small object is omitted from a new pack");
            return false;
        }
        let offset = format::next_offset(self.end, object.size);
        self.end = offset + object.size;
        self.packed_bytes += packed_bytes(&object);
        self.objects.push((offset, object));
        self.parts.push((offset, bytes));
        true
    }

    /// Whether all objects of a pack fit into the draft. An empty draft accepts any pack.
    pub(crate) fn fits(&self, objects: &[SmallObjectInfo], pack_bytes: u64) -> bool {
        self.packed_bytes == 0
            || self.packed_bytes + objects.iter().map(packed_bytes).sum::<u64>() <= pack_bytes
    }

    pub(crate) fn packed_bytes(&self) -> u64 {
        self.packed_bytes
    }

    pub(crate) fn objects(&self) -> &[(u64, SmallObjectInfo)] {
        &self.objects
    }

    /// Removes and returns the data of each object and the pack's trailer, with their offsets.
    pub(crate) fn take_parts(&mut self) -> Result<Vec<(u64, Bytes)>, Error> {
        let entries = self.objects.iter().cloned().map(|(offset, small_object)| {
            let SmallObjectInfo {
                at, account, container, size, hash, media_type, encrypted, ..
            } = small_object;
            let media_type = if encrypted { format::ENCRYPTED.to_owned() } else { media_type };
            let (object, version) = (at.object, at.version);
            PackEntry { account, container, object, version, offset, size, hash, media_type }
        });
        self.parts.push((self.end, format::encode_trailer(entries)?));
        Ok(std::mem::take(&mut self.parts))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use meta::packs::SmallVersion;
    use model::{ContainerId, Hash, SmallPlace, Version};

    /// An object whose data is its name.
    fn small_object(name: &str) -> SmallObjectInfo {
        let (account, container) = ("a".parse().unwrap(), "c".parse().unwrap());
        let at = SmallVersion {
            container: ContainerId::of(&account, &container),
            object: name.parse().unwrap(),
            version: Version(1),
            location: SmallPlace::Waiting { number: 1 },
        };
        let (size, hash) = (name.len() as u64, Hash(blake3::hash(name.as_bytes()).into()));
        let (media_type, policy) = ("t".into(), "P".parse().unwrap());
        SmallObjectInfo { at, account, container, size, hash, media_type, policy, encrypted: false }
    }

    #[test]
    fn a_corrupt_object_is_omitted() {
        let mut draft = PackDraft::default();
        for (name, bytes) in [("one", "one"), ("two", "tw0"), ("three", "three")] {
            draft.add(small_object(name), bytes.into());
        }
        let pack = format::padded(&draft.take_parts().unwrap()).concat();
        assert!(pack.starts_with(b"onethree"));
        assert_eq!(draft.objects(), [(0, small_object("one")), (3, small_object("three"))]);
        assert_eq!(format::directory(&pack).unwrap().len(), 2);
    }

    #[test]
    fn names_count_against_the_size_of_a_pack() {
        let (mut draft, long) = (PackDraft::default(), [small_object(&"n".repeat(1000))]);
        assert!(draft.fits(&long, 1));
        draft.add(small_object("x"), "x".into());
        assert!(draft.fits(&long, 3100) && !draft.fits(&long, 3000));
    }
}
