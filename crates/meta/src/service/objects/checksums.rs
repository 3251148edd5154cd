//! Keeps the checksums of SSE-C objects from users. A checksum of the plaintext would confirm a guess of the data, and
//! a native call has no way to present the key. Gateways get the checksums, and show them only with the key.
//!
//! The other digests reveal nothing: the stored MD5 is keyed, and the BLAKE3 covers the ciphertext.

use crate::service::Services;
use kvstore::Read;
use model::{ContainerId, Encryption, KeyHolder, Object, ObjectName, PartsPage, UploadId, Version};
use proto::v1::{self, listed_object::Item};
use state::{
    Failure,
    read::{self, LocatedPart},
};

fn is_by_customer(encryption: Option<&Encryption>) -> bool {
    encryption.is_some_and(|encryption| encryption.by == KeyHolder::Customer)
}

impl Services {
    pub(super) fn hide_checksum(&self, object: &mut Object) {
        if self.serves_user && is_by_customer(object.encryption.as_ref()) {
            object.entry.checksum = None;
            object.description.checksum = None;
        }
    }

    pub(crate) fn hide_listed_checksums(
        &self,
        view: &dyn Read,
        container: &ContainerId,
        listing: &mut v1::ListObjectsResponse,
    ) -> Result<(), Failure> {
        if !self.serves_user {
            return Ok(());
        }
        for listed in &mut listing.items {
            if let Some(Item::Entry(entry)) = &mut listed.item
                && entry.checksum.is_some()
            {
                let name: ObjectName = entry.name.parse()?;
                let encryption = read::encryption(view, container, &name, Version(entry.version))?;
                if is_by_customer(encryption.as_ref()) {
                    entry.checksum = None;
                }
            }
        }
        Ok(())
    }

    pub(super) fn hide_part_checksums(&self, page: &mut PartsPage) {
        if self.serves_user && is_by_customer(page.upload.protection.encryption.as_ref()) {
            // Only a completed upload has a value. The algorithm stays.
            page.upload.description.checksum.iter_mut().for_each(|checksum| checksum.value.clear());
            page.parts.iter_mut().for_each(|part| part.checksum = None);
        }
    }

    pub(super) fn hide_located_checksums(
        &self,
        view: &dyn Read,
        (container, name, upload): (&ContainerId, &ObjectName, &UploadId),
        parts: &mut [LocatedPart],
    ) -> Result<(), Failure> {
        if !self.serves_user {
            return Ok(());
        }
        let hides = match read::list_parts(view, container, name, upload, 0, 0) {
            Ok(page) => is_by_customer(page.upload.protection.encryption.as_ref()),
            // The parts of a removed version are still readable, but its encryption is unknown.
            Err(Failure::Rejected(_)) => true,
            Err(fatal) => return Err(fatal),
        };
        if hides {
            parts.iter_mut().for_each(|located| located.part.checksum = None);
        }
        Ok(())
    }
}
