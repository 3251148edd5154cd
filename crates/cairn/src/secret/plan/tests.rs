use super::*;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};

/// A server whose secret is in its data directory.
struct Server {
    volumes: Vec<PresentVolume>,
    away: Vec<PresentVolume>,
    situation: Situation,
    created: usize,
}

impl Server {
    fn on_disks(disks: &[usize]) -> Self {
        let situation = Situation {
            secret: Secret::new([1; 32]),
            is_confirmed: true,
            is_declined: false,
            is_only_in_shares: false,
            has_peers: false,
            other_disks: 0,
            is_any_away: false,
            has_lone_copy: false,
        };
        let mut server = Self { volumes: Vec::new(), away: Vec::new(), situation, created: 0 };
        disks.iter().for_each(|disk| server.add(*disk));
        server.settle();
        server
    }

    fn add(&mut self, disk: usize) {
        self.created += 1;
        let identity = self.created.to_string();
        self.volumes.push(PresentVolume { identity, disk: Some(disk), shares: Vec::new() });
    }

    /// Writes the files of one step that pass a test. Returns whether the step had any change.
    fn step(&mut self, mut is_written: impl FnMut() -> bool) -> bool {
        let disks = BTreeSet::from_iter(self.volumes.iter().filter_map(|volume| volume.disk));
        self.situation.other_disks = disks.len();
        self.situation.is_any_away = !self.away.is_empty();
        let planned = plan(&self.volumes, &self.situation).unwrap();
        let mut has_change = false;
        for (volume, shares) in self.volumes.iter_mut().zip(planned) {
            has_change |= volume.shares != shares;
            if is_written() {
                volume.shares = shares;
            }
        }
        has_change
    }

    fn settle(&mut self) {
        assert!((0..4).any(|_| !self.step(|| true)), "the plans do not end");
    }

    fn assert_split(&self) {
        for one in &self.volumes {
            for other in &self.volumes {
                let expected = (one.disk != other.disk).then(|| self.situation.secret.clone());
                assert_eq!(secret_of([one, other]), expected);
            }
        }
    }
}

fn secret_of<'a>(volumes: impl IntoIterator<Item = &'a PresentVolume>) -> Option<Secret> {
    let sharings = Sharing::open_all(volumes.into_iter().flat_map(|volume| &volume.shares));
    sharings.first().map(|sharing| sharing.secrets[0].clone())
}

fn next_step(secret: &Secret, random: [u8; 32]) -> Secret {
    secret.swap().or_else(|| secret.retire()).unwrap_or_else(|| secret.announce(random))
}

#[test]
fn any_two_disks_have_the_secret_and_no_disk_alone() {
    let mut server = Server::on_disks(&[0, 0, 1, 2, 2]);
    server.assert_split();
    // One volume is moved to the disk of another, and one to a disk of its own.
    server.volumes[2].disk = Some(0);
    server.volumes[4].disk = Some(3);
    server.settle();
    server.assert_split();
}

#[test]
fn one_disk_has_the_whole_secret_only_while_there_is_no_other() {
    let mut server = Server::on_disks(&[0]);
    assert!(secret_of(&server.volumes).is_some());
    server.add(1);
    server.situation.has_lone_copy = true;
    server.settle();
    assert!(secret_of(&server.volumes[..1]).is_some(), "a takeover needs no other disk yet");
    server.situation.has_lone_copy = false;
    server.settle();
    server.assert_split();

    server.away.extend(server.volumes.pop());
    server.settle();
    assert_eq!(secret_of(&server.volumes), None, "the other disk may only be unmounted");
    server.away.clear();
    server.settle();
    assert!(secret_of(&server.volumes).is_some());
    server.situation.has_peers = true;
    server.settle();
    assert!(server.volumes[0].shares.is_empty());
}

#[test]
fn disks_that_leave_one_after_the_other_do_not_combine() {
    let mut server = Server::on_disks(&[0, 1, 2, 3]);
    let first = server.volumes.remove(0);
    server.settle();
    assert_eq!(secret_of([&first, &server.volumes[0]]), None);
}

#[test]
fn a_wrong_secret_removes_nothing_and_a_named_one_everything() {
    let mut server = Server::on_disks(&[0, 1, 2]);
    let right = std::mem::replace(&mut server.situation.secret, Secret::new([2; 32]));
    server.situation.is_confirmed = false;
    for is_declined in [false, true] {
        server.situation.is_declined = is_declined;
        server.settle();
        assert_eq!(secret_of(&server.volumes), Some(right.clone()));
    }
    server.situation.is_confirmed = true;
    server.settle();
    assert!(server.volumes.iter().all(|volume| volume.shares.is_empty()));
}

#[test]
fn a_damaged_share_changes_nothing_and_is_written_again() {
    let mut server = Server::on_disks(&[0, 1, 2]);
    let intact = server.volumes[0].shares.clone();
    let line = serde_json::to_vec(&intact[0]).unwrap();
    for at in 0..line.len() {
        let mut damaged = line.clone();
        damaged[at] ^= 1;
        server.volumes[0].shares = Vec::from_iter(serde_json::from_slice::<Share>(&damaged).ok());
        assert_eq!(secret_of(&server.volumes).as_ref(), Some(&server.situation.secret), "{at}");
        server.settle();
        assert!(server.volumes[0].shares == intact, "{at}");
    }
}

#[test]
fn any_two_disks_recover_through_years_of_changes_and_crashes() {
    for seed in 0..4 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut server = Server::on_disks(&[0, 1, 2]);
        for _ in 0..25 {
            let before = server.situation.secret.clone();
            server.volumes.shuffle(&mut random);
            match random.random_range(0..6) {
                0 if server.volumes.len() < 6 => server.add(server.created),
                1 if server.volumes.len() > 2 => server.away.extend(server.volumes.pop()),
                2 => server.volumes.extend(server.away.pop()),
                3 => drop(server.away.pop()),
                _ => server.situation.secret = next_step(&before, random.random()),
            }
            let all = server.volumes.iter().chain(&server.away);
            let holders = all.filter(|volume| !volume.shares.is_empty());
            let holders = Vec::from_iter(holders.map(|volume| volume.identity.clone()));
            // A crash interrupts each step.
            while server.step(|| random.random()) {
                let all = server.volumes.iter().chain(&server.away);
                let earlier = Vec::from_iter(all.filter(|it| holders.contains(&it.identity)));
                for one in &earlier {
                    for other in &earlier {
                        let is_recovered = secret_of([*one, *other]).is_some();
                        assert_eq!(is_recovered, one.disk != other.disk, "seed {seed}");
                    }
                }
            }
            server.assert_split();
            for (one, away) in server.volumes.iter().zip(server.away.iter().cycle()) {
                let secret = secret_of([one, away]);
                assert_eq!(secret.as_ref(), Some(&server.situation.secret), "seed {seed}");
            }
        }
    }
}
