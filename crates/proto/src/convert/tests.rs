//! The submodules have a round trip for each converted type. Their messages set every field to a value of its own,
//! except the fields that the model does not have.

mod auth;
mod cluster;
mod containers;
mod maintenance;
mod objects;
mod replication;
mod space;

use super::*;
use model::{
    Checksum, ChecksumAlgorithm, Condition, Description, Header, Method, Notes, Object,
    ObjectEntry, Precondition, Version, VersionId, Versioning,
};
use std::fmt::Debug;

/// Checks that `message` sets every field of a `T`, and that the `T` converts back to `message`.
#[track_caller]
fn round_trip<T, M>(message: M)
where
    T: TryFrom<M, Error: Debug> + Debug,
    M: From<T> + Clone + PartialEq + Debug,
{
    round_trip_except::<T, M>(message, &[]);
}

/// Like [`round_trip`], but the fields in `unset` may have their default values.
#[track_caller]
fn round_trip_except<T, M>(message: M, unset: &[&str])
where
    T: TryFrom<M, Error: Debug> + Debug,
    M: From<T> + Clone + PartialEq + Debug,
{
    let value = T::try_from(message.clone()).unwrap();
    // The compiler cannot demand a new field of a `#[non_exhaustive]` type, but the debug output shows the field.
    for line in format!("{value:#?}").lines() {
        if let Some((field, text)) = line.trim().split_once(": ") {
            let is_default = ["None,", "0,", "false,", "\"\",", "[],", "{},"].contains(&text);
            assert!(!is_default || unset.contains(&field), "{field} is not set in {value:?}");
        }
    }
    assert_eq!(M::from(value), message);
}

#[track_caller]
fn assert_invalid<T: Debug>(result: Result<T, Error>, text: &str) {
    assert_eq!(result.unwrap_err(), Error::invalid(text));
}

fn method(data: u8, parity: u8) -> String {
    Method::Erasure { data, parity }.to_string()
}

fn property(key: &str, value: &str) -> v1::Property {
    v1::Property { key: key.into(), value: value.into() }
}

/// An entry as release 0.1 sends it.
fn old_entry() -> v1::ObjectEntry {
    v1::ObjectEntry {
        name: "o".into(),
        version: 7,
        content: vec![1; 16],
        policy: "SINGLE".into(),
        mime_type: "text/plain;swift_bytes=9".into(),
        ..Default::default()
    }
}

#[test]
fn release_0_1_rejects_newer_versioning_modes() {
    use Versioning::*;
    for old in [Disabled, Suspended, Unlimited, Keep(2), Keep(u32::MAX)] {
        assert_eq!(Versioning::from_number(versioning_to(old)), Ok(old));
        assert_eq!(versioning_from(versioning_to(old)), Ok(old));
    }
    for new in [Paused, Newest(1), Newest(u32::MAX)] {
        assert!(Versioning::from_number(versioning_to(new)).is_err());
        assert_eq!(versioning_from(versioning_to(new)), Ok(new));
    }
    assert_eq!(versioning_from(i64::MIN), Ok(Unlimited));
    assert!(versioning_from(PAUSED_NUMBER + 1).is_err() && versioning_from(i64::MAX).is_err());
}

#[test]
fn a_response_of_release_0_1_yields_structured_metadata() {
    let properties = vec![property("k", "v"), property("swift:content-encoding", "gzip")];
    let message = v1::Object { entry: Some(old_entry()), properties, ..Default::default() };
    let object = Object::try_from(message).unwrap();
    assert_eq!(object.entry.id, Some(VersionId::Number(Version(7))));
    assert_eq!(object.description.media_type, "text/plain");
    assert_eq!(object.description.notes.bytes, Some(9));
    assert_eq!(object.description.headers[&Header::Encoding], "gzip");
    assert_eq!((object.description.properties.len(), object.properties.len()), (1, 2));
    assert_eq!(
        v1::ObjectEntry::from(object.entry).notes,
        None,
        "listing attributes are sent only once"
    );
}

#[test]
fn a_media_type_that_looks_like_notes_stays_a_media_type() {
    let entry =
        ObjectEntry { notes: Notes::default(), id: None, ..old_entry().try_into().unwrap() };
    assert_eq!(ObjectEntry::try_from(v1::ObjectEntry::from(entry.clone())), Ok(entry));
}

#[test]
fn conditions_and_checksums_round_trip() {
    use Condition::*;
    let conditions = vec![
        Absent,
        Present,
        Version(model::Version(1)),
        Etag("a".into()),
        NotEtag("b".into()),
        Modified(2),
        Size(3),
        EndsAt(4),
        Covered,
        StillCovered { last_return: 5 },
        UnchangedSince(6),
        Latest(Precondition::Absent),
    ];
    assert_eq!(conditions_from(conditions_to(conditions.clone())), Ok(conditions));
    for algorithm in ChecksumAlgorithm::ALL {
        let sum = Checksum { algorithm, composite: true, value: vec![1] };
        assert_eq!(Checksum::try_from(v1::Checksum::from(sum.clone())), Ok(sum));
    }
}

#[test]
fn unknown_and_excessive_values_are_rejected() {
    assert!(rules_from(3).is_err());
    assert!(conditions_from(vec![v1::Condition::default()]).is_err());
    assert!(conditions_from(conditions_to(vec![Condition::Absent; 17])).is_err());
    assert!(which_from(Some(v1::Which { version: Some(1), null: true })).is_err());
    assert!(lock_from(Some(v1::Lock { retention: Some(Default::default()), hold: true })).is_err());
    for message in [
        v1::Description { headers: vec![property("host", "h")], ..Default::default() },
        v1::Description { tags: vec![property("k", "v"); 2], ..Default::default() },
        v1::Description { checksum: Some(Default::default()), ..Default::default() },
        v1::Description { media_type: "x".repeat(513), ..Default::default() },
    ] {
        assert!(Description::try_from(message).is_err());
    }
}
