//! Object metadata in requests.

use super::{pairs_from, properties_from, properties_to, unknown};
use crate::v1;
use model::{
    Checksum, ChecksumAlgorithm, Description, DescriptionChanges, Error, Header, Headers, Notes,
};

fn headers_from(list: Vec<v1::Property>) -> Result<Headers, Error> {
    let header = |(name, value): (String, String)| {
        Ok((
            Header::named(&name).ok_or_else(|| unknown("header", format_args!("{name:.64}")))?,
            value,
        ))
    };
    pairs_from(list, "header")?.into_iter().map(header).collect()
}

fn headers_to(headers: Headers) -> Vec<v1::Property> {
    let property = |(header, value): (Header, _)| v1::Property { key: header.name().into(), value };
    headers.into_iter().map(property).collect()
}

impl From<v1::Notes> for Notes {
    fn from(m: v1::Notes) -> Self {
        Self { bytes: m.bytes, etag: m.etag, link: m.link }
    }
}

impl From<Notes> for v1::Notes {
    fn from(n: Notes) -> Self {
        Self { bytes: n.bytes, etag: n.etag, link: n.link }
    }
}

impl TryFrom<v1::Checksum> for Checksum {
    type Error = Error;
    fn try_from(m: v1::Checksum) -> Result<Self, Error> {
        let known =
            m.algorithm.checked_sub(1).and_then(|at| ChecksumAlgorithm::ALL.get(at as usize));
        let algorithm = *known.ok_or_else(|| unknown("checksum algorithm", m.algorithm))?;
        Ok(Self { algorithm, composite: m.composite, value: m.value })
    }
}

impl From<Checksum> for v1::Checksum {
    fn from(c: Checksum) -> Self {
        Self { algorithm: c.algorithm as u32 + 1, composite: c.composite, value: c.value }
    }
}

impl TryFrom<v1::Description> for Description {
    type Error = Error;
    fn try_from(m: v1::Description) -> Result<Self, Error> {
        let description = Self {
            media_type: m.media_type,
            notes: m.notes.unwrap_or_default().into(),
            checksum: m.checksum.map(TryInto::try_into).transpose()?,
            headers: headers_from(m.headers)?,
            tags: pairs_from(m.tags, "tag")?,
            properties: pairs_from(m.properties, "property")?,
        };
        description.check()?;
        Ok(description)
    }
}

impl From<Description> for v1::Description {
    fn from(d: Description) -> Self {
        Self {
            media_type: d.media_type,
            notes: (!d.notes.is_empty()).then(|| d.notes.into()),
            checksum: d.checksum.map(Into::into),
            headers: headers_to(d.headers),
            tags: properties_to(d.tags),
            properties: properties_to(d.properties),
        }
    }
}

impl TryFrom<v1::DescriptionChanges> for DescriptionChanges {
    type Error = Error;
    fn try_from(m: v1::DescriptionChanges) -> Result<Self, Error> {
        let changes = Self {
            media_type: m.media_type,
            notes: m.notes.map(Into::into),
            headers: m.headers.map(|headers| headers_from(headers.list)).transpose()?,
            tags: m.tags.map(|tags| pairs_from(tags.list, "tag")).transpose()?,
            properties: m.properties.map(|p| properties_from(p.list)).transpose()?,
        };
        changes.clone().apply_to(Description::default()).check()?;
        Ok(changes)
    }
}

impl From<DescriptionChanges> for v1::DescriptionChanges {
    fn from(c: DescriptionChanges) -> Self {
        let part = |list| v1::Properties { list };
        Self {
            media_type: c.media_type,
            notes: c.notes.map(Into::into),
            headers: c.headers.map(headers_to).map(part),
            tags: c.tags.map(properties_to).map(part),
            properties: c.properties.map(properties_to).map(part),
        }
    }
}
