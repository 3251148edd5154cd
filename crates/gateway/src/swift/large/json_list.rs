//! Reading a JSON list of flat objects item by item. Parsed as one tree, a list can take sixty times its length in
//! memory.

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use std::fmt;

/// The maximum number of keys kept per item: more than a valid item has.
const MAX_KEYS: usize = 8;

/// Why a text is not a JSON list.
#[derive(Debug)]
pub enum JsonListError {
    /// It is not JSON.
    NotJson,
    /// It is valid JSON, but not a list.
    NotList,
}

/// Calls `visit` with each item and whether it is the last, until `visit` returns false. Nested lists and objects are
/// passed empty.
pub fn read(text: &[u8], visit: impl FnMut(Value, bool) -> bool) -> Result<(), JsonListError> {
    serde_json::from_slice::<IgnoredAny>(text).map_err(|_| JsonListError::NotJson)?;
    let read = serde_json::Deserializer::from_slice(text).deserialize_seq(ItemVisitor(visit));
    read.map_err(
        |error| if error.is_data() { JsonListError::NotList } else { JsonListError::NotJson },
    )
}

struct ItemVisitor<F>(F);

impl<'de, F: FnMut(Value, bool) -> bool> Visitor<'de> for ItemVisitor<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<(), A::Error> {
        let mut next = items.next_element_seed(FlatValue { keys: MAX_KEYS })?;
        while let Some(item) = next {
            next = items.next_element_seed(FlatValue { keys: MAX_KEYS })?;
            if !self.0(item, next.is_none()) {
                return if next.is_some() { IgnoredAny.visit_seq(items).map(drop) } else { Ok(()) };
            }
        }
        Ok(())
    }
}

/// Deserializes a value, keeping at most `keys` keys of an object and no items of a list.
struct FlatValue {
    keys: usize,
}

impl<'de> DeserializeSeed<'de> for FlatValue {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for FlatValue {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Value, A::Error> {
        IgnoredAny.visit_seq(items).map(|_| Value::Array(Vec::new()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut object = Map::new();
        while object.len() < self.keys {
            let Some(key) = entries.next_key()? else { return Ok(object.into()) };
            object.insert(key, entries.next_value_seed(Self { keys: 0 })?);
        }
        IgnoredAny.visit_map(entries).map(|_| object.into())
    }
}
