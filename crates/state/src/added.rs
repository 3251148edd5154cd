//! The encoding of a field that has taken the place of an `Option<Reserved>`: its default is still one
//! zero byte, and every other value ends in a reserved option again. For `#[serde(with = ...)]`.

use crate::Reserved;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A value in this encoding, for records that are written as tuples.
#[derive(Default, Serialize, Deserialize)]
#[serde(bound(serialize = "T: Serialize", deserialize = "T: Deserialize<'de>"))]
pub(crate) struct Added<T: Default + PartialEq>(#[serde(with = "crate::added")] pub(crate) T);

pub(crate) fn serialize<T, S>(value: &T, serializer: S) -> Result<S::Ok, S::Error>
where
    T: Serialize + Default + PartialEq,
    S: Serializer,
{
    (*value != T::default()).then_some((value, None::<Reserved>)).serialize(serializer)
}

pub(crate) fn deserialize<'de, T, D>(deserializer: D) -> Result<T, D::Error>
where
    T: Deserialize<'de> + Default,
    D: Deserializer<'de>,
{
    let found = Option::<(T, Option<Reserved>)>::deserialize(deserializer)?;
    Ok(found.map(|(value, _)| value).unwrap_or_default())
}

/// The value of a record that had no reserved option: it stays in format 1 without the new field.
pub(crate) fn encode<T: Serialize + Default + PartialEq>(
    record: &impl Serialize,
    field: T,
) -> postcard::Result<Vec<u8>> {
    match field == T::default() {
        false => postcard::to_extend(&(record, Added(field)), vec![2]),
        true => postcard::to_extend(record, vec![1]),
    }
}

/// Reads the field that [`encode`] wrote, and gives the bytes behind it.
pub(crate) fn read_rest<'a, T: Deserialize<'a> + Default + PartialEq>(
    field: &mut T,
    format: u8,
    bytes: &'a [u8],
) -> postcard::Result<&'a [u8]> {
    if format == 1 {
        return Ok(bytes);
    }
    let (Added(value), rest) = postcard::take_from_bytes(bytes)?;
    *field = value;
    Ok(rest)
}
