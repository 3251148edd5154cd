//! Bounded tables of counts by account, caller, bucket and address.

use super::{counts::Counts, request::RequestRecord};
use serde::{Deserialize, Serialize};
use std::{cmp::Reverse, collections::BTreeMap};

/// The maximum number of rows in a table.
pub const MAX_ROWS: usize = 256;

/// The maximum length of a list of slow or unfinished requests.
pub const MAX_LISTED: usize = 32;

/// This many top rows by each of requests, bytes and time stay in a full table, whatever their accounts.
const TOP_ROWS: usize = 32;

/// The counts of one account, caller, bucket or address. All three strings identify the row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Row {
    /// The account that the requests belong to.
    pub account: String,
    /// The user, the bucket or the address. Empty for an account, and for anonymous callers.
    pub name: String,
    /// A caller's access key. A session has the key that requested the session.
    pub key: String,
    /// A lower bound, because the row may have been trimmed from a full table before.
    pub counts: Counts,
}

impl Row {
    fn identity(&self) -> [&str; 3] {
        [self.account.as_str(), self.name.as_str(), self.key.as_str()]
    }
}

/// The same requests, grouped in four ways.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tables {
    /// All requests, including those of trimmed rows.
    pub total: Counts,
    /// By account.
    pub accounts: Vec<Row>,
    /// By user and access key.
    pub callers: Vec<Row>,
    /// By bucket, for the requests whose bucket has a known owner.
    pub buckets: Vec<Row>,
    /// By IPv4 address or IPv6 /64 network.
    pub addresses: Vec<Row>,
    /// Finished requests of at least 100 ms, slowest first.
    pub slowest: Vec<RequestRecord>,
    /// Whether `accounts` was trimmed, so that one account's total may be too low.
    pub lacks_accounts: bool,
}

impl Tables {
    /// Adds equal rows, also within `other`, and trims each table. Sorts by bytes, then by requests, highest first.
    pub fn merge(&mut self, other: Tables) {
        self.total.merge(&other.total);
        add_rows(&mut self.accounts, other.accounts);
        add_rows(&mut self.callers, other.callers);
        add_rows(&mut self.buckets, other.buckets);
        add_rows(&mut self.addresses, other.addresses);
        self.lacks_accounts |= other.lacks_accounts || self.accounts.len() > MAX_ROWS;
        for rows in [&mut self.accounts, &mut self.callers, &mut self.buckets, &mut self.addresses]
        {
            trim(rows);
            rows.sort_by_key(|row| Reverse((row.counts.bytes(), row.counts.requests)));
            rows.shrink_to_fit();
        }
        self.slowest.extend(other.slowest);
        keep_longest(&mut self.slowest);
    }

    /// The rows and requests of one account.
    pub fn of_account(&self, account: &str) -> Tables {
        let own = |rows: &[Row]| -> Vec<Row> {
            rows.iter().filter(|row| row.account == account).cloned().collect()
        };
        let accounts = own(&self.accounts);
        Tables {
            total: accounts.first().map(|row| row.counts).unwrap_or_default(),
            accounts,
            callers: own(&self.callers),
            buckets: own(&self.buckets),
            addresses: own(&self.addresses),
            slowest: self.slowest.iter().filter(|slow| slow.account == account).cloned().collect(),
            lacks_accounts: self.lacks_accounts,
        }
    }

    /// The total without some rows of one table.
    pub fn others(&self, shown: &[Row]) -> Counts {
        shown.iter().fold(self.total, |rest, row| rest.without(&row.counts))
    }
}

/// Keeps [`MAX_LISTED`] requests: the longest of each account, then the second longest, and so on. Sorts the longest
/// first.
pub fn keep_longest(records: &mut Vec<RequestRecord>) {
    records.sort_by_key(|record| Reverse(record.waits.total()));
    let mut order: Vec<usize> = (0..records.len()).collect();
    interleave_accounts(&mut order, |index| records[index].account.as_str());
    order.truncate(MAX_LISTED);
    retain_indices(records, order);
    records.shrink_to_fit();
}

/// Leaves the rows sorted by identity, which breaks the ties of later sorts.
fn add_rows(rows: &mut Vec<Row>, other: Vec<Row>) {
    rows.extend(other);
    rows.sort_unstable_by(|a, b| a.identity().cmp(&b.identity()));
    rows.dedup_by(|row, kept| {
        let is_same = row.identity() == kept.identity();
        if is_same {
            kept.counts.merge(&row.counts);
        }
        is_same
    });
}

/// Keeps the top rows, and shares the remaining space among the accounts, so that no account displaces all others.
fn trim(rows: &mut Vec<Row>) {
    if rows.len() <= MAX_ROWS {
        return;
    }
    let ranked = |measure: fn(&Counts) -> u64| {
        let mut order: Vec<usize> = (0..rows.len()).collect();
        order.sort_by_key(|index| Reverse(measure(&rows[*index].counts)));
        order
    };
    let mut rest = ranked(|counts| counts.requests);
    let mut kept = rest[..TOP_ROWS].to_vec();
    kept.extend_from_slice(&ranked(Counts::bytes)[..TOP_ROWS]);
    kept.extend_from_slice(&ranked(|counts| counts.waits.total())[..TOP_ROWS]);
    kept.sort_unstable();
    kept.dedup();
    rest.retain(|index| kept.binary_search(index).is_err());
    interleave_accounts(&mut rest, |index| rows[index].account.as_str());
    kept.extend(rest);
    kept.truncate(MAX_ROWS);
    retain_indices(rows, kept);
}

/// Moves the first index of each account to the front, followed by the second of each, and so on.
fn interleave_accounts<'a>(order: &mut Vec<usize>, account_of: impl Fn(usize) -> &'a str) {
    let mut seen = BTreeMap::<&str, usize>::new();
    let mut rounds = BTreeMap::<usize, Vec<usize>>::new();
    for index in order.drain(..) {
        let round = seen.entry(account_of(index)).or_default();
        rounds.entry(*round).or_default().push(index);
        *round += 1;
    }
    order.extend(rounds.into_values().flatten());
}

fn retain_indices<T>(items: &mut Vec<T>, indices: Vec<usize>) {
    let mut is_kept = vec![false; items.len()];
    for index in indices {
        is_kept[index] = true;
    }
    let mut is_kept = is_kept.into_iter();
    items.retain(|_| is_kept.next() == Some(true));
}
