use super::*;
use std::time::Duration;

const SECOND: u64 = 1_000_000;
const MIB: u64 = 1 << 20;

/// Contents of 3 MiB with these policies: the nth has the number n and waits since second n.
fn backlog(policies: &str) -> Backlog {
    let mut backlog = Backlog::default();
    for (n, policy) in (1..).zip(policies.chars()) {
        backlog.add(policy.to_string().parse().unwrap(), n, n * SECOND, 3 * MIB);
    }
    backlog
}

fn numbers(backlog: &Backlog, second: u64) -> Vec<Vec<u64>> {
    let batches = backlog.batches(&Config::default(), second * SECOND, 2);
    batches.into_iter().map(|batch| batch.numbers).collect()
}

#[test]
fn more_bytes_wait_less() {
    let table = [(1, 60), (MIB - 1, 60), (MIB, 5), (8 * MIB - 1, 5), (8 * MIB, 0)];
    let hasty = Config { longest_wait: Duration::from_secs(1), ..Config::default() }.bounded();
    for (weight, seconds) in table {
        assert_eq!(due(&Config::default(), weight, 7), 7 + seconds * SECOND, "{weight}");
        assert_eq!(due(&hasty, weight, 7), 7 + seconds.min(1) * SECOND, "{weight}");
    }
}

#[test]
fn batches_have_one_policy_and_leave_a_young_rest() {
    let table: [(&str, u64, &[&[u64]]); 7] = [
        ("", 100, &[]),
        ("BAB", 5, &[]),
        ("BAB", 6, &[&[1, 3]]),
        ("BAB", 7, &[&[1, 3], &[2]]),
        ("CBA", 100, &[&[1], &[2]]),
        ("AAAA", 4, &[&[1, 2, 3]]),
        ("AAAAAAAAA", 9, &[&[1, 2, 3], &[4, 5, 6]]),
    ];
    for (policies, second, expected) in table {
        assert_eq!(numbers(&backlog(policies), second), expected, "{policies} at {second}");
    }
}

#[test]
fn a_failed_policy_is_tried_after_growing_pauses_and_holds_up_no_other() {
    let (config, mut backlog) = (Config::default(), backlog("AAAAAAB"));
    let [a, b] = ["A", "B"].map(|name| name.parse::<PolicyName>().unwrap());
    for pause in [2, 4, 8, 16, 32, 32] {
        backlog.failed(&a, 100 * SECOND, "full".into());
        assert_eq!(numbers(&backlog, 99 + pause), [[7]]);
        assert_eq!(numbers(&backlog, 100 + pause), [&[7][..], &[1, 2, 3]]);
    }
    backlog.packed(&b, &[7]);
    assert_eq!(backlog.failures(), [(a.clone(), "full".to_owned())]);
    backlog.follow_clock(10 * SECOND);
    assert_eq!(numbers(&backlog, 42), [[1, 2, 3]], "one pack is enough for a try");
    backlog.packed(&a, &[1, 2, 3]);
    assert_eq!((backlog.failures(), backlog.next_due(&config)), (vec![], Some(4 * SECOND)));
    backlog.packed(&a, &[4, 5, 6]);
    assert_eq!((backlog.next_due(&config), backlog.last()), (None, 7));
}
