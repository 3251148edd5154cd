//! Retention and legal hold of a version, in headers and XML.

use super::header::{invalid, parse_header};
use crate::{
    Code, Result,
    settings::lock::{mode, mode_name},
    time,
    xml::{XmlElement, XmlWriter, malformed},
};
use http::HeaderMap;
use model::{Container, Lock, LockMode, Retention};

pub use crate::lock_headers::{HOLD, MODE, UNTIL};

/// Rejects a bucket without object lock.
pub fn check_bucket(bucket: &Container) -> Result<()> {
    let no_lock_error =
        || Code::InvalidRequest.because("Bucket is missing Object Lock Configuration");
    bucket.lock.map(drop).ok_or_else(no_lock_error)
}

/// The status of a legal hold.
pub fn hold_name(hold: bool) -> &'static str {
    if hold { "ON" } else { "OFF" }
}

fn hold(status: &str) -> Option<bool> {
    [true, false].into_iter().find(|hold| hold_name(*hold) == status)
}

fn retention(mode: LockMode, until: u64, now: u64) -> Result<Retention> {
    if until <= now {
        return Err(invalid("RetainUntilDate", "in the future"));
    }
    Ok(Retention { mode, until })
}

/// The lock that the headers of a request give a new version.
pub fn from_headers(headers: &HeaderMap, bucket: &Container, now: u64) -> Result<Lock> {
    let mode = parse_header(headers, MODE, "GOVERNANCE or COMPLIANCE", mode)?;
    let retention =
        match (mode, parse_header(headers, UNTIL, "an ISO 8601 time", time::parse_iso_up)?) {
            (Some(mode), Some(until)) => Some(retention(mode, until, now)?),
            (None, None) => None,
            _ => {
                return Err(Code::InvalidArgument.because(format!("Send both {MODE} and {UNTIL}.")));
            }
        };
    let lock =
        Lock { retention, hold: parse_header(headers, HOLD, "ON or OFF", hold)? == Some(true) };
    if !lock.is_empty() {
        check_bucket(bucket)?;
    }
    Ok(lock)
}

/// The response headers for a retention.
pub fn retention_headers(retention: Retention) -> [(&'static str, String); 2] {
    [(MODE, mode_name(retention.mode).to_owned()), (UNTIL, time::iso(retention.until))]
}

/// Reads the body of PutObjectRetention. An empty `Retention` removes the retention.
pub fn retention_from_xml(root: &XmlElement, now: u64) -> Result<Option<Retention>> {
    if root.named("Retention")?.only(&["Mode", "RetainUntilDate"])?.children.is_empty() {
        return Ok(None);
    }
    let mode = mode(root.required_text("Mode")?.trim());
    let mode = mode.ok_or_else(|| malformed("Mode must be GOVERNANCE or COMPLIANCE"))?;
    let until = time::parse_iso_up(root.required_text("RetainUntilDate")?.trim());
    let until = until.ok_or_else(|| malformed("RetainUntilDate must be an ISO 8601 time"))?;
    retention(mode, until, now).map(Some)
}

/// The response to GetObjectRetention.
pub fn retention_to_xml(retention: Retention) -> String {
    let mut xml = XmlWriter::new("Retention");
    xml.text("Mode", mode_name(retention.mode)).text("RetainUntilDate", time::iso(retention.until));
    xml.finish()
}

/// Reads the body of PutObjectLegalHold.
pub fn hold_from_xml(root: &XmlElement) -> Result<bool> {
    let status = root.named("LegalHold")?.only(&["Status"])?.required_text("Status")?;
    hold(status.trim()).ok_or_else(|| malformed("Status must be ON or OFF"))
}

/// The response to GetObjectLegalHold.
pub fn hold_to_xml(hold: bool) -> String {
    let mut xml = XmlWriter::new("LegalHold");
    xml.text("Status", hold_name(hold));
    xml.finish()
}
