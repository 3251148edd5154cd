//! The owner, ACL and encryption key of a version, together called its `Protection`. This is unrelated to object lock.

use super::{ApplyContext, ObjectRevisions};
use crate::{
    Fatal,
    error::ApplyError,
    kv::{
        objects::{
            metadata::{self, VersionAccess},
            version::StoredRevision,
        },
        properties,
    },
    machine::validate,
    reason::Reason,
};
use model::{Protection, Version};

impl ObjectRevisions<'_> {
    /// Reads the owner, ACL and encryption key of a version.
    pub(crate) fn protection(
        &self,
        cx: &ApplyContext,
        revision: &StoredRevision,
    ) -> Result<Protection, Fatal> {
        let (version, record) = revision;
        let key = properties::object_key(self.object.container, self.object.name, *version);
        let (_, VersionAccess { grants, encryption, .. }) =
            metadata::read_all(&cx.txn, &key, record)?;
        Ok(Protection { owner: record.owner.clone(), grants, encryption })
    }

    /// Replaces the owner, ACL and encryption key, which does not count as a modification. A delete marker has none.
    pub(crate) fn protect(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        protection: Protection,
    ) -> Result<(), ApplyError> {
        validate::protection(&protection)?;
        let Some((_, mut record)) = self.find(cx, version)? else { return Ok(()) };
        if record.is_marker() {
            return Ok(());
        }
        let Protection { owner, grants, encryption } = protection;
        let key = properties::object_key(self.object.container, self.object.name, version);
        let (description, old) = metadata::read_all(&cx.txn, &key, &record)?;
        let access = VersionAccess { grants, encryption, earlier: old.earlier };
        // A record without links is encoded in format 1, which cannot store an owner.
        record.links.get_or_insert_default();
        record.owner = owner;
        metadata::write(&mut cx.txn, key, &mut record, description, access)?;
        Ok(self.write(cx, version, record)?)
    }

    /// Rejects appending to or truncating a multipart or encrypted version.
    pub(crate) fn check_resizable(
        &self,
        cx: &ApplyContext,
        revision: &StoredRevision,
    ) -> Result<(), ApplyError> {
        let object = self.object.name;
        let (_, record) = revision;
        if record.is_multipart() {
            return Err(Reason::MultipartNotResizable { object: object.clone() }.into());
        }
        if self.protection(cx, revision)?.encryption.is_some() {
            return Err(Reason::EncryptedNotResizable { object: object.clone() }.into());
        }
        Ok(())
    }
}
