//! One rule, and its XML.

use super::{day::LifecycleDay, filter::LifecycleFilter, is_default};
use crate::{
    Code, Error, Result, time,
    xml::{XmlElement, XmlWriter, malformed},
};
use serde::{Deserialize, Serialize};

const ABORT: &str = "AbortIncompleteMultipartUpload";
const MARKERS: &str = "ExpiredObjectDeleteMarker";
const NONCURRENT: &str = "NoncurrentVersionExpiration";
const NEWER: &str = "NewerNoncurrentVersions";

/// AWS's limits.
const MAX_DAYS: u32 = i32::MAX as u32;
const MAX_NEWER: u32 = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct LifecycleRule {
    pub id: String,
    #[serde(skip_serializing_if = "is_default")]
    pub disabled: bool,
    pub filter: LifecycleFilter,
    #[serde(skip_serializing_if = "is_default")]
    pub expiration: Option<Expiration>,
    #[serde(skip_serializing_if = "is_default")]
    pub noncurrent: Option<NoncurrentExpiration>,
    #[serde(skip_serializing_if = "is_default")]
    pub abort_days: Option<u32>,
}

/// When a current version expires, or a delete marker that has no version below it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Expiration {
    Days(u32),
    /// In microseconds since 1970.
    Date(u64),
    /// `ExpiredObjectDeleteMarker`: whether a delete marker with no version below it expires immediately. Versions do
    /// not expire.
    Markers(bool),
}

/// When a noncurrent version or delete marker expires. All given conditions must hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NoncurrentExpiration {
    pub days: Option<u32>,
    /// The number of newer noncurrent versions that must exist.
    pub newer: Option<u32>,
}

impl LifecycleRule {
    pub fn read(element: &XmlElement) -> Result<Self> {
        reject_transitions(element)?;
        element.only(&["ID", "Status", "Prefix", "Filter", "Expiration", NONCURRENT, ABORT])?;
        let rule = Self {
            id: element.text_of("ID")?.unwrap_or_default().to_owned(),
            disabled: match element.required_text("Status")?.trim() {
                "Enabled" => false,
                "Disabled" => true,
                _ => return Err(malformed("<Status> must be Enabled or Disabled")),
            },
            filter: LifecycleFilter::read(element)?,
            expiration: element.child("Expiration")?.map(Expiration::read).transpose()?,
            noncurrent: element.child(NONCURRENT)?.map(NoncurrentExpiration::read).transpose()?,
            abort_days: element.child(ABORT)?.map(abort_days).transpose()?,
        };
        rule.check().map(|()| rule)
    }

    fn check(&self) -> Result<()> {
        let aborts = self.abort_days.is_some();
        if !aborts && !self.expires_versions() {
            return Err(Code::InvalidRequest.because("A rule needs at least one action."));
        }
        let removes_markers = self.expiration == Some(Expiration::Markers(true));
        if (aborts || removes_markers) && self.filter.needs_size_or_tags() {
            return Err(Code::InvalidRequest
                .because(format!("A rule with {ABORT} or {MARKERS} can only filter by prefix.")));
        }
        Ok(())
    }

    pub fn expires_versions(&self) -> bool {
        self.expiration.is_some() || self.noncurrent.is_some()
    }

    pub fn write(&self, xml: &mut XmlWriter) {
        self.filter.write(xml.text("ID", &self.id));
        xml.text("Status", if self.disabled { "Disabled" } else { "Enabled" });
        if let Some(expiration) = self.expiration {
            xml.element("Expiration", |xml| expiration.write(xml));
        }
        if let Some(NoncurrentExpiration { days, newer }) = self.noncurrent {
            xml.element(NONCURRENT, |xml| {
                xml.optional("NoncurrentDays", days).optional(NEWER, newer);
            });
        }
        if let Some(days) = self.abort_days {
            xml.element(ABORT, |xml| {
                xml.text("DaysAfterInitiation", days);
            });
        }
    }
}

impl Expiration {
    fn read(element: &XmlElement) -> Result<Self> {
        element.only(&["Days", "Date", MARKERS])?;
        match (count(element, "Days", MAX_DAYS)?, date(element)?, element.value_of(MARKERS)?) {
            (Some(days), None, None | Some(false)) => Ok(Self::Days(days)),
            (None, Some(date), None | Some(false)) => Ok(Self::Date(date)),
            (None, None, Some(markers)) => Ok(Self::Markers(markers)),
            _ => Err(malformed(format_args!(
                "<Expiration> must have one of Days, Date and {MARKERS}"
            ))),
        }
    }

    fn write(self, xml: &mut XmlWriter) {
        match self {
            Self::Days(days) => xml.text("Days", days),
            Self::Date(date) => xml.text("Date", time::iso(time::seconds(date))),
            Self::Markers(markers) => xml.text(MARKERS, markers),
        };
    }
}

impl NoncurrentExpiration {
    fn read(element: &XmlElement) -> Result<Self> {
        element.only(&["NoncurrentDays", NEWER])?;
        match (count(element, "NoncurrentDays", MAX_DAYS)?, count(element, NEWER, MAX_NEWER)?) {
            (None, None) => Err(malformed(format_args!("<{NONCURRENT}> lacks <NoncurrentDays>"))),
            (days, newer) => Ok(Self { days, newer }),
        }
    }
}

fn reject_transitions(rule: &XmlElement) -> Result<()> {
    let mut transitions = rule.all("Transition").chain(rule.all("NoncurrentVersionTransition"));
    let Some(transition) = transitions.next() else { return Ok(()) };
    date(transition)?;
    Err(Error::not_implemented(
        "lifecycle transitions: copy an object with x-amz-storage-class to change its class",
    ))
}

fn abort_days(element: &XmlElement) -> Result<u32> {
    let days = count(element.only(&["DaysAfterInitiation"])?, "DaysAfterInitiation", MAX_DAYS)?;
    days.ok_or_else(|| malformed(format_args!("<{ABORT}> lacks <DaysAfterInitiation>")))
}

fn count(parent: &XmlElement, name: &str, max: u32) -> Result<Option<u32>> {
    match parent.value_of::<i64>(name)?.map(u32::try_from) {
        None => Ok(None),
        Some(Ok(count @ 1..)) if count <= max => Ok(Some(count)),
        Some(_) => Err(Code::InvalidArgument.because(format!("{name} must be from 1 to {max}."))),
    }
}

fn date(parent: &XmlElement) -> Result<Option<u64>> {
    let Some(text) = parent.text_of("Date")? else { return Ok(None) };
    match time::parse_iso(text).map(|seconds| seconds * 1_000_000) {
        // Reject 0: programs send the year 1 or 1970 for an unset date, which would expire every object.
        Some(date @ 1..) if LifecycleDay::REAL.is_midnight(date) => Ok(Some(date)),
        _ => Err(Code::InvalidArgument
            .because("Date must be midnight in UTC, such as 2030-01-01T00:00:00Z.")),
    }
}
