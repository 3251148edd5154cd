//! Commands on accounts: their totals and quotas, the container states on their way to them, and bucket names.

pub(crate) mod account;
pub(crate) mod bucket_name;
pub(crate) mod outbox;
pub(crate) mod quota;
pub(crate) mod totals;
