use crate::*;
use model::{Encryption, KeyHolder, Sealed};
use proptest::prelude::*;
use std::ops::Range;

const SEGMENT: u64 = SEGMENT_BYTES as u64;
const LEGACY: KeyId = KeyId::Legacy(KeyHolder::Cluster);
const KMS: KeyId = KeyId::Kms { account: 123_456_789_012, number: 2, version: 3 };
const PART: StreamId = StreamId { part: 7, salt: [3; 12] };

fn data_key(id: KeyId) -> DataKey {
    WrappingKey::new(id, [1; 32]).generate([2; 44])
}

fn plaintext(size: u64) -> Vec<u8> {
    let mut bytes = vec![0; size as usize];
    blake3::Hasher::new().update(&size.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}

fn slice(bytes: &[u8], range: Range<u64>) -> &[u8] {
    &bytes[range.start as usize..range.end as usize]
}

fn encrypt(key: &DataKey, id: StreamId, clear: &[u8]) -> Vec<u8> {
    let mut encryptor = Encryptor::new(StreamKey::derive(key, id));
    let count = clear.len().div_ceil(SEGMENT_BYTES);
    let segments = clear.chunks(SEGMENT_BYTES).zip(1..);
    Vec::from_iter(segments.map(|(bytes, nth)| encryptor.encrypt(bytes, nth == count))).concat()
}

/// Returns all bytes that the decryptor releases, also after an error, and whether it succeeded.
fn decrypt(key: &DataKey, ranges: Vec<StreamRange>, stored: &[u8], step: usize) -> (Vec<u8>, bool) {
    let mut decryptor = Decryptor::new(key.clone(), ranges);
    let segments = stored.chunks(step).flat_map(|bytes| decryptor.push(bytes).unwrap_or_default());
    (Vec::from_iter(segments).concat(), decryptor.finish().is_ok())
}

fn whole(id: StreamId, size: u64) -> Vec<StreamRange> {
    vec![StreamRange { id, size, range: 0..size }]
}

/// Offsets in the first segments, half of them at a boundary.
fn offsets() -> impl Strategy<Value = u64> {
    let boundaries =
        (0..4_u64, 0..3_u64).prop_map(|(n, near)| (n * SEGMENT + near).saturating_sub(1));
    prop_oneof![0..3 * SEGMENT, boundaries]
}

proptest! {
    #[test]
    fn sizes_convert_both_ways(clear in 0..1_u64 << 62, stored: u64) {
        prop_assert_eq!(clear_size(stored_size(clear)), Some(clear));
        prop_assert!(clear_size(stored).is_none_or(|clear| stored_size(clear) == stored));
    }

    #[test]
    fn any_ranges_of_any_parts_are_read_in_pieces_of_any_size(
        id in prop_oneof![Just(LEGACY), Just(KMS)],
        parts in prop::collection::vec([offsets(), offsets(), offsets()], 1..4),
        step in prop_oneof![50..100_usize, 100..200_000_usize],
    ) {
        let key = data_key(id);
        let format = Format::of(key.sealed());
        let (mut ranges, mut input, mut expected) = (Vec::new(), Vec::new(), Vec::new());
        for (mut offsets, part) in parts.into_iter().zip(1..) {
            offsets.sort_unstable();
            let ([start, end, size], id) = (offsets, StreamId { part, salt: [part as u8; 12] });
            let clear = plaintext(size);
            let stored = encrypt(&key, id, &clear);
            prop_assert_eq!(format.stored_range(size, &(0..size)), 0..stored.len() as u64);
            if start < end {
                input.extend_from_slice(slice(&stored, format.stored_range(size, &(start..end))));
            }
            expected.extend_from_slice(slice(&clear, start..end));
            ranges.push(StreamRange { id, size, range: start..end });
        }
        prop_assert!(decrypt(&key, ranges, &input, step) == (expected, true));
    }

    #[test]
    fn a_flipped_bit_or_a_cut_releases_only_intact_segments(size in offsets(), at: usize, bit in 0..8_u8) {
        let (key, size) = (data_key(KMS), size + 1);
        let clear = plaintext(size);
        let mut stored = encrypt(&key, PART, &clear);
        let at = at % (stored.len() - HEADER_BYTES);
        let intact = &clear[..at / (SEGMENT_BYTES + 16) * SEGMENT_BYTES];
        stored[HEADER_BYTES + at] ^= 1_u8 << bit;
        for input in [&stored[..], &stored[..HEADER_BYTES + at]] {
            let (released, is_ok) = decrypt(&key, whole(PART, size), input, 5000);
            prop_assert!(!is_ok && intact.starts_with(&released));
        }
    }

    #[test]
    fn arbitrary_keys_and_ranges_open_nothing(tail: Vec<u8>, size: u64, range: Range<u64>) {
        for bytes in [[&b"CAIRNGC1"[..], &tail].concat(), tail] {
            let raw = Encryption { by: KeyHolder::Cluster, key: Sealed(bytes.clone()) };
            let sealed = parse_header(&bytes).map_or(raw, |header| header.0);
            prop_assert!(WrappingKey::new(KeyId::of(&sealed), [1; 32]).open(&sealed).is_none());
            let ranges = vec![StreamRange { id: PART, size, range: range.clone() }];
            prop_assert!(decrypt(&data_key(KMS), ranges, &bytes, 7).0.is_empty());
        }
    }
}

#[test]
fn only_the_sizes_of_streams_convert() {
    assert!((0..=stored_size(3 * SEGMENT)).filter_map(clear_size).eq(0..=3 * SEGMENT));
    assert_eq!([0, 1, SEGMENT, SEGMENT + 1].map(stored_size), [0, 89, 65_624, 65_641]);
}

#[test]
fn a_segment_is_valid_only_in_its_place() {
    let (key, size) = (data_key(KMS), 3 * SEGMENT);
    let stored = encrypt(&key, PART, &plaintext(size));
    let opens = |id, size, stored: &[u8]| decrypt(&key, whole(id, size), stored, 9000).1;
    assert!(opens(PART, size, &stored));
    assert!(!opens(StreamId { part: 8, ..PART }, size, &stored));
    assert!(!opens(StreamId { salt: [4; 12], ..PART }, size, &stored));
    assert!(!opens(PART, size, &[&stored[..], &[0]].concat()));
    let two = stored_size(2 * SEGMENT) as usize;
    assert!(!opens(PART, 2 * SEGMENT, &stored[..two]));
    let mut swapped = stored;
    swapped[HEADER_BYTES..two].rotate_left(SEGMENT_BYTES + 16);
    assert!(!opens(PART, size, &swapped));
}

#[test]
fn segments_do_not_depend_on_the_sealed_key() {
    let (here, there) =
        (data_key(KMS), WrappingKey::new(KeyId::Account(5), [9; 32]).generate([2; 44]));
    let stored = [&here, &there].map(|key| encrypt(key, PART, b"stones"));
    assert_eq!(stored[0][HEADER_BYTES..], stored[1][HEADER_BYTES..]);
    assert_eq!(decrypt(&there, whole(PART, 6), &stored[0], 1), (b"stones".to_vec(), true));
}

#[test]
fn a_sealed_key_opens_only_unmodified_and_with_its_own_key() {
    let accounts = [0, 999_999_999_999].map(KeyId::Account);
    let ids = [
        LEGACY,
        KeyId::Legacy(KeyHolder::Customer),
        KeyId::Customer,
        KMS,
        accounts[0],
        accounts[1],
    ];
    for id in ids {
        let key = data_key(id);
        let sealed = key.sealed();
        let header = is_authenticated(Some(sealed)).then(|| (sealed.clone(), PART.salt));
        assert_eq!(parse_header(&encrypt(&key, PART, &[0; 100])), header);
        for other in ids {
            let opened = WrappingKey::new(other, [1; 32]).open(sealed);
            assert_eq!(opened.map(|key| *key.reveal()), (other == id).then_some([2; 32]));
        }
        assert!(WrappingKey::new(id, [0; 32]).open(sealed).is_none());
        for at in 0..60 {
            let mut changed = sealed.clone();
            changed.key.0[at] ^= 1;
            assert!(WrappingKey::new(KeyId::of(&changed), [1; 32]).open(&changed).is_none());
        }
    }
}

#[test]
fn the_examples_in_the_format_are_exact() {
    let is_documented = |bytes: &[u8]| {
        include_str!("../FORMAT.md").replace([' ', '\n'], "").contains(&hex::encode(bytes))
    };
    let legacy = data_key(LEGACY);
    assert!(is_documented(&encrypt(&data_key(KMS), PART, b"stones")));
    assert!(is_documented(&legacy.sealed().key.0));
    assert!(is_documented(&encrypt(&legacy, PART, b"stones")));
    let start = (128 << 30) + SEGMENT;
    let far = StreamRange { id: PART, size: start + 6, range: start..start + 6 };
    let (bytes, is_ok) = decrypt(&legacy, vec![far], b"stones", 6);
    assert!(is_ok && is_documented(&bytes));
}
