//! The metadata of a version that is not in its version record: it may be large, and listings need it only on
//! request. A version without any has no record.

use super::version::VersionRecord;
use crate::{
    Date, Fatal, UnixSeconds,
    added::AddedField,
    codec,
    kv::{Record, RecordKey, decode, get, put},
    txn::Txn,
};
use kvstore::Read;
use model::{Description, Encryption, Grant, Headers, Properties, Tags};
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
struct MetadataRecord {
    properties: Properties,
    /// Absent in format 1, which has the headers among the properties.
    #[serde(skip)]
    more: Option<(Headers, Tags, AddedField<VersionAccess>)>,
}

/// The ACL of a version, and the encryption key of its data.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct VersionAccess {
    pub(crate) grants: Option<Vec<Grant>>,
    pub(crate) encryption: Option<Encryption>,
    /// What changes in place have replaced, the oldest first. Empty below format 3.
    #[serde(skip)]
    pub(crate) earlier: Vec<DatedAttributes>,
}

/// The attributes of a version that a rewind restores.
#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct Attributes {
    pub(crate) description: Description,
    pub(crate) grants: Option<Vec<Grant>>,
    pub(crate) delete_at: Option<UnixSeconds>,
}

/// Attributes with the period in which a version had them.
#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct DatedAttributes {
    pub(crate) since: Date,
    pub(crate) until: Date,
    pub(crate) attributes: Attributes,
}

impl Record for MetadataRecord {
    const FORMAT: u8 = 3;

    fn encode(&self) -> codec::Encoded {
        match &self.more {
            Some(more @ (.., AddedField(access))) if !access.earlier.is_empty() => {
                codec::in_format(3, &(self, more, &access.earlier))
            }
            Some(more) => codec::in_format(2, &(self, more)),
            None => codec::in_format(1, self),
        }
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        if format == 1 {
            return Ok(bytes);
        }
        let ((headers, tags, AddedField(mut access)), mut rest) =
            postcard::take_from_bytes::<(Headers, Tags, AddedField<VersionAccess>)>(bytes)?;
        if format == 3 {
            (access.earlier, rest) = postcard::take_from_bytes(rest)?;
        }
        self.more = Some((headers, tags, AddedField(access)));
        Ok(rest)
    }
}

/// Reads all metadata of a version.
pub(crate) fn read(
    view: &dyn Read,
    key: &RecordKey,
    record: &VersionRecord,
) -> Result<Description, Fatal> {
    Ok(read_all(view, key, record)?.0)
}

/// As [`read`], and also returns the ACL and the encryption key.
pub(crate) fn read_all(
    view: &dyn Read,
    key: &RecordKey,
    record: &VersionRecord,
) -> Result<(Description, VersionAccess), Fatal> {
    let MetadataRecord { properties, more } = get(view, key.as_bytes())?.unwrap_or_default();
    let mut description = Description {
        media_type: record.media_type.clone(),
        notes: record.notes.clone(),
        checksum: record.checksum.clone(),
        ..Description::default()
    };
    match more {
        Some((headers, tags, AddedField(access))) => {
            Ok((Description { headers, tags, properties, ..description }, access))
        }
        None => {
            description.set_flat_properties(properties);
            Ok((description, VersionAccess::default()))
        }
    }
}

/// Decodes only the ACL and the encryption key of a metadata record.
pub(crate) fn decode_access(key: &[u8], value: &[u8]) -> Result<VersionAccess, Fatal> {
    let record: MetadataRecord = decode(key, value)?;
    Ok(record.more.map(|(.., AddedField(access))| access).unwrap_or_default())
}

/// Stores metadata partly in the version record, which the caller writes, and the rest in a separate record of
/// the same format.
pub(crate) fn write(
    txn: &mut Txn,
    key: RecordKey,
    record: &mut VersionRecord,
    description: Description,
    access: VersionAccess,
) -> Result<(), Fatal> {
    match split(record, description, access) {
        Some(rest) => put(txn, key, &rest)?,
        None => txn.delete(key.into_bytes()),
    }
    Ok(())
}

/// As [`write()`], for a new version, which has no record to remove.
pub(crate) fn write_new(
    txn: &mut Txn,
    key: RecordKey,
    record: &mut VersionRecord,
    description: Description,
) -> Result<(), Fatal> {
    split(record, description, VersionAccess::default()).map_or(Ok(()), |rest| put(txn, key, &rest))
}

fn split(
    record: &mut VersionRecord,
    description: Description,
    access: VersionAccess,
) -> Option<MetadataRecord> {
    let flat = record.links.is_none().then(|| description.flat_properties());
    let Description { media_type, notes, checksum, headers, tags, properties } = description;
    (record.media_type, record.notes, record.checksum) = (media_type, notes, checksum);
    if headers.is_empty()
        && tags.is_empty()
        && properties.is_empty()
        && access == VersionAccess::default()
    {
        return None;
    }
    Some(match flat {
        Some(properties) => MetadataRecord { properties, more: None },
        None => MetadataRecord { properties, more: Some((headers, tags, AddedField(access))) },
    })
}
