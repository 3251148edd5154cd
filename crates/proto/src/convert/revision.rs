//! Revisions (versions and delete markers): their IDs, the rules and conditions for changing them, and deletion
//! results.

use super::unknown;
use crate::v1::{
    self,
    condition::{Flag, Kind},
};
use model::{
    Condition, Error, Lookup, MAX_CONDITIONS, MovedFrom, Precondition, Removal, Revision, Rules,
    Version, VersionId, Which,
};

/// Decodes the protocol rules; `None` if they are unspecified.
pub fn rules_from(number: i32) -> Result<Option<Rules>, Error> {
    Ok(match v1::Rules::try_from(number).map_err(|_| unknown("rule set", number))? {
        v1::Rules::Unspecified => None,
        v1::Rules::S3 => Some(Rules::S3),
        v1::Rules::Swift => Some(Rules::Swift),
    })
}

/// Encodes the protocol rules.
pub fn rules_to(rules: Option<Rules>) -> i32 {
    i32::from(match rules {
        None => v1::Rules::Unspecified,
        Some(Rules::S3) => v1::Rules::S3,
        Some(Rules::Swift) => v1::Rules::Swift,
    })
}

/// Decodes the id of the revision with the number `version`.
pub fn id_from(kind: i32, version: Version) -> Result<Option<VersionId>, Error> {
    Ok(match v1::IdKind::try_from(kind).map_err(|_| unknown("version id kind", kind))? {
        v1::IdKind::Unspecified | v1::IdKind::None => None,
        v1::IdKind::Null => Some(VersionId::Null),
        v1::IdKind::Number => Some(VersionId::Number(version)),
    })
}

/// Encodes the kind of a revision's id. The number is sent in another field.
pub fn id_to(id: Option<VersionId>) -> i32 {
    i32::from(match id {
        None => v1::IdKind::None,
        Some(VersionId::Null) => v1::IdKind::Null,
        Some(VersionId::Number(_)) => v1::IdKind::Number,
    })
}

/// Decodes a revision selector.
pub fn which_from(message: Option<v1::Which>) -> Result<Which, Error> {
    match message.unwrap_or_default() {
        v1::Which { version, null: false } => Ok(version.map(Version).into()),
        v1::Which { version: None, null: true } => Ok(Which::Null),
        _ => Err(Error::invalid(
            "a request can select a version number or the null version, but not both",
        )),
    }
}

/// Encodes a revision selector; `None` selects the current version.
pub fn which_to(which: Which) -> Option<v1::Which> {
    let version = which.number().map(|version| version.0);
    (which != Which::Current).then_some(v1::Which { version, null: which == Which::Null })
}

/// Decodes the revision that a read selects.
pub fn lookup_from(m: &v1::LocateRequest) -> Result<Lookup, Error> {
    let v1::LocateRequest {
        version,
        null,
        rules,
        markers,
        account: _,
        container: _,
        object: _,
        pages: _,
        cipher_text: _,
        small: _,
        place_only: _,
        verify: _,
        read_hint: _,
        as_of: _,
    } = *m;
    let which = which_from(Some(v1::Which { version, null }))?;
    Ok(Lookup { which, rules: rules_from(rules)?, markers })
}

/// Decodes conditions, and checks their number.
pub fn conditions_from(list: Vec<v1::Condition>) -> Result<Vec<Condition>, Error> {
    if list.len() > MAX_CONDITIONS {
        return Err(Error::invalid(format!(
            "a request can have at most {MAX_CONDITIONS} conditions, not {}",
            list.len()
        )));
    }
    list.into_iter().map(TryInto::try_into).collect()
}

/// Encodes conditions.
pub fn conditions_to(conditions: Vec<Condition>) -> Vec<v1::Condition> {
    conditions.into_iter().map(Into::into).collect()
}

impl TryFrom<v1::Condition> for Condition {
    type Error = Error;
    fn try_from(m: v1::Condition) -> Result<Self, Error> {
        let v1::Condition { kind } = m;
        let kind = kind.ok_or_else(|| Error::invalid("a condition is not known to this release"));
        Ok(match kind? {
            Kind::Absent(_) => Self::Absent,
            Kind::Present(_) => Self::Present,
            Kind::Version(version) => Self::Version(Version(version)),
            Kind::Etag(etag) => Self::Etag(etag),
            Kind::NotEtag(etag) => Self::NotEtag(etag),
            Kind::Modified(second) => Self::Modified(second),
            Kind::Size(bytes) => Self::Size(bytes),
            Kind::EndsAt(second) => Self::EndsAt(second),
            Kind::Covered(_) => Self::Covered,
            Kind::Latest(precondition) => Self::Latest(precondition.into()),
            Kind::StillCovered(last_return) => Self::StillCovered { last_return },
            Kind::UnchangedSince(date) => Self::UnchangedSince(date),
        })
    }
}

impl From<Condition> for v1::Condition {
    fn from(condition: Condition) -> Self {
        let kind = match condition {
            Condition::Absent => Kind::Absent(Flag {}),
            Condition::Present => Kind::Present(Flag {}),
            Condition::Version(version) => Kind::Version(version.0),
            Condition::Etag(etag) => Kind::Etag(etag),
            Condition::NotEtag(etag) => Kind::NotEtag(etag),
            Condition::Modified(second) => Kind::Modified(second),
            Condition::Size(bytes) => Kind::Size(bytes),
            Condition::EndsAt(second) => Kind::EndsAt(second),
            Condition::Covered => Kind::Covered(Flag {}),
            Condition::Latest(precondition) => Kind::Latest(precondition.into()),
            Condition::StillCovered { last_return } => Kind::StillCovered(last_return),
            Condition::UnchangedSince(date) => Kind::UnchangedSince(date),
        };
        Self { kind: Some(kind) }
    }
}

impl From<v1::Precondition> for Precondition {
    fn from(m: v1::Precondition) -> Self {
        use v1::precondition::Condition;
        let v1::Precondition { condition } = m;
        match condition {
            None | Some(Condition::Absent(false)) => Self::None,
            Some(Condition::Absent(true)) => Self::Absent,
            Some(Condition::Version(version)) => Self::Version(Version(version)),
            Some(Condition::Etag(etag)) => Self::Etag(etag),
        }
    }
}

impl From<Precondition> for v1::Precondition {
    fn from(p: Precondition) -> Self {
        use v1::precondition::Condition;
        Self {
            condition: match p {
                Precondition::None => None,
                Precondition::Absent => Some(Condition::Absent(true)),
                Precondition::Version(version) => Some(Condition::Version(version.0)),
                Precondition::Etag(etag) => Some(Condition::Etag(etag)),
            },
        }
    }
}

impl TryFrom<v1::Revision> for Revision {
    type Error = Error;
    fn try_from(m: v1::Revision) -> Result<Self, Error> {
        let v1::Revision { version, id, marker } = m;
        let version = Version(version);
        Ok(Self { version, id: id_from(id, version)?, marker })
    }
}

impl From<Revision> for v1::Revision {
    fn from(r: Revision) -> Self {
        Self { version: r.version.0, id: id_to(r.id), marker: r.marker }
    }
}

impl_wire!(Revision: TryFrom<v1::Revision>);

convert!(Removal <=> v1::Removal { found, removed, marker, current });

convert!(MovedFrom <=> v1::MovedFrom { object, version, modified });
