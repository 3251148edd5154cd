//! Counts the bytes of a body against its announced length and its bounds.

use crate::{Code, Error, Result, signature::Framing};
use http::{HeaderMap, header::TRANSFER_ENCODING};
use std::ops::RangeInclusive;

/// The length of a decoded body.
pub struct Length {
    pub announced: Option<u64>,
    allowed: RangeInclusive<u64>,
    too_large: Code,
    counted: u64,
}

impl Length {
    /// Reads the announced length, and refuses one above `allowed` with the code `too_large`.
    pub fn new(
        framing: &Framing,
        headers: &HeaderMap,
        allowed: RangeInclusive<u64>,
        too_large: Code,
    ) -> Result<Self> {
        // It counts in any framing: chunks that were not announced must not pass for the content.
        let mut announced = number(headers, "x-amz-decoded-content-length")?;
        if !matches!(framing, Framing::Chunks { .. }) && !headers.contains_key(TRANSFER_ENCODING) {
            announced = announced.or(number(headers, "content-length")?);
        }
        let length = Self { announced, allowed, too_large, counted: 0 };
        length.check_most(announced.unwrap_or(0))?;
        Ok(length)
    }

    fn check_most(&self, bytes: u64) -> Result<()> {
        let most = *self.allowed.end();
        if bytes <= most {
            return Ok(());
        }
        let error = self.too_large.because(format!("The body can have {most} bytes at most."));
        Err(error.detail("ProposedSize", bytes).detail("MaxSizeAllowed", most))
    }

    pub fn add(&mut self, bytes: usize) -> Result<()> {
        self.counted += bytes as u64;
        match self.announced {
            Some(announced) if self.counted > announced => Err(differs("more", announced)),
            _ => self.check_most(self.counted),
        }
    }

    pub fn end(&self) -> Result<()> {
        let least = *self.allowed.start();
        match self.announced {
            Some(announced) if self.counted < announced => Err(differs("fewer", announced)),
            _ if self.counted < least => Err(Code::EntityTooSmall
                .because(format!("The body must have {least} bytes at least."))
                .detail("ProposedSize", self.counted)
                .detail("MinSizeAllowed", least)),
            _ => Ok(()),
        }
    }
}

fn differs(how: &str, announced: u64) -> Error {
    Code::IncompleteBody
        .because(format!("The body has {how} than the announced {announced} bytes."))
}

fn number(headers: &HeaderMap, name: &str) -> Result<Option<u64>> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let number = value.to_str().ok().and_then(|text| text.parse().ok());
    let refusal = || Code::InvalidArgument.because(format!("{name} must be a number of bytes."));
    number.map(Some).ok_or_else(refusal)
}
