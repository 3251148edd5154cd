//! Decides from the records of a set's drives which versions an object has. Pure.
//!
//! Whole records are compared, because a legal hold or a tag does not change a version's time. Each record ends as
//! elected, outvoted or doubtful.

use crate::meta::{Copy, Record};
use std::{cmp::Reverse, collections::BTreeMap};

/// What one drive says.
pub enum Ballot {
    Absent,
    Unreadable(String),
    /// If the drive `is_complete`, the lack of a version counts against that version.
    Read {
        copies: Vec<Copy>,
        is_complete: bool,
    },
}

/// A drive that has a record.
#[derive(Debug, Clone, Copy)]
pub struct Holder {
    /// The drive's place in its set.
    pub drive: usize,
    pub index: usize,
    pub is_inline: bool,
}

/// A record that is not outvoted.
#[derive(Debug)]
pub struct Elected {
    pub record: Record,
    pub holders: Vec<Holder>,
    /// Why the drives do not prove it.
    pub doubt: Option<String>,
    /// Whether as many drives lack the version as have it.
    pub is_tied: bool,
}

impl Elected {
    pub fn unreadable(why: String) -> Self {
        Self { record: Record::default(), holders: Vec::new(), doubt: Some(why), is_tied: false }
    }

    /// The number of equal records that prove this one.
    fn read_quorum(&self, drives: usize) -> usize {
        self.record.layout.as_ref().map_or(drives.div_ceil(2), |layout| layout.data)
    }

    /// The number of drives that have stored it, if MinIO has acknowledged it.
    fn write_quorum(&self, drives: usize) -> usize {
        self.read_quorum(drives).max(drives / 2 + 1)
    }
}

/// The drives of the set, and what is known of each.
struct Turnout {
    /// Whether a drive would have each record that was written to it.
    is_complete: Vec<bool>,
    first_error: Option<String>,
}

/// The versions, newest first.
pub fn count(ballots: Vec<Ballot>) -> Vec<Elected> {
    let drives = ballots.len();
    let mut turnout = Turnout { is_complete: vec![false; drives], first_error: None };
    // By version ID: the place in the first file that has the version, and its different records.
    let mut candidates = BTreeMap::<[u8; 16], (usize, Vec<Elected>)>::new();
    for (drive, ballot) in ballots.into_iter().enumerate() {
        let copies = match ballot {
            Ballot::Absent => continue,
            Ballot::Unreadable(why) => {
                turnout.first_error.get_or_insert(why);
                continue;
            }
            Ballot::Read { copies, is_complete } => {
                turnout.is_complete[drive] = is_complete;
                copies
            }
        };
        for (place, Copy { record, index, is_inline }) in copies.into_iter().enumerate() {
            let (_, rivals) = candidates.entry(record.id).or_insert((place, Vec::new()));
            // A drive has one vote for each version.
            if rivals.iter().flat_map(|it| &it.holders).any(|holder| holder.drive == drive) {
                continue;
            }
            let holder = Holder { drive, index, is_inline };
            match rivals.iter_mut().find(|rival| rival.record == record) {
                Some(same) => same.holders.push(holder),
                None => {
                    let holders = vec![holder];
                    rivals.push(Elected { record, holders, doubt: None, is_tied: false });
                }
            }
        }
    }
    let decide = |(place, rivals)| Some((place, turnout.decide(rivals)?));
    let mut elected = Vec::from_iter(candidates.into_values().filter_map(decide));
    elected.sort_by_key(|(place, it)| (Reverse(it.record.nanos), *place));
    if elected.is_empty() && turnout.complete() <= drives / 2 {
        return Vec::from_iter(turnout.first_error.map(Elected::unreadable));
    }
    elected.into_iter().map(|(_, it)| it).collect()
}

impl Turnout {
    fn complete(&self) -> usize {
        self.is_complete.iter().filter(|it| **it).count()
    }

    /// The number of complete drives without a record.
    fn against(&self, candidate: &Elected) -> usize {
        let holders = candidate.holders.iter().filter(|holder| self.is_complete[holder.drive]);
        self.complete() - holders.count()
    }

