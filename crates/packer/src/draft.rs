//! The contents of a pack that is not written yet. No I/O.

use crate::{
    blobs::check_hash,
    config::MIN_WEIGHT,
    format::{self, ENTRY_BYTES, Entry},
};
use bytes::Bytes;
use meta::packs::SmallContent;
use model::Error;

/// The bytes that a content counts as. Its names can be far longer than the content itself.
pub(crate) fn weight(content: &SmallContent) -> u64 {
    let SmallContent { at, account, container, size, media_type, .. } = content;
    let texts = [account.as_str(), container.as_str(), at.object.as_str(), media_type];
    let texts: usize = texts.map(str::len).iter().sum();
    MIN_WEIGHT.max(size + ENTRY_BYTES + texts as u64)
}

/// Contents with the right hashes, each with its offset in the new pack.
#[derive(Default)]
pub(crate) struct Draft {
    contents: Vec<(u64, SmallContent)>,
    parts: Vec<(u64, Bytes)>,
    end: u64,
    weight: u64,
}

impl Draft {
    /// Adds a content. A damaged one is reported, and stays in its place.
    pub(crate) fn add(&mut self, content: SmallContent, bytes: Bytes) {
        if let Err(error) = check_hash(&content, &bytes) {
            tracing::error!(%error, "a damaged small content is left out of a new pack");
            return;
        }
        let offset = format::next_offset(self.end, content.size);
        self.end = offset + content.size;
        self.weight += weight(&content);
        self.contents.push((offset, content));
        self.parts.push((offset, bytes));
    }

    /// Whether all contents of a pack fit beside those it has. An empty draft takes any pack.
    pub(crate) fn has_room(&self, contents: &[SmallContent], pack_bytes: u64) -> bool {
        self.weight == 0 || self.weight + contents.iter().map(weight).sum::<u64>() <= pack_bytes
    }

    pub(crate) fn weight(&self) -> u64 {
        self.weight
    }

    pub(crate) fn contents(&self) -> &[(u64, SmallContent)] {
        &self.contents
    }

    /// Gives up the bytes: those of each content and of the pack's ending, with their offsets.
    pub(crate) fn take_parts(&mut self) -> Result<Vec<(u64, Bytes)>, Error> {
        let entries = self.contents.iter().cloned().map(|(offset, content)| {
            let SmallContent { at, account, container, size, hash, media_type, .. } = content;
            let (object, version) = (at.object, at.version);
            Entry { account, container, object, version, offset, size, hash, media_type }
        });
        self.parts.push((self.end, format::ending(entries)?));
        Ok(std::mem::take(&mut self.parts))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use meta::packs::SmallVersion;
    use model::{ContainerId, Hash, SmallPlace, Version};

    /// The content whose bytes are its name.
    fn content(name: &str) -> SmallContent {
        let (account, container) = ("a".parse().unwrap(), "c".parse().unwrap());
        let at = SmallVersion {
            container: ContainerId::of(&account, &container),
            object: name.parse().unwrap(),
            version: Version(1),
            place: SmallPlace::Waiting { number: 1 },
        };
        let (size, hash) = (name.len() as u64, Hash(blake3::hash(name.as_bytes()).into()));
        let (media_type, policy) = ("t".into(), "P".parse().unwrap());
        SmallContent { at, account, container, size, hash, media_type, policy }
    }

    #[test]
    fn a_damaged_content_is_left_out() {
        let mut draft = Draft::default();
        for (name, bytes) in [("one", "one"), ("two", "tw0"), ("three", "three")] {
            draft.add(content(name), bytes.into());
        }
        let pack = format::padded(&draft.take_parts().unwrap()).concat();
        assert!(pack.starts_with(b"onethree"));
        assert_eq!(draft.contents(), [(0, content("one")), (3, content("three"))]);
        assert_eq!(format::directory(&pack).unwrap().len(), 2);
    }

    #[test]
    fn names_count_against_the_size_of_a_pack() {
        let (mut draft, long) = (Draft::default(), [content(&"n".repeat(1000))]);
        assert!(draft.has_room(&long, 1));
        draft.add(content("x"), "x".into());
        assert!(draft.has_room(&long, 3100) && !draft.has_room(&long, 3000));
    }
}
