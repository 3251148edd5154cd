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

convert_infallible!(Notes <=> v1::Notes { bytes, etag, link });

fn algorithm_from(number: u32) -> Result<ChecksumAlgorithm, Error> {
    let known = number.checked_sub(1).and_then(|at| ChecksumAlgorithm::ALL.get(at as usize));
    known.copied().ok_or_else(|| unknown("checksum algorithm", number))
}

fn algorithm_to(algorithm: ChecksumAlgorithm) -> u32 {
    algorithm as u32 + 1
}

convert!(Checksum <=> v1::Checksum { algorithm: (algorithm_from, algorithm_to), composite, value });

impl TryFrom<v1::Description> for Description {
    type Error = Error;
    fn try_from(m: v1::Description) -> Result<Self, Error> {
        let v1::Description { media_type, notes, checksum, headers, tags, properties } = m;
        let description = Self {
            media_type,
            notes: notes.unwrap_or_default().into(),
            checksum: checksum.map(TryInto::try_into).transpose()?,
            headers: headers_from(headers)?,
            tags: pairs_from(tags, "tag")?,
            properties: pairs_from(properties, "property")?,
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
        let v1::DescriptionChanges { media_type, notes, headers, tags, properties } = m;
        let changes = Self {
            media_type,
            notes: notes.map(Into::into),
            headers: headers.map(|v1::Properties { list }| headers_from(list)).transpose()?,
            tags: tags.map(|v1::Properties { list }| pairs_from(list, "tag")).transpose()?,
            properties: properties
                .map(|v1::Properties { list }| properties_from(list))
                .transpose()?,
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
