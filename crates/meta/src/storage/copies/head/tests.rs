use super::*;
use crate::storage::copies::history::History;
use model::NodeId;
use proptest::{collection::vec, prelude::*, sample::Index};

fn sample() -> Head {
    let file = |path: &str, number| StoredFile { path: path.into(), number, length: 300, crc: 7 };
    let mut history = History::default();
    history.add_boot(9, 10);
    history.generation = Some(2);
    history.takeovers.push(11);
    let mut members = MemberLists::default();
    members.change_to(vec!["a".into(), "b".into()]);
    let label = CutLabel {
        cluster: ClusterId([1; 16]),
        position: Position { node: NodeId(5), history, sequence: 20, copied_to: vec![12] },
        version: 3,
        time: 4,
        members,
        fingerprints: vec!["f".into()],
        identity: b"{}".to_vec(),
        server_files: BTreeMap::from([("m".into(), Vec::new())]),
    };
    let snapshot = StoredSnapshot { index: 6, files: vec![file("snapshots/p1/s", 2)] };
    Head {
        number: 1,
        volume: "a".into(),
        label,
        log: vec![file("log/w", 1)],
        snapshots: BTreeMap::from([(1, snapshot)]),
        kept: vec![file("snapshots/p1/b", 3)],
        verified_at: 8,
    }
}

fn body(head: &Head) -> Vec<u8> {
    postcard::to_vec(head).unwrap()
}

#[test]
fn the_encoding_is_fixed() {
    assert_eq!(blake3::hash(&frame(&body(&sample()))).to_hex()[..16], *"ca5212629a05e8cd");
}

#[test]
fn a_head_with_any_flipped_bit_or_a_missing_end_is_no_head() {
    let bytes = frame(&body(&sample()));
    let with_old_end = [&bytes[..], b"the end of a longer head"].concat();
    assert_eq!(Head::decode(&with_old_end).unwrap(), Some(sample()));
    for bit in 0..8 * bytes.len() {
        let mut flipped = bytes.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(Head::decode(&flipped).unwrap(), None);
        assert_eq!(Head::decode(&bytes[..bit / 8]).unwrap(), None);
    }
}

#[test]
fn a_head_names_no_file_outside_the_log_and_the_snapshots() {
    for path in ["/etc/x", "../secret", "log/../../secret", "node.json", "log", "state/x", ""] {
        let mut head = sample();
        head.log[0].path = path.into();
        assert_eq!(Head::decode(&frame(&body(&head))).unwrap(), None, "{path}");
    }
}

#[test]
fn a_later_format_is_an_error() {
    let bytes = [&b"CAIRNHD2"[..], &[0; 4], &checksum(b"CAIRNHD2", &[])].concat();
    assert_eq!(Head::decode(&bytes).unwrap_err().kind(), ErrorKind::Unsupported);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

    /// The checksum is made to fit, so that the mutations reach the parser. `PROPTEST_CASES` sets their number.
    #[test]
    fn a_mutated_head_is_rejected_or_safe_to_use(
        mutations in vec((any::<Index>(), 0..3_usize, vec(any::<u8>(), 0..12)), 1..4),
    ) {
        let mut bytes = body(&sample());
        for (at, removed, inserted) in mutations {
            let at = at.index(bytes.len() + 1);
            bytes.splice(at..bytes.len().min(at + removed), inserted);
        }
        if let Some(head) = Head::decode(&frame(&bytes)).unwrap() {
            for file in head.all_files() {
                prop_assert!(file.path.starts_with("log/") || file.path.starts_with("snapshots/"));
                prop_assert!(file.path.split('/').all(|part| part != ".."));
            }
            let position = &head.label.position;
            let sample = sample().label.position;
            let reversed = sample.compare(position).map(std::cmp::Ordering::reverse);
            prop_assert_eq!(position.compare(&sample), reversed);
        }
    }
}
