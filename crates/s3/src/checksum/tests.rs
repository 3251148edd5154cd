use super::*;
use model::ChecksumAlgorithm::{self, *};
use proptest::{collection::vec, prelude::*};

#[test]
fn every_algorithm_gives_its_published_value() {
    for (algorithm, input, beginning) in [
        (Crc32, "123456789", "cbf43926"),
        (Crc32c, "123456789", "e3069283"),
        (Crc64Nvme, "123456789", "ae8b14860a799888"),
        (Sha1, "abc", "a9993e364706816a"),
        (Sha256, "abc", "ba7816bf8f01cfea"),
        (Sha512, "abc", "ddaf35a193617aba"),
        (Md5, "abc", "900150983cd24fb0"),
        (XxHash64, "", "ef46db3751d8e999"),
        (XxHash3, "", "2d06800538d394c2"),
        (XxHash128, "", "99aa06d3014798d86001c324468d497f"),
    ] {
        let value = hex::encode(sum(algorithm, input.as_bytes()).value);
        assert!(value.starts_with(beginning), "{algorithm:?}: {value}");
    }
}

#[test]
fn names_and_values_are_read_as_they_are_written() {
    for known in ChecksumAlgorithm::ALL {
        assert_eq!(algorithm(name(known)), Ok(known));
        assert_eq!(algorithm_of_header(header(known)), Some(known));
        let part = sum(known, b"part");
        let composite = combine(known, true, [(&part.value[..], 4); 2]);
        assert_eq!(composite.value, sum(known, &part.value.repeat(2)).value);
        assert_eq!(decode(known, &encode_with_parts(&composite, Some(2))), Ok(composite));
        assert_eq!(decode(known, &encode_with_parts(&part, Some(2))), Ok(part));
        assert!(decode(known, "AA==").is_err());
    }
}

#[test]
fn algorithms_have_their_types() {
    let kinds = [None, Some("COMPOSITE"), Some("FULL_OBJECT")];
    let types = |algorithm| kinds.map(|kind| is_composite(algorithm, kind).ok());
    assert_eq!(types(Crc32), [Some(true), Some(true), Some(false)]);
    assert_eq!(types(Crc64Nvme), [Some(false), None, Some(false)]);
    assert_eq!(types(Sha256), [Some(true), Some(true), None]);
}

#[test]
fn the_largest_parts_combine_as_in_another_implementation() {
    let (first, second, bytes) = (0x1234_5678_9abc_def0_u64, 77_u64, (5 << 30) - 1);
    let crc = crc_fast::checksum_combine(crc_fast::CrcAlgorithm::Crc64Nvme, first, second, bytes);
    let parts = [(&first.to_be_bytes()[..], 9), (&second.to_be_bytes()[..], bytes)];
    assert_eq!(combine(Crc64Nvme, false, parts).value, crc.to_be_bytes());
}

proptest! {
    #[test]
    fn crcs_of_parts_give_that_of_the_whole(parts in vec(vec(any::<u8>(), 0..300), 0..5)) {
        for crc in [Crc32, Crc32c, Crc64Nvme] {
            let sums: Vec<_> = parts.iter().map(|part| (sum(crc, part), part.len())).collect();
            let sums = sums.iter().map(|(sum, bytes)| (&sum.value[..], *bytes as u64));
            prop_assert_eq!(combine(crc, false, sums), sum(crc, &parts.concat()));
        }
    }
}
