//! Sizes and durations in flags, variables and files. [`model::units`] has their grammar.

use crate::failure::usage;
use model::units;
use serde::{Deserialize, Deserializer, de};
use std::{fmt, str::FromStr, time::Duration};

/// A number of bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ByteSize(pub u64);

impl FromStr for ByteSize {
    type Err = anyhow::Error;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        units::size(text, 1).map(Self).map_err(|error| usage!("{error}"))
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
        write_exact(f, self.0.into(), &units, "")
    }
}

/// Bytes or chunks per second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateSetting(pub u64);

impl FromStr for RateSetting {
    type Err = anyhow::Error;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        units::rate(text, 1).map(Self).map_err(|error| usage!("{error}"))
    }
}

/// A duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeSpan(pub Duration);

impl FromStr for TimeSpan {
    type Err = anyhow::Error;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        units::duration(text).map(Self).map_err(|error| usage!("{error}"))
    }
}

impl fmt::Display for TimeSpan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1000, "s")];
        write_exact(f, self.0.as_millis(), &units, "ms")
    }
}

/// Writes `value` in the first of `units` that divides it, or else in the `base` unit.
fn write_exact(
    f: &mut fmt::Formatter<'_>,
    value: u128,
    units: &[(u128, &str)],
    base: &str,
) -> fmt::Result {
    match units.iter().find(|(size, _)| value > 0 && value.is_multiple_of(*size)) {
        Some((size, unit)) => write!(f, "{}{unit}", value / size),
        None => write!(f, "{value}{base}"),
    }
}

/// Reads either form of a value in a file: a bare number, or text with a unit.
pub(super) fn number_or_text<'de, D: Deserializer<'de>, T: FromStr<Err = anyhow::Error>>(
    d: D,
    expected: &'static str,
) -> Result<T, D::Error> {
    struct Visitor<T>(&'static str, std::marker::PhantomData<T>);
    impl<T: FromStr<Err = anyhow::Error>> de::Visitor<'_> for Visitor<T> {
        type Value = T;
        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str(self.0)
        }
        fn visit_u64<E: de::Error>(self, number: u64) -> Result<T, E> {
            self.visit_str(&number.to_string())
        }
        fn visit_i64<E: de::Error>(self, number: i64) -> Result<T, E> {
            self.visit_str(&number.to_string())
        }
        fn visit_f64<E: de::Error>(self, number: f64) -> Result<T, E> {
            self.visit_str(&number.to_string())
        }
        fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
            text.parse().map_err(E::custom)
        }
    }
    d.deserialize_any(Visitor(expected, std::marker::PhantomData))
}

impl<'de> Deserialize<'de> for ByteSize {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        number_or_text(d, "a size such as \"64KiB\"")
    }
}

impl<'de> Deserialize<'de> for TimeSpan {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        number_or_text(d, "a duration such as \"15m\"")
    }
}
