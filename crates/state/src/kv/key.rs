//! Keys: byte strings whose order is the order of their parts.

use super::RecordKind;
use crate::LogTime;
use std::borrow::Cow;

/// A key under construction. Numbers are big-endian, names escaped, so that keys sort as their
/// parts do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecordKey(Vec<u8>);

/// The terminator of a name. NUL within a name is written as `00 FF`, so a name sorts before any
/// longer name that starts with it, and no encoded name is a prefix of another.
const END: [u8; 2] = [0, 0];

impl RecordKey {
    pub(crate) fn new(kind: RecordKind) -> Self {
        let mut bytes = Vec::with_capacity(64);
        bytes.push(kind as u8);
        Self(bytes)
    }

    pub(crate) fn bytes(mut self, bytes: &[u8]) -> Self {
        self.0.extend_from_slice(bytes);
        self
    }

    pub(crate) fn u8(self, number: u8) -> Self {
        self.bytes(&[number])
    }

    pub(crate) fn u32(self, number: u32) -> Self {
        self.bytes(&number.to_be_bytes())
    }

    pub(crate) fn u64(self, number: u64) -> Self {
        self.bytes(&number.to_be_bytes())
    }

    pub(crate) fn log_time(self, time: LogTime) -> Self {
        self.u64(time.as_micros())
    }

    /// A whole name.
    pub(crate) fn name(self, name: &str) -> Self {
        self.name_prefix(name).bytes(&END)
    }

    /// The beginning of a name.
    pub(crate) fn name_prefix(mut self, name: &str) -> Self {
        for byte in name.bytes() {
            self.0.push(byte);
            if byte == 0 {
                self.0.push(0xFF);
            }
        }
        self
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    /// The first key after all keys with this prefix.
    pub(crate) fn successor(self) -> Vec<u8> {
        successor(self.0)
    }
}

/// The first key after all keys with a prefix.
pub(crate) fn successor(mut prefix: Vec<u8>) -> Vec<u8> {
    // The first byte, the record kind, is never 0xFF, so the loop cannot empty the key.
    while prefix.last() == Some(&0xFF) {
        prefix.pop();
    }
    if let Some(last) = prefix.last_mut() {
        *last += 1;
    }
    prefix
}

/// The bytes that [`RecordKey::name`] adds to a key.
pub(crate) fn name_length(name: &str) -> usize {
    name_prefix_length(name) + END.len()
}

/// The bytes that [`RecordKey::name_prefix`] adds to a key.
pub(crate) fn name_prefix_length(name: &str) -> usize {
    name.len() + name.bytes().filter(|byte| *byte == 0).count()
}

/// Parses a key, starting after its kind byte.
pub(crate) struct KeyParser<'a>(pub(crate) &'a [u8]);

impl<'a> KeyParser<'a> {
    pub(crate) fn of(key: &'a [u8]) -> Self {
        Self(key.get(1..).unwrap_or_default())
    }

    pub(crate) fn fixed<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (head, rest) = self.0.split_first_chunk::<N>()?;
        self.0 = rest;
        Some(*head)
    }

    pub(crate) fn u64(&mut self) -> Option<u64> {
        self.fixed().map(u64::from_be_bytes)
    }

    pub(crate) fn log_time(&mut self) -> Option<LogTime> {
        self.u64().map(LogTime::from_micros)
    }

    /// Like [`Self::name`], but copies only a name that contains NUL.
    pub(crate) fn borrowed_name(&mut self) -> Option<Cow<'a, str>> {
        let (name, rest) = self.0.split_at(self.0.iter().position(|byte| *byte == 0)?);
        let Some(rest) = rest.strip_prefix(&END) else { return self.name().map(Cow::Owned) };
        self.0 = rest;
        str::from_utf8(name).ok().map(Cow::Borrowed)
    }

    pub(crate) fn name(&mut self) -> Option<String> {
        let mut name = Vec::new();
        loop {
            let (byte, rest) = self.0.split_first()?;
            self.0 = rest;
            if *byte != 0 {
                name.push(*byte);
                continue;
            }
            let (second, rest) = self.0.split_first()?;
            self.0 = rest;
            match second {
                0xFF => name.push(0),
                0 => return String::from_utf8(name).ok(),
                _ => return None,
            }
        }
    }

    /// Returns `value` if the whole key was consumed.
    pub(crate) fn end<T>(self, value: T) -> Option<T> {
        self.0.is_empty().then_some(value)
    }
}
