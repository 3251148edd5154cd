//! The encryption of MinIO's settings, and of bodies in its admin API: fragments of 16 KiB with a tag each.

use ring::aead::{Aad, LessSafeKey, Nonce};

/// The plaintext of each fragment but the last.
pub const FRAGMENT_BYTES: usize = 16 << 10;
/// What each fragment grows by.
pub const TAG_BYTES: usize = 16;

/// The part of the nonce that all fragments share.
pub type BaseNonce = [u8; 8];

/// Returns the plaintext; `None` if the bytes are not sealed under this key.
pub fn open(key: &LessSafeKey, nonce: &BaseNonce, sealed: &[u8]) -> Option<Vec<u8>> {
    let count = sealed.len().div_ceil(FRAGMENT_BYTES + TAG_BYTES);
    let mut clear = Vec::new();
    for (number, fragment) in (1..).zip(sealed.chunks(FRAGMENT_BYTES + TAG_BYTES)) {
        let (nonce, data) = parameters(key, nonce, number, count)?;
        clear.extend_from_slice(key.open_in_place(nonce, data, &mut fragment.to_vec()).ok()?);
    }
    (count > 0).then_some(clear)
}

/// Seals bytes that are not empty. The nonce must be random.
pub fn seal(key: &LessSafeKey, nonce: &BaseNonce, clear: &[u8]) -> Option<Vec<u8>> {
    let count = clear.len().div_ceil(FRAGMENT_BYTES);
    let mut sealed = Vec::new();
    for (number, fragment) in (1..).zip(clear.chunks(FRAGMENT_BYTES)) {
        let (nonce, data) = parameters(key, nonce, number, count)?;
        let mut fragment = fragment.to_vec();
        key.seal_in_place_append_tag(nonce, data, &mut fragment).ok()?;
        sealed.extend(fragment);
    }
    Some(sealed)
}

/// The nonce and the associated data of a fragment. Fragments are numbered from 1.
fn parameters(
    key: &LessSafeKey,
    nonce: &BaseNonce,
    number: u32,
    count: usize,
) -> Option<(Nonce, Aad<Vec<u8>>)> {
    let numbered = |number: u32| {
        Nonce::try_assume_unique_for_key(&[&nonce[..], &number.to_le_bytes()].concat()).ok()
    };
    let tag = key.seal_in_place_separate_tag(numbered(0)?, Aad::empty(), &mut []).ok()?;
    let flag = if number as usize == count { 0x80 } else { 0 };
    Some((numbered(number)?, Aad::from([&[flag], tag.as_ref()].concat())))
}
