//! Multipart uploads and their parts.

use super::{lock_from, lock_to, missing, protection_from, protection_to};
use crate::v1::{self, listed_upload::Item};
use model::{
    Assembly, BlobId, Description, Error, Hash, ListedName, MAX_PARTS, Part, PartsPage, Upload,
    UploadId, UploadsPage,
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
    list.iter().map(|m| Ok((part_number(m.number)?, BlobId::try_from(&m.blob[..])?))).collect()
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

impl From<&Part> for v1::PartRef {
    fn from(part: &Part) -> Self {
        Self { number: part.number, blob: part.blob.0.to_vec() }
    }
}

impl TryFrom<v1::Assembly> for Assembly {
    type Error = Error;
    fn try_from(m: v1::Assembly) -> Result<Self, Error> {
        Ok(Self { upload: UploadId::try_from(&m.upload[..])?, count: m.count })
    }
}

impl From<Assembly> for v1::Assembly {
    fn from(a: Assembly) -> Self {
        Self { upload: a.upload.0.to_vec(), count: a.count }
    }
}

impl TryFrom<v1::Part> for Part {
    type Error = Error;
    fn try_from(m: v1::Part) -> Result<Self, Error> {
        let salt = m.salt.map(TryInto::try_into).transpose();
        Ok(Self {
            number: part_number(m.number)?,
            blob: BlobId::try_from(&m.blob[..])?,
            time: m.time,
            size: m.size,
            hash: Hash::try_from(&m.hash[..])?,
            md5: m.md5.try_into().map_err(|_| Error::invalid("an MD5 must have 16 bytes"))?,
            checksum: m.checksum.map(TryInto::try_into).transpose()?,
            salt: salt.map_err(|_| Error::invalid("a part's salt must have 12 bytes"))?,
        })
    }
}

impl From<Part> for v1::Part {
    fn from(p: Part) -> Self {
        Self {
            number: p.number,
            blob: p.blob.0.to_vec(),
            time: p.time,
            size: p.size,
            hash: p.hash.0.to_vec(),
            md5: p.md5.to_vec(),
            checksum: p.checksum.map(Into::into),
            salt: p.salt.map(Vec::from),
        }
    }
}

impl TryFrom<v1::Upload> for Upload {
    type Error = Error;
    fn try_from(m: v1::Upload) -> Result<Self, Error> {
        Ok(Self {
            id: UploadId::try_from(&m.id[..])?,
            object: m.object.parse()?,
            created: m.created,
            initiator: m.initiator.map(|user| user.parse()).transpose()?,
            policy: m.policy.parse()?,
            description: upload_description_from(m.description)?,
            protection: protection_from(m.protection)?,
            lock: lock_from(m.lock)?,
            parts: m.parts,
            bytes: m.bytes,
            completed: m.completed,
        })
    }
}

impl From<Upload> for v1::Upload {
    fn from(u: Upload) -> Self {
        Self {
            id: u.id.0.to_vec(),
            object: u.object.to_string(),
            created: u.created,
            initiator: u.initiator.map(|user| user.to_string()),
            policy: u.policy.to_string(),
            description: Some(u.description.into()),
            protection: protection_to(u.protection),
            lock: lock_to(u.lock),
            parts: u.parts,
            bytes: u.bytes,
            completed: u.completed,
        }
    }
}

impl TryFrom<v1::ListPartsResponse> for PartsPage {
    type Error = Error;
    fn try_from(m: v1::ListPartsResponse) -> Result<Self, Error> {
        Ok(Self {
            upload: m.upload.ok_or_else(|| missing("upload"))?.try_into()?,
            parts: m.parts.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            truncated: m.truncated,
        })
    }
}

impl From<PartsPage> for v1::ListPartsResponse {
    fn from(page: PartsPage) -> Self {
        Self {
            upload: Some(page.upload.into()),
            parts: page.parts.into_iter().map(Into::into).collect(),
            truncated: page.truncated,
        }
    }
}

impl TryFrom<v1::ListUploadsResponse> for UploadsPage {
    type Error = Error;
    fn try_from(m: v1::ListUploadsResponse) -> Result<Self, Error> {
        let item = |listed: v1::ListedUpload| match listed.item {
            Some(Item::Entry(upload)) => Ok(ListedName::Entry(upload.try_into()?)),
            Some(Item::Prefix(prefix)) => Ok(ListedName::Prefix(prefix)),
            None => Err(missing("item")),
        };
        let upload = m.next_upload.as_deref().map(UploadId::try_from).transpose()?;
        Ok(Self {
            items: m.items.into_iter().map(item).collect::<Result<_, Error>>()?,
            next: m.next_marker.map(|marker| (marker, upload)),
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
