//! The counts since the last report. A request updates one entry; the four tables and their strings are made later.

use model::{
    AccessKeyId, AccountName, ContainerName, UserName,
    activity::{Counts, MAX_LISTED, RequestRecord, Row, Tables, keep_longest},
};
use std::{collections::BTreeMap, mem, net::IpAddr};

/// The number of groups at which they are moved into the bounded tables.
const MAX_GROUPS: usize = 1024;

/// The names that select a request's row in each table.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestGroup {
    pub network: Option<IpAddr>,
    pub key: Option<AccessKeyId>,
    pub bucket: Option<ContainerName>,
    pub user: Option<UserName>,
    pub account: Option<AccountName>,
}

#[derive(Default)]
pub(super) struct RequestSums {
    groups: BTreeMap<RequestGroup, Counts>,
    tables: Tables,
}

impl RequestSums {
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    pub fn counts_of(&mut self, group: RequestGroup) -> &mut Counts {
        if self.groups.len() >= MAX_GROUPS {
            self.move_groups_to_tables();
        }
        self.groups.entry(group).or_default()
    }

    pub fn add_slow(&mut self, record: RequestRecord) {
        self.tables.slowest.push(record);
        if self.tables.slowest.len() >= 4 * MAX_LISTED {
            keep_longest(&mut self.tables.slowest);
        }
    }

    pub fn into_tables(mut self) -> Tables {
        self.move_groups_to_tables();
        self.tables
    }

    fn move_groups_to_tables(&mut self) {
        let mut added = Tables::default();
        for (group, counts) in mem::take(&mut self.groups) {
            let account = text_of(group.account);
            let row = |name| Row { account: account.clone(), name, key: String::new(), counts };
            added.total.merge(&counts);
            added.accounts.push(row(String::new()));
            added.callers.push(Row { key: text_of(group.key), ..row(text_of(group.user)) });
            added.buckets.extend(group.bucket.map(|bucket| row(bucket.to_string())));
            added.addresses.extend(group.network.map(|network| match network {
                IpAddr::V4(address) => row(address.to_string()),
                IpAddr::V6(prefix) => row(format!("{prefix}/64")),
            }));
        }
        self.tables.merge(added);
    }
}

pub(super) fn text_of(name: Option<impl ToString>) -> String {
    name.map(|name| name.to_string()).unwrap_or_default()
}
