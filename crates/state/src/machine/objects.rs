//! Commands on one object: writes, deletions, metadata, locks and expiry. They all work through `revisions`.

pub(crate) mod commit;
pub(crate) mod condition;
pub(crate) mod event;
pub(crate) mod expiry;
pub(crate) mod lock;
pub(crate) mod metadata;
pub(crate) mod object;
pub(crate) mod recent_deletion;
pub(crate) mod rename;
pub(crate) mod revisions;
pub(crate) mod transition;
pub(crate) mod truncate;
