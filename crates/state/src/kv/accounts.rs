//! Records of accounts: their totals, container lists and usage, the container states on their way to them, and
//! bucket names.

pub(crate) mod account;
pub(crate) mod bucket_name;
pub(crate) mod inbound;
pub(crate) mod listing;
pub(crate) mod outbox;
pub(crate) mod quota_mark;
pub(crate) mod usage;
