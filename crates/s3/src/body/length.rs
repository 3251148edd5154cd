//! Checks a body's length against its declared length and its limits.

use crate::{Code, Error, Result, signature::BodyFraming};
use http::{HeaderMap, header::TRANSFER_ENCODING};
use std::ops::RangeInclusive;

/// Counts the bytes of a decoded body, and checks them against the declared length and the limits.
pub struct LengthCheck {
    pub declared: Option<u64>,
    allowed: RangeInclusive<u64>,
    too_large: Code,
    counted: u64,
}

impl LengthCheck {
    /// Reads the declared length, and rejects one above `allowed` with the code `too_large`.
    pub fn new(
        framing: &BodyFraming,
        headers: &HeaderMap,
        allowed: RangeInclusive<u64>,
        too_large: Code,
    ) -> Result<Self> {
        // This header is checked in any framing. If a client sends `aws-chunked` without declaring it, the lengths
        // then differ, and the framing is not stored as data.
        let mut declared = number(headers, "x-amz-decoded-content-length")?;
        if !matches!(framing, BodyFraming::Chunks { .. })
            && !headers.contains_key(TRANSFER_ENCODING)
        {
            declared = declared.or(number(headers, "content-length")?);
        }
        let length = Self { declared, allowed, too_large, counted: 0 };
        length.check_max(declared.unwrap_or(0))?;
        Ok(length)
    }

    fn check_max(&self, bytes: u64) -> Result<()> {
        let max = *self.allowed.end();
        if bytes <= max {
            return Ok(());
        }
        let error = self.too_large.because(format!("The body can have at most {max} bytes."));
        Err(error.detail("ProposedSize", bytes).detail("MaxSizeAllowed", max))
    }

    pub fn add(&mut self, bytes: usize) -> Result<()> {
        self.counted += bytes as u64;
        match self.declared {
            Some(declared) if self.counted > declared => Err(length_mismatch("more", declared)),
            _ => self.check_max(self.counted),
        }
    }

    pub fn end(&self) -> Result<()> {
        let min = *self.allowed.start();
        match self.declared {
            Some(declared) if self.counted < declared => Err(length_mismatch("fewer", declared)),
            _ if self.counted < min => Err(Code::EntityTooSmall
                .because(format!("The body must have at least {min} bytes."))
                .detail("ProposedSize", self.counted)
                .detail("MinSizeAllowed", min)),
            _ => Ok(()),
        }
    }
}

fn length_mismatch(comparison: &str, declared: u64) -> Error {
    Code::IncompleteBody
        .because(format!("The body has {comparison} than the declared {declared} bytes."))
}

fn number(headers: &HeaderMap, name: &str) -> Result<Option<u64>> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let number = value.to_str().ok().and_then(|text| text.parse().ok());
    let invalid = || Code::InvalidArgument.because(format!("{name} must be a number of bytes."));
    number.map(Some).ok_or_else(invalid)
}
