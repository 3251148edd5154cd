//! Handlers for objects: uploads, reads, updates and deletes.

pub(crate) mod archive;
mod checksums;
pub(crate) mod commit;
pub(crate) mod data;
mod data_keys;
pub(crate) mod delete;
pub(crate) mod downloads;
pub(crate) mod inline;
pub(crate) mod locate;
pub(crate) mod multipart;
pub(crate) mod prepare;
pub(crate) mod quota;
mod release;
mod sync;
pub(crate) mod transitions;
pub(crate) mod update;
pub(crate) mod verify;
pub(crate) mod versions;
