//! The write path: from a source of bytes to a committed version.
//!
//! [`prepare`] obtains a blob ID and volumes. The [`writer`] cuts the [`source`] into stripes for the [`encoder`], and
//! streams each [`metachunk`] to its volumes. [`commit`] then creates the version; if it certainly failed, the
//! [`orphans`] are deleted. Small objects are written [`mod@inline`] instead.

pub(crate) mod blob;
pub(crate) mod chunk_copy;
pub(crate) mod chunk_map;
pub(crate) mod commit;
pub(crate) mod commit_outcome;
pub(crate) mod encoder;
pub(crate) mod encrypt;
pub(crate) mod finalize;
pub(crate) mod inline;
pub(crate) mod inline_attempts;
pub(crate) mod metachunk;
pub(crate) mod orphans;
pub(crate) mod plan;
pub(crate) mod prepare;
mod restart;
pub(crate) mod source;
pub(crate) mod source_file;
pub(crate) mod writer;
