//! Objects in responses. Media type, listing attributes, headers and user metadata are sent once, in the flat form of
//! release 0.1, which every release reads: listing attributes are parameters of the media type, and headers are
//! properties.

use super::{
    grants_from, id_from, id_to, lock_from, lock_to, missing, pairs_from, properties_from,
    properties_to,
};
use crate::v1;
use model::{
    Body, ContentId, Description, Error, Hash, Headers, Notes, Object, ObjectEntry, Properties,
    Version, VersionId,
};

/// Decodes an optional MD5.
pub fn md5_from(bytes: Option<Vec<u8>>) -> Result<Option<[u8; 16]>, Error> {
    bytes.map(required_md5_from).transpose()
}

pub(super) fn required_md5_from(bytes: Vec<u8>) -> Result<[u8; 16], Error> {
    bytes.try_into().map_err(|_| Error::invalid("an MD5 must have 16 bytes"))
}

/// Decodes an optional BLAKE3 hash.
pub fn hash_from(bytes: Option<Vec<u8>>) -> Result<Option<Hash>, Error> {
    bytes.map(|b| Hash::try_from(&b[..])).transpose()
}

/// The listing attributes among the parameters of a media type. Most listing entries have no parameters.
fn notes_in(mime_type: &str) -> Notes {
    if mime_type.contains(';') { Notes::split(mime_type).1 } else { Notes::default() }
}

impl TryFrom<v1::ObjectEntry> for ObjectEntry {
    type Error = Error;
    fn try_from(m: v1::ObjectEntry) -> Result<Self, Error> {
        let v1::ObjectEntry {
            name,
            version,
            latest,
            marker,
            content,
            size,
            hash,
            md5,
            mime_type,
            policy,
            created,
            modified,
            drained,
            properties,
            delete_at,
            id,
            current_since,
            current_until,
            notes,
            checksum,
            lock,
            tags,
            owner,
            parts,
        } = m;
        let version = Version(version);
        let id = match v1::IdKind::try_from(id).unwrap_or_default() {
            // Release 0.1 identifies versions only by number.
            v1::IdKind::Unspecified => Some(VersionId::Number(version)),
            _ => id_from(id, version)?,
        };
        Ok(Self {
            name: name.parse()?,
            version,
            id,
            latest,
            current_since,
            current_until,
            marker,
            drained,
            content: ContentId::try_from(&content[..])?,
            size,
            hash: hash_from(hash)?,
            md5: md5_from(md5)?,
            notes: notes.map_or_else(|| notes_in(&mime_type), Into::into),
            mime_type,
            checksum: checksum.map(TryInto::try_into).transpose()?,
            lock: lock_from(lock)?,
            owner: owner.map(|owner| owner.parse()).transpose()?,
            parts: parts.map(TryInto::try_into).transpose()?,
            policy: policy.parse()?,
            created,
            modified,
            delete_at,
            properties: properties
                .map(|v1::Properties { list }| properties_from(list))
                .transpose()?,
            tags: tags.map(|v1::Properties { list }| pairs_from(list, "tag")).transpose()?,
        })
    }
}

impl From<ObjectEntry> for v1::ObjectEntry {
    fn from(e: ObjectEntry) -> Self {
        Self {
            name: e.name.to_string(),
            version: e.version.0,
            id: id_to(e.id),
            latest: e.latest,
            current_since: e.current_since,
            current_until: e.current_until,
            marker: e.marker,
            content: e.content.0.to_vec(),
            size: e.size,
            hash: e.hash.map(|h| h.0.to_vec()),
            md5: e.md5.map(|m| m.to_vec()),
            notes: (e.notes != notes_in(&e.mime_type)).then(|| e.notes.into()),
            mime_type: e.mime_type,
            checksum: e.checksum.map(Into::into),
            lock: lock_to(e.lock),
            owner: e.owner.map(|owner| owner.to_string()),
            parts: e.parts.map(Into::into),
            policy: e.policy.to_string(),
            created: e.created,
            modified: e.modified,
            drained: e.drained,
            delete_at: e.delete_at,
            properties: e.properties.map(|p| v1::Properties { list: properties_to(p) }),
            tags: e.tags.map(|tags| v1::Properties { list: properties_to(tags) }),
        }
    }
}

impl TryFrom<v1::Object> for Object {
    type Error = Error;
    fn try_from(m: v1::Object) -> Result<Self, Error> {
        let v1::Object {
            entry,
            properties,
            extents,
            chunk_method,
            tags,
            grants,
            encryption,
            data_modified: _,
            has_mirror_hash: _,
            is_as_of: _,
        } = m;
        let entry: ObjectEntry = entry.ok_or_else(|| missing("entry"))?.try_into()?;
        let body = if entry.marker {
            Body::Marker
        } else {
            let extents = extents.into_iter().map(TryInto::try_into);
            Body::Extents(extents.collect::<Result<_, _>>()?)
        };
        let method = match (chunk_method, &body) {
            (Some(method), _) => Some(method.parse()?),
            // If the server omits the method, use that of the first extent.
            (None, Body::Extents(extents)) => extents.first().map(|extent| extent.method),
            (None, Body::Marker) => None,
        };
        let properties = properties_from(properties)?;
        let mut description = Description {
            media_type: entry.media_type().to_owned(),
            notes: entry.notes.clone(),
            checksum: entry.checksum.clone(),
            tags: pairs_from(tags, "tag")?,
            headers: Headers::new(),
            properties: Properties::new(),
        };
        description.set_flat_properties(properties.clone());
        let grants = grants_from(grants)?;
        let encryption = encryption.map(Into::into);
        Ok(Self { entry, properties, description, grants, encryption, method, body })
    }
}

impl From<Object> for v1::Object {
    fn from(o: Object) -> Self {
        let extents = match o.body {
            Body::Extents(extents) => extents.into_iter().map(Into::into).collect(),
            Body::Marker => Vec::new(),
        };
        Self {
            entry: Some(o.entry.into()),
            properties: properties_to(o.properties),
            tags: properties_to(o.description.tags),
            grants: o.grants.map(Into::into),
            encryption: o.encryption.map(Into::into),
            extents,
            chunk_method: o.method.map(|method| method.to_string()),
            data_modified: None,
            has_mirror_hash: false,
            is_as_of: false,
        }
    }
}
