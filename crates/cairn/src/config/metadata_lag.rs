//! The setting `metadata_lag`.

use super::{TimeSpan, units::number_or_text};
use crate::failure::usage;
use meta::copies::Lag;
use serde::{Deserialize, Deserializer};
use std::{str::FromStr, time::Duration};

/// A longer lag would hardly save more work.
const MAX: Duration = Duration::from_secs(60);

/// A duration, or `off`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MetadataLag(pub Lag);

impl FromStr for MetadataLag {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.trim().eq_ignore_ascii_case("off") {
            return Ok(Self(Lag::Off));
        }
        match text.parse() {
            Ok(TimeSpan(lag)) if lag <= MAX => Ok(Self(Lag::AtMost(lag))),
            _ => Err(usage!("{text:?} is neither `off` nor a time from 0s to 1m")),
        }
    }
}

impl<'de> Deserialize<'de> for MetadataLag {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        number_or_text(deserializer, "a duration such as \"1s\", or \"off\"")
    }
}
