use super::*;
use std::time::Duration;

const MIB: u64 = 1 << 20;

fn at(second: u64) -> LogTime {
    LogTime::MIN + Duration::from_secs(second)
}

/// A backlog with one object of 3 MiB for each letter of `policies`, which names its policy. The nth object has the
/// sequence number n, and was stored in second n.
fn backlog(policies: &str) -> PackBacklog {
    let mut backlog = PackBacklog::default();
    for (n, policy) in (1..).zip(policies.chars()) {
        backlog.add(policy.to_string().parse().unwrap(), n, at(n), 3 * MIB);
    }
    backlog
}

fn due_numbers(backlog: &PackBacklog, second: u64) -> Vec<Vec<u64>> {
    let batches = backlog.batches(&Config::default(), at(second), 2);
    batches.into_iter().map(|batch| batch.numbers).collect()
}

#[test]
fn a_larger_backlog_is_packed_sooner() {
    let cases = [(1, 60), (MIB - 1, 60), (MIB, 5), (8 * MIB - 1, 5), (8 * MIB, 0)];
    let short_wait = Config { longest_wait: Duration::from_secs(1), ..Config::default() }.bounded();
    for (weight, seconds) in cases {
        assert_eq!(due(&Config::default(), weight, at(7)), at(7 + seconds), "{weight}");
        assert_eq!(due(&short_wait, weight, at(7)), at(7 + seconds.min(1)), "{weight}");
    }
}

#[test]
fn batches_have_one_policy_and_omit_a_recent_remainder() {
    let cases: [(&str, u64, &[&[u64]]); 7] = [
        ("", 100, &[]),
        ("BAB", 5, &[]),
        ("BAB", 6, &[&[1, 3]]),
        ("BAB", 7, &[&[1, 3], &[2]]),
        ("CBA", 100, &[&[1], &[2]]),
        ("AAAA", 4, &[&[1, 2, 3]]),
        ("AAAAAAAAA", 9, &[&[1, 2, 3], &[4, 5, 6]]),
    ];
    for (policies, second, expected) in cases {
        assert_eq!(due_numbers(&backlog(policies), second), expected, "{policies} at {second}");
    }
}

#[test]
fn a_failed_policy_backs_off_and_blocks_no_other() {
    let (config, mut backlog) = (Config::default(), backlog("AAAAAAB"));
    let [a, b] = ["A", "B"].map(|name| name.parse::<PolicyName>().unwrap());
    for pause in [2, 4, 8, 16, 32, 32] {
        backlog.record_failure(&a, at(100), "full".into());
        assert_eq!(due_numbers(&backlog, 99 + pause), [[7]]);
        assert_eq!(due_numbers(&backlog, 100 + pause), [&[7][..], &[1, 2, 3]]);
    }
    backlog.remove_packed(&b, &[7]);
    assert_eq!(backlog.failures(), [(a.clone(), "full".to_owned())]);
    backlog.clamp_failure_times(at(10));
    assert_eq!(due_numbers(&backlog, 42), [[1, 2, 3]], "a retry writes only one pack");
    backlog.remove_packed(&a, &[1, 2, 3]);
    assert_eq!((backlog.failures(), backlog.next_due(&config)), (vec![], Some(at(4))));
    backlog.remove_packed(&a, &[4, 5, 6]);
    assert_eq!((backlog.next_due(&config), backlog.last_number()), (None, 7));
}
