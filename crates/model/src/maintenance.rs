//! Settings and reports of background work: workers, the census, reconciliation, and recovery after a restore.

pub(crate) mod census;
pub(crate) mod passes;
mod put_back;
pub(crate) mod recovery;
pub(crate) mod space;
pub(crate) mod stored;
pub(crate) mod worker;
