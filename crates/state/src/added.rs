//! Encodes a field that replaced an `Option<Reserved>`, for `#[serde(with = ...)]`. The default is still one
//! zero byte, and every other value is followed by a new reserved option.

use crate::{Reserved, codec};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A value in this encoding, for records that are written as tuples.
#[derive(Default, Serialize, Deserialize)]
#[serde(bound(serialize = "T: Serialize", deserialize = "T: Deserialize<'de>"))]
pub(crate) struct AddedField<T: Default + PartialEq>(#[serde(with = "crate::added")] pub(crate) T);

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
    let field = Option::<(T, Option<Reserved>)>::deserialize(deserializer)?;
    Ok(field.map(|(value, _)| value).unwrap_or_default())
}

/// The same encoding, for a struct whose own last field is in this encoding, and so provides the reserved option.
pub(crate) mod extensible {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<T, S>(value: &T, serializer: S) -> Result<S::Ok, S::Error>
    where
        T: Serialize + Default + PartialEq,
        S: Serializer,
    {
        (*value != T::default()).then_some(value).serialize(serializer)
    }

    pub(crate) fn deserialize<'de, T, D>(deserializer: D) -> Result<T, D::Error>
    where
        T: Deserialize<'de> + Default,
        D: Deserializer<'de>,
    {
        Ok(Option::<T>::deserialize(deserializer)?.unwrap_or_default())
    }
}

/// Encodes a record that had no reserved option. It stays in format 1 while the new field is the default.
pub(crate) fn encode<T: Serialize + Default + PartialEq>(
    record: &impl Serialize,
    field: T,
) -> codec::Encoded {
    match field == T::default() {
        false => codec::in_format(2, &(record, AddedField(field))),
        true => codec::in_format(1, record),
    }
}

/// Reads the field that [`encode`] wrote, and returns the remaining bytes.
pub(crate) fn read_rest<'a, T: Deserialize<'a> + Default + PartialEq>(
    field: &mut T,
    format: u8,
    bytes: &'a [u8],
) -> codec::Rest<'a> {
    if format == 1 {
        return Ok(bytes);
    }
    let (AddedField(value), rest) = postcard::take_from_bytes(bytes)?;
    *field = value;
    Ok(rest)
}
