//! Conversions of single fields.

use super::{missing, narrow};
use model::{
    AccessKeyId, AccountName, BlobId, Class, ContainerId, ContainerName, Error, Hash, JobId,
    Method, NodeId, ObjectName, PartitionId, PolicyName, Sealed, SetId, UploadId, UserName,
    Version, VolumeId, Worker,
};
use std::collections::{BTreeMap, BTreeSet};

/// A type of the model that is sent as a `W`.
pub(super) trait Wire<W>: Sized {
    fn from_wire(wire: W) -> Result<Self, Error>;
    fn into_wire(self) -> W;
}

pub(super) fn decode<T: Wire<W>, W>(wire: W) -> Result<T, Error> {
    T::from_wire(wire)
}

pub(super) fn encode<T: Wire<W>, W>(value: T) -> W {
    value.into_wire()
}

macro_rules! sent_unchanged {
    ($($model:ty),*) => {$(
        impl Wire<$model> for $model {
            fn from_wire(wire: Self) -> Result<Self, Error> {
                Ok(wire)
            }
            fn into_wire(self) -> Self {
                self
            }
        }
    )*};
}
sent_unchanged!(bool, i32, i64, u32, u64, String, Vec<u8>);

macro_rules! sent_as_text {
    ($($model:ty),*) => {$(
        impl Wire<String> for $model {
            fn from_wire(text: String) -> Result<Self, Error> {
                text.parse()
            }
            fn into_wire(self) -> String {
                self.to_string()
            }
        }
    )*};
}
sent_as_text!(AccountName, ContainerName, ObjectName, PolicyName, UserName);
sent_as_text!(AccessKeyId, Class, Method, Worker);

macro_rules! sent_as_bytes {
    ($($model:ty),*) => {$(
        impl Wire<Vec<u8>> for $model {
            fn from_wire(bytes: Vec<u8>) -> Result<Self, Error> {
                bytes.as_slice().try_into()
            }
            fn into_wire(self) -> Vec<u8> {
                self.0.to_vec()
            }
        }
    )*};
}
sent_as_bytes!(BlobId, ContainerId, Hash, JobId, UploadId);

macro_rules! sent_as_number {
    ($($model:ident($number:ty)),*) => {$(
        impl Wire<$number> for $model {
            fn from_wire(number: $number) -> Result<Self, Error> {
                Ok(Self(number))
            }
            fn into_wire(self) -> $number {
                self.0
            }
        }
    )*};
}
sent_as_number!(
    Sealed(Vec<u8>),
    NodeId(u64),
    PartitionId(u32),
    SetId(u32),
    Version(u64),
    VolumeId(u32)
);

impl<T: Wire<W>, W> Wire<Option<W>> for Option<T> {
    fn from_wire(wire: Option<W>) -> Result<Self, Error> {
        wire.map(T::from_wire).transpose()
    }
    fn into_wire(self) -> Option<W> {
        self.map(T::into_wire)
    }
}

/// An empty text stands for none.
impl Wire<String> for Option<String> {
    fn from_wire(text: String) -> Result<Self, Error> {
        Ok((!text.is_empty()).then_some(text))
    }
    fn into_wire(self) -> String {
        self.unwrap_or_default()
    }
}

/// A later release may send more numbers.
impl<const N: usize> Wire<Vec<i32>> for [i32; N] {
    fn from_wire(list: Vec<i32>) -> Result<Self, Error> {
        list.first_chunk().copied().ok_or_else(|| missing("margins"))
    }
    fn into_wire(self) -> Vec<i32> {
        self.to_vec()
    }
}

impl<T: Wire<W>, W> Wire<Vec<W>> for Vec<T> {
    fn from_wire(list: Vec<W>) -> Result<Self, Error> {
        list.into_iter().map(T::from_wire).collect()
    }
    fn into_wire(self) -> Vec<W> {
        self.into_iter().map(T::into_wire).collect()
    }
}

impl<T: Wire<W> + Ord, W> Wire<Vec<W>> for BTreeSet<T> {
    fn from_wire(list: Vec<W>) -> Result<Self, Error> {
        list.into_iter().map(T::from_wire).collect()
    }
    fn into_wire(self) -> Vec<W> {
        self.into_iter().map(T::into_wire).collect()
    }
}

impl<Key, Value, WireKey, WireValue> Wire<BTreeMap<WireKey, WireValue>> for BTreeMap<Key, Value>
where
    Key: Wire<WireKey> + Ord,
    Value: Wire<WireValue>,
    WireKey: Ord,
{
    fn from_wire(map: BTreeMap<WireKey, WireValue>) -> Result<Self, Error> {
        map.into_iter().map(|(key, value)| Ok((decode(key)?, decode(value)?))).collect()
    }
    fn into_wire(self) -> BTreeMap<WireKey, WireValue> {
        self.into_iter().map(|(key, value)| (encode(key), encode(value))).collect()
    }
}

/// A way to send a `T` as a `W` that the two types alone do not determine.
pub(super) trait Conversion<T, W> {
    fn decode(self, wire: W) -> Result<T, Error>;
    fn encode(self, value: T) -> W;
}

/// A function that decodes, and one that encodes.
impl<T, W, Decode, Encode> Conversion<T, W> for (Decode, Encode)
where
    Decode: FnOnce(W) -> Result<T, Error>,
    Encode: FnOnce(T) -> W,
{
    fn decode(self, wire: W) -> Result<T, Error> {
        self.0(wire)
    }
    fn encode(self, value: T) -> W {
        self.1(value)
    }
}

/// A nested message that must be present, with its name for the error.
pub(super) struct Required(pub &'static str);

impl<T: Wire<W>, W> Conversion<T, Option<W>> for Required {
    fn decode(self, wire: Option<W>) -> Result<T, Error> {
        decode(wire.ok_or_else(|| missing(self.0))?)
    }
    fn encode(self, value: T) -> Option<W> {
        Some(encode(value))
    }
}

/// A nested message that counts as empty if it is absent.
pub(super) struct OrDefault;

impl<T: Wire<W>, W: Default> Conversion<T, Option<W>> for OrDefault {
    fn decode(self, wire: Option<W>) -> Result<T, Error> {
        decode(wire.unwrap_or_default())
    }
    fn encode(self, value: T) -> Option<W> {
        Some(encode(value))
    }
}

/// A list without the entries that only a later release understands.
pub(super) struct KnownOnly;

impl<T: Wire<W>, W> Conversion<Vec<T>, Vec<W>> for KnownOnly {
    fn decode(self, list: Vec<W>) -> Result<Vec<T>, Error> {
        Ok(list.into_iter().flat_map(T::from_wire).collect())
    }
    fn encode(self, list: Vec<T>) -> Vec<W> {
        encode(list)
    }
}

/// A number that has fewer than 32 bits in the model, with its name for the error.
pub(super) struct Narrow(pub &'static str);

impl<T: TryFrom<u32> + Into<u32>> Conversion<T, u32> for Narrow {
    fn decode(self, wire: u32) -> Result<T, Error> {
        narrow(wire, self.0)
    }
    fn encode(self, value: T) -> u32 {
        value.into()
    }
}

/// A collection of the same type on both sides, which `Wire` would rebuild.
pub(super) struct Unchanged;

impl<T> Conversion<T, T> for Unchanged {
    fn decode(self, wire: T) -> Result<T, Error> {
        Ok(wire)
    }
    fn encode(self, value: T) -> T {
        value
    }
}

/// Converts an optional nested message that needs no validation, in either direction.
pub(super) fn optional<A, B: From<A>>(value: Option<A>) -> Option<B> {
    value.map(B::from)
}
