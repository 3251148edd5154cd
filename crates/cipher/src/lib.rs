//! Encryption of object data: sealed keys, sizes, and the two ciphers. No I/O and no randomness.
//!
//! A [`WrappingKey`] seals the [`DataKey`] of an object. An object, or each of its parts, is one *stream* with a
//! [`StreamKey`] of its own. An [`Encryptor`] writes a stream, and a [`Decryptor`] reads ranges of streams.
//!
#![doc = include_str!("../FORMAT.md")]

mod key;
mod layout;
mod stream;

pub use key::{DataKey, KeyId, StreamId, StreamKey, WrappingKey, is_authenticated, parse_header};
pub use layout::{Format, HEADER_BYTES, SEGMENT_BYTES, clear_size, stored_size};
pub use stream::{Decryptor, Encryptor, InvalidCiphertext, StreamRange};

#[cfg(test)]
mod tests;
