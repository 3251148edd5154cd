//! What the encodings of records and log entries share. All of them use postcard.

use postcard::{DecodeError, DeserializerError, SerializerError, UnexpectedEnd};
use serde::Serialize;
use std::convert::Infallible;

pub(crate) type EncodeError = SerializerError<Infallible, Infallible>;

/// The bytes of a value.
pub(crate) type Encoded = Result<Vec<u8>, EncodeError>;

/// The bytes that follow a decoded value.
pub(crate) type Rest<'a> = Result<&'a [u8], DeserializerError<UnexpectedEnd, Infallible>>;

/// Encodes a value behind the number of its format.
pub(crate) fn in_format(format: u8, value: &(impl Serialize + ?Sized)) -> Encoded {
    postcard::serialize_with_flavor(value, vec![format])
}

/// Skips a number of bytes that are not in postcard's encoding.
pub(crate) fn skip(bytes: &[u8], count: usize) -> Rest<'_> {
    bytes.get(count..).ok_or(DeserializerError::Decode(DecodeError::Pop(UnexpectedEnd)))
}
