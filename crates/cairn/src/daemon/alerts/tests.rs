use super::{
    changes::{Conditions, HOLD, History, MAX_HOLD},
    outbox::{Alert, Sender},
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{collections::BTreeSet, time::Duration};

const SECOND: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Member {
    sender: Sender,
    history: History,
    is_down: bool,
    is_cut_off: bool,
    reaches_receiver: bool,
}

/// Nodes that take the steps of `Alerts::follow_reports`, and what their receiver gets.
#[derive(Default)]
struct Cluster {
    members: Vec<Member>,
    now: Conditions,
    seconds: u64,
    /// Each alert that was made, and each that has arrived.
    made: Vec<Alert>,
    received: Vec<Alert>,
}

fn set(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(ToString::to_string).collect()
}

impl Cluster {
    fn new(size: u64) -> Self {
        let member = |node| Member {
            sender: Sender { node, is_ready: true, ..Sender::default() },
            reaches_receiver: true,
            ..Member::default()
        };
        Self { members: (0..size).map(member).collect(), ..Self::default() }
    }

    fn run(&mut self, faults: &[&str], time: Duration) {
        self.now = Conditions { all: set(faults), alarming: set(faults), is_complete: true };
        self.keep_running(time);
    }

    fn keep_running(&mut self, time: Duration) {
        for _ in 0..time.as_secs() {
            self.seconds += 1;
            (0..self.members.len()).for_each(|index| self.step(index));
        }
    }

    fn step(&mut self, index: usize) {
        let member = &mut self.members[index];
        if member.is_down {
            return;
        }
        let reported = member.sender.outbox.reported();
        member.history.observe(&self.now, &reported, SECOND);
        if !member.history.is_due(&self.now, &reported) && member.sender.outbox.next().is_none() {
            return;
        }
        let peers = self.exchange(index);
        let Member { sender, history, reaches_receiver, .. } = &mut self.members[index];
        if !sender.has_turn(&peers) {
            return;
        }
        let clock = self.seconds * 1000 + index as u64;
        if history.is_due(&self.now, &sender.outbox.reported()) {
            let body = self.made.len().to_string();
            let alert = Alert { conditions: self.now.all.clone(), body, priority: 3 };
            self.made.push(alert.clone());
            sender.outbox.push(clock, alert);
        }
        match sender.outbox.next() {
            Some((id, alert)) if *reaches_receiver => {
                self.received.push(alert);
                sender.outbox.set_delivered(clock, id);
            }
            Some(_) => sender.pass_turn(&peers),
            None => {}
        }
        self.exchange(index);
    }

    fn exchange(&mut self, index: usize) -> Vec<Sender> {
        let Member { sender: own, is_cut_off, .. } = &self.members[index];
        let (own, side) = (own.clone(), *is_cut_off);
        let is_peer =
            |it: &&mut Member| it.sender.node != own.node && !it.is_down && it.is_cut_off == side;
        let peers = Vec::from_iter(self.members.iter_mut().filter(is_peer).map(|peer| {
            peer.sender.merge(&own);
            peer.sender.clone()
        }));
        peers.iter().for_each(|peer| self.members[index].sender.merge(peer));
        peers
    }

    /// Only the outbox outlives a stop.
    fn restart(&mut self, index: usize) {
        let member = &mut self.members[index];
        (member.is_down, member.history, member.sender.rank) = (false, History::default(), 0);
        self.exchange(index);
    }

    fn received(&self) -> Vec<BTreeSet<String>> {
        self.received.iter().map(|alert| alert.conditions.clone()).collect()
    }
}

#[test]
fn each_alert_arrives_once_unless_the_cluster_is_split_and_the_last_state_always() {
    for seed in 0..150 {
        let mut random = StdRng::seed_from_u64(seed);
        let size = random.random_range(1..=5);
        let may_split = seed % 3 == 0;
        let mut cluster = Cluster::new(size as u64);
        let mut faults = Vec::new();
        for _ in 0..18 {
            let index = random.random_range(0..size);
            let running = cluster.members.iter().filter(|member| !member.is_down).count();
            let member = &mut cluster.members[index];
            match random.random_range(0..5) {
                0 if running > 1 => member.is_down = true,
                0 | 1 => cluster.restart(index),
                2 => member.reaches_receiver ^= true,
                3 => member.is_cut_off ^= may_split,
                _ => {}
            }
            if random.random() {
                faults = Vec::from_iter(["a", "b", "c"].into_iter().filter(|_| random.random()));
            }
            cluster.run(&faults, SECOND * random.random_range(1..60));
        }
        cluster.members.iter_mut().for_each(|member| member.is_cut_off = false);
        cluster.restart(0);
        cluster.members[0].reaches_receiver = true;
        cluster.keep_running(MAX_HOLD + HOLD);
        let last = cluster.received().pop().unwrap_or_default();
        assert_eq!(last, set(&faults), "seed {seed}");
        assert!(may_split || cluster.received == cluster.made, "seed {seed}");
    }
}

#[test]
fn a_change_is_sent_after_the_hold_and_a_shorter_one_never() {
    let mut cluster = Cluster::new(3);
    cluster.run(&["restart"], HOLD - SECOND);
    cluster.run(&["disk"], HOLD - SECOND);
    assert_eq!(cluster.received(), []);
    cluster.keep_running(SECOND);
    cluster.run(&[], HOLD);
    assert_eq!(cluster.received(), [set(&["disk"]), set(&[])]);
}

#[test]
fn flapping_sends_few_and_never_delays_another_fault() {
    for seconds in [5, 25, 70, 300] {
        let mut cluster = Cluster::new(3);
        for _ in 0..30 {
            cluster.run(&["a"], SECOND * seconds);
            cluster.run(&["b"], SECOND * seconds);
        }
        assert!(cluster.received.len() <= 10, "{seconds} s: {:?}", cluster.received());
        cluster.run(&["a", "new"], HOLD);
        assert_eq!(cluster.received().pop(), Some(set(&["a", "new"])));
        cluster.run(&[], MAX_HOLD);
        assert_eq!(cluster.received().pop(), Some(set(&[])));
    }
}

#[test]
fn a_fault_with_short_gaps_is_sent_once() {
    let mut cluster = Cluster::new(1);
    for _ in 0..30 {
        cluster.run(&["disk"], HOLD / 2);
        cluster.run(&[], HOLD / 4);
    }
    assert_eq!(cluster.received(), [set(&["disk"])]);
}

#[test]
fn the_end_of_another_fault_does_not_hide_one_that_flaps() {
    for offset in 0..15 {
        let mut cluster = Cluster::new(1);
        cluster.run(&["disk", "other"], HOLD);
        cluster.run(&["disk"], SECOND * offset);
        for _ in 0..10 {
            cluster.run(&[], HOLD / 4);
            cluster.run(&["disk"], HOLD / 2);
        }
        assert_eq!(cluster.received(), [set(&["disk", "other"]), set(&["disk"])], "{offset} s");
    }
}

#[test]
fn an_incomplete_report_delays_a_recovery() {
    let mut cluster = Cluster::new(1);
    cluster.run(&["disk"], HOLD);
    cluster.now = Conditions::default();
    cluster.keep_running(MAX_HOLD - SECOND);
    assert_eq!(cluster.received(), [set(&["disk"])]);
}

#[test]
fn nodes_with_different_urls_each_send() {
    let mut cluster = Cluster::new(3);
    cluster.members[0].sender.receiver = "another".to_owned();
    cluster.run(&["disk"], HOLD * 2);
    assert_eq!(cluster.received(), [set(&["disk"]), set(&["disk"])]);
}