    /// Chooses among the records of one version ID.
    fn decide(&self, mut rivals: Vec<Elected>) -> Option<Elected> {
        let drives = self.is_complete.len();
        let is_proved = |it: &Elected| it.holders.len() >= it.read_quorum(drives);
        rivals.sort_by_key(|it| (is_proved(it), it.record.nanos, it.holders.len()));
        let is_outvoted = |it: &Elected| self.against(it) + it.read_quorum(drives) > drives;
        let Some(mut winner) = rivals.pop_if(|it| is_proved(it)) else {
            let mut doubtful = rivals.into_iter().rfind(|it| !is_outvoted(it))?;
            let (found, needed) = (doubtful.holders.len(), doubtful.read_quorum(drives));
            let cause = self.first_error.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
            doubtful.doubt = Some(format!("{found} drives have it, but it needs {needed}{cause}"));
            return Some(doubtful);
        };
        let may_be_later = |rival: &Elected| {
            let may_be_acknowledged = drives - self.against(rival) >= rival.write_quorum(drives);
            rival.record.nanos >= winner.record.nanos && (is_proved(rival) || may_be_acknowledged)
        };
        if rivals.iter().any(may_be_later) {
            winner.doubt = Some("the drives disagree about it, and none has a majority".to_owned());
        }
        winner.is_tied = rivals.is_empty() && self.against(&winner) >= winner.holders.len();
        Some(winner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::meta::Layout;

    /// A character for each drive: `-` lacks the object, `x` is absent, `!` is unreadable and `h` is healing. A letter
    /// from `a` to `c` is the null version at that time, `A` the same as `a` with a legal hold, and `m` a delete marker.
    fn outcome(drives: &str, data: usize) -> String {
        let copy = |state: char| {
            let layout = Layout {
                directory: [0; 16],
                data,
                parity: drives.len() - data,
                block_bytes: 1,
                parts: Vec::new(),
                has_known_algorithms: true,
            };
            let record = Record {
                nanos: state.to_ascii_lowercase() as i64,
                layout: (state != 'm').then_some(layout),
                user: [("state".to_owned(), vec![state as u8])].into(),
                ..Record::default()
            };
            Copy { record, index: 1, is_inline: false }
        };
        let ballot = |state| match state {
            'x' => Ballot::Absent,
            '!' => Ballot::Unreadable("rotten".to_owned()),
            '-' | 'h' => Ballot::Read { copies: Vec::new(), is_complete: state == '-' },
            _ => Ballot::Read { copies: vec![copy(state)], is_complete: true },
        };
        let name = |elected: Elected| match elected.doubt {
            Some(_) => '?',
            None => elected.record.user["state"][0].into(),
        };
        count(drives.chars().map(ballot).collect()).into_iter().map(name).collect()
    }

    #[test]
    fn each_record_is_elected_outvoted_or_doubtful() {
        for (drives, data, expected) in [
            ("a", 1, "a"),
            ("-", 1, ""),
            ("!", 1, "?"),
            // A stale drive has a deleted object, an older one, or lacks a hold.
            ("a---", 2, ""),
            ("abbb", 2, "b"),
            ("aAAA", 2, "A"),
            ("aAAx", 2, "A"),
            ("aabb", 2, "b"),
            ("aaAA", 2, "?"),
            // A write has reached one drive.
            ("baaa", 2, "a"),
            ("aaxx", 2, "a"),
            ("aaxx", 3, "?"),
            ("a--x", 2, "?"),
            ("a--h", 2, "?"),
            ("a!!!", 2, "?"),
            ("!---", 2, ""),
            ("!!--", 2, "?"),
            ("xx--", 2, ""),
            ("mmxx", 2, "m"),
            ("mxx-", 2, "?"),
            ("m---", 2, ""),
        ] {
            assert_eq!(outcome(drives, data), expected, "{drives} with {data} data shards");
        }
    }
}
