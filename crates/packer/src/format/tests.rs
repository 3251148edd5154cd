use super::*;
use proptest::{collection::vec, prelude::*, sample::Index};

fn entry(object: &str, version: u64, offset: u64, size: u64, hash: u8) -> PackEntry {
    PackEntry {
        account: "a".parse().unwrap(),
        container: "c".parse().unwrap(),
        object: object.parse().unwrap(),
        version: Version(version),
        offset,
        size,
        hash: Hash([hash; 32]),
        media_type: "t".to_owned(),
    }
}

/// A pack whose nth object consists of the byte n + 1.
fn pack(sizes: &[u64]) -> (Vec<PackEntry>, Vec<u8>) {
    let (mut entries, mut parts, mut end) = (Vec::new(), Vec::new(), 0);
    for (n, size) in sizes.iter().enumerate() {
        let (offset, media_type) = (next_offset(end, *size), format!("image/{}", n % 3));
        let name = format!("object-{n:08}");
        entries.push(PackEntry { media_type, ..entry(&name, 1 << 51, offset, *size, n as u8) });
        parts.push((offset, vec![(n + 1) as u8; *size as usize].into()));
        end = offset + size;
    }
    parts.push((end, encode_trailer(entries.clone()).unwrap()));
    (entries, padded(&parts).concat())
}

#[test]
fn the_example_in_format_md_matches_the_code() {
    let entries = [entry("x", 1, 0, 2, 0x11), entry("y", 300, 2, 1, 0x22)];
    let (x, y) = ("11".repeat(32), "22".repeat(32));
    let golden = format!(
        "686921 01016101630174 02 000178010002{x} 000179ac020201{y} 55000000 586d0928 434149524e504b31"
    );
    let golden = hex::decode(golden.replace(' ', "")).unwrap();
    assert_eq!(encode_trailer(entries.clone()).unwrap(), golden[3..]);
    assert_eq!(directory(&golden).unwrap(), entries);
}

#[test]
fn an_object_is_aligned_to_a_block_only_if_that_is_cheap_and_useful() {
    const B: u64 = BLOCK_BYTES;
    let cases = [
        (0, B, 0),
        (B, 10, B),
        (B - 10, 10, B - 10),
        (B - 10, 11, B),
        (B - 10, B, B),
        (B - 10, B + 1, B - 10),
        (3 * B - 4095, 5000, 3 * B),
        (3 * B - 4096, 5000, 3 * B - 4096),
    ];
    for (end, size, offset) in cases {
        assert_eq!(next_offset(end, size), offset, "{size} bytes after {end}");
    }
}

#[test]
fn the_overhead_of_a_pack_is_small() {
    for (size, count, max_ratio) in [(4096, 256, 1.016), (65_536, 16, 1.002), (4100, 256, 1.083)] {
        let ratio = pack(&vec![size; count]).1.len() as f64 / (size as f64 * count as f64);
        assert!(ratio < max_ratio, "{ratio} with objects of {size} bytes");
    }
}

#[test]
fn overlapping_or_out_of_bounds_entries_are_rejected() {
    for (offset, size) in [(1, 2), (2, 2), (4, u64::MAX)] {
        let trailer =
            encode_trailer([entry("x", 1, 0, 2, 0), entry("y", 2, offset, size, 0)]).unwrap();
        let error = directory(&[b"hi!", &trailer[..]].concat()).unwrap_err();
        assert_eq!(error.kind, ErrorKind::Corrupt);
    }
}

proptest! {
    #[test]
    fn the_directory_finds_every_object(sizes in vec(prop_oneof![1..6000u64, 1..=131_072u64], 0..24)) {
        let (entries, bytes) = pack(&sizes);
        prop_assert_eq!(&directory(&bytes).unwrap(), &entries);
        for (byte, entry) in (1..).zip(entries) {
            prop_assert!(bytes[entry.offset as usize..].starts_with(&vec![byte; entry.size as usize]));
        }
    }

    #[test]
    fn a_cut_or_a_changed_directory_is_noticed(at: Index, change in 1..=255u8) {
        let (_, mut bytes) = pack(&[3, 4]);
        let at = 7 + at.index(bytes.len() - 7);
        prop_assert!(directory(&bytes[..at]).is_err());
        bytes[at] ^= change;
        prop_assert!(directory(&bytes).is_err());
        // The decoder must not panic even if the checksum matches.
        drop(decode(&bytes[7..bytes.len() - 16], 7));
    }
}
