//! The read path: from a located version to a verified stream of bytes.
//!
//! [`locate`] fetches the chunk map, [`open`] starts a [`reader`] task, and the task reads one [`metachunk`] after
//! another into a [`download`]. Small objects are read by [`small_reader`]. The state machine that chooses the
//! chunks to read, and the decoder, are in the `stripe` crate.

pub(crate) mod blocks;
pub(crate) mod damage;
pub(crate) mod download;
pub(crate) mod file;
pub(crate) mod locate;
pub(crate) mod metachunk;
pub(crate) mod multipart;
pub(crate) mod open;
pub(crate) mod parts;
pub(crate) mod reader;
pub(crate) mod small;
pub(crate) mod small_reader;
pub(crate) mod sparse;
pub(crate) mod version;
