//! Multipart uploads and their parts.

use super::{
    lock_from, lock_to, missing,
    object::required_md5_from,
    protection_from, protection_to,
    wire::{Required, decode, encode},
};
use crate::v1::{self, listed_upload::Item};
use model::{
    Assembly, BlobId, Description, Error, ListedName, MAX_PARTS, Part, PartsPage, Upload, UploadId,
    UploadsPage,
};

/// Rejects a part number that is out of range.
pub fn part_number(number: u32) -> Result<u32, Error> {
    if (1..=MAX_PARTS).contains(&number) {
        return Ok(number);
    }
    Err(Error::invalid(format!("parts are numbered from 1 to {MAX_PARTS}, not {number}")))
}

/// Decodes the numbers and blobs of the parts that a completion lists.
pub fn part_refs_from(list: Vec<v1::PartRef>) -> Result<Vec<(u32, BlobId)>, Error> {
    if list.is_empty() || !list.is_sorted_by(|a, b| a.number < b.number) {
        return Err(Error::invalid(
            "completing a multipart upload needs at least one part, and ascending part numbers",
        ));
    }
    let part = |v1::PartRef { number, blob }| Ok((part_number(number)?, decode(blob)?));
    list.into_iter().map(part).collect()
}

/// Decodes the metadata of a multipart upload, whose checksum may have no value.
pub fn upload_description_from(message: Option<v1::Description>) -> Result<Description, Error> {
    let mut message = message.unwrap_or_default();
    let kind = message.checksum.take_if(|sum| sum.value.is_empty());
    let mut description = Description::try_from(message)?;
    if let Some(kind) = kind {
        description.checksum = Some(kind.try_into()?);
    }
    Ok(description)
}

fn upload_description_to(description: Description) -> Option<v1::Description> {
    Some(description.into())
}

impl From<&Part> for v1::PartRef {
    fn from(part: &Part) -> Self {
        Self { number: part.number, blob: part.blob.0.to_vec() }
    }
}

convert!(Assembly <=> v1::Assembly { upload, count });

fn salt_from(bytes: Option<Vec<u8>>) -> Result<Option<[u8; 12]>, Error> {
    let salt = bytes.map(TryInto::try_into).transpose();
    salt.map_err(|_| Error::invalid("a part's salt must have 12 bytes"))
}

fn salt_to(salt: Option<[u8; 12]>) -> Option<Vec<u8>> {
    salt.map(Vec::from)
}

convert!(Part <=> v1::Part {
    number: (part_number, encode),
    blob, time, size, hash,
    md5: (required_md5_from, Vec::from),
    checksum,
    salt: (salt_from, salt_to),
});

convert!(Upload <=> v1::Upload {
    id, object, created, initiator, policy, parts, bytes, completed,
    description: (upload_description_from, upload_description_to),
    protection: (protection_from, protection_to),
    lock: (lock_from, lock_to),
});

convert!(PartsPage <=> v1::ListPartsResponse { upload: Required("upload"), parts, truncated });

impl TryFrom<v1::ListUploadsResponse> for UploadsPage {
    type Error = Error;
    fn try_from(m: v1::ListUploadsResponse) -> Result<Self, Error> {
        let v1::ListUploadsResponse { items, next_marker, next_upload } = m;
        let item = |v1::ListedUpload { item }| match item {
            Some(Item::Entry(upload)) => Ok(ListedName::Entry(upload.try_into()?)),
            Some(Item::Prefix(prefix)) => Ok(ListedName::Prefix(prefix)),
            None => Err(missing("item")),
        };
        let upload = next_upload.as_deref().map(UploadId::try_from).transpose()?;
        Ok(Self {
            items: items.into_iter().map(item).collect::<Result<_, Error>>()?,
            next: next_marker.map(|marker| (marker, upload)),
        })
    }
}

impl From<UploadsPage> for v1::ListUploadsResponse {
    fn from(page: UploadsPage) -> Self {
        let item = |listed| v1::ListedUpload {
            item: Some(match listed {
                ListedName::Entry(upload) => Item::Entry(Upload::into(upload)),
                ListedName::Prefix(prefix) => Item::Prefix(prefix),
            }),
        };
        let (next_marker, upload) = page.next.unzip();
        Self {
            items: page.items.into_iter().map(item).collect(),
            next_marker,
            next_upload: upload.flatten().map(|id| id.0.to_vec()),
        }
    }
}
