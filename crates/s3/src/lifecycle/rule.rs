//! One rule, and its XML.

use super::{day::Day, filter::Filter, is_default};
use crate::{
    Code, Error, Result, time,
    xml::{Element, Writer, malformed},
};
use serde::{Deserialize, Serialize};

const ABORT: &str = "AbortIncompleteMultipartUpload";
const MARKERS: &str = "ExpiredObjectDeleteMarker";
const NONCURRENT: &str = "NoncurrentVersionExpiration";
const NEWER: &str = "NewerNoncurrentVersions";

/// AWS's limits.
const MOST_DAYS: u32 = i32::MAX as u32;
const MOST_NEWER: u32 = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Rule {
    pub id: String,
    #[serde(skip_serializing_if = "is_default")]
    pub disabled: bool,
    pub filter: Filter,
    #[serde(skip_serializing_if = "is_default")]
    pub expiration: Option<Expiration>,
    #[serde(skip_serializing_if = "is_default")]
    pub noncurrent: Option<Noncurrent>,
    #[serde(skip_serializing_if = "is_default")]
    pub abort_days: Option<u32>,
}

/// When a current version expires, or a delete marker that covers no version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Expiration {
    Days(u32),
    /// In microseconds since 1970.
    Date(u64),
    /// Whether such delete markers expire at once. Versions do not expire.
    Markers(bool),
}

/// When a revision expires that is no longer current. All conditions that are given must hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Noncurrent {
    pub days: Option<u32>,
    /// So many newer noncurrent versions must exist.
    pub newer: Option<u32>,
}

impl Rule {
    pub fn read(element: &Element) -> Result<Self> {
        refuse_transitions(element)?;
        element.only(&["ID", "Status", "Prefix", "Filter", "Expiration", NONCURRENT, ABORT])?;
        let rule = Self {
            id: element.text_of("ID")?.unwrap_or_default().to_owned(),
            disabled: match element.required_text("Status")?.trim() {
                "Enabled" => false,
                "Disabled" => true,
                _ => return Err(malformed("<Status> must be Enabled or Disabled")),
            },
            filter: Filter::read(element)?,
            expiration: element.child("Expiration")?.map(Expiration::read).transpose()?,
            noncurrent: element.child(NONCURRENT)?.map(Noncurrent::read).transpose()?,
            abort_days: element.child(ABORT)?.map(abort_days).transpose()?,
        };
        rule.check().map(|()| rule)
    }

    fn check(&self) -> Result<()> {
        let aborts = self.abort_days.is_some();
        if !aborts && !self.expires_revisions() {
            return Err(Code::InvalidRequest.because("A rule needs at least one action."));
        }
        let removes_markers = self.expiration == Some(Expiration::Markers(true));
        if (aborts || removes_markers) && self.filter.needs_content() {
            return Err(Code::InvalidRequest
                .because(format!("A rule with {ABORT} or {MARKERS} can only filter by prefix.")));
        }
        Ok(())
    }

    pub fn expires_revisions(&self) -> bool {
        self.expiration.is_some() || self.noncurrent.is_some()
    }

    pub fn write(&self, xml: &mut Writer) {
        self.filter.write(xml.text("ID", &self.id));
        xml.text("Status", if self.disabled { "Disabled" } else { "Enabled" });
        if let Some(expiration) = self.expiration {
            xml.element("Expiration", |xml| expiration.write(xml));
        }
        if let Some(Noncurrent { days, newer }) = self.noncurrent {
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
    fn read(element: &Element) -> Result<Self> {
        element.only(&["Days", "Date", MARKERS])?;
        match (count(element, "Days", MOST_DAYS)?, date(element)?, element.value_of(MARKERS)?) {
            (Some(days), None, None | Some(false)) => Ok(Self::Days(days)),
            (None, Some(date), None | Some(false)) => Ok(Self::Date(date)),
            (None, None, Some(markers)) => Ok(Self::Markers(markers)),
            _ => Err(malformed(format_args!("<Expiration> takes one of Days, Date and {MARKERS}"))),
        }
    }

    fn write(self, xml: &mut Writer) {
        match self {
            Self::Days(days) => xml.text("Days", days),
            Self::Date(date) => xml.text("Date", time::iso(time::seconds(date))),
            Self::Markers(markers) => xml.text(MARKERS, markers),
        };
    }
}

impl Noncurrent {
    fn read(element: &Element) -> Result<Self> {
        element.only(&["NoncurrentDays", NEWER])?;
        match (count(element, "NoncurrentDays", MOST_DAYS)?, count(element, NEWER, MOST_NEWER)?) {
            (None, None) => Err(malformed(format_args!("<{NONCURRENT}> lacks <NoncurrentDays>"))),
            (days, newer) => Ok(Self { days, newer }),
        }
    }
}

fn refuse_transitions(rule: &Element) -> Result<()> {
    let mut transitions = rule.all("Transition").chain(rule.all("NoncurrentVersionTransition"));
    let Some(transition) = transitions.next() else { return Ok(()) };
    date(transition)?;
    Err(Error::not_implemented(
        "lifecycle transitions: copy an object with x-amz-storage-class to change its class",
    ))
}

fn abort_days(element: &Element) -> Result<u32> {
    let days = count(element.only(&["DaysAfterInitiation"])?, "DaysAfterInitiation", MOST_DAYS)?;
    days.ok_or_else(|| malformed(format_args!("<{ABORT}> lacks <DaysAfterInitiation>")))
}

fn count(parent: &Element, name: &str, most: u32) -> Result<Option<u32>> {
    match parent.value_of::<i64>(name)?.map(u32::try_from) {
        None => Ok(None),
        Some(Ok(count @ 1..)) if count <= most => Ok(Some(count)),
        Some(_) => Err(Code::InvalidArgument.because(format!("{name} must be from 1 to {most}."))),
    }
}

fn date(parent: &Element) -> Result<Option<u64>> {
    let Some(text) = parent.text_of("Date")? else { return Ok(None) };
    match time::parse_iso(text).map(|seconds| seconds * 1_000_000) {
        // A program's unset date is the year 1 or 1970, and would expire every object.
        Some(date @ 1..) if Day::REAL.is_midnight(date) => Ok(Some(date)),
        _ => Err(Code::InvalidArgument
            .because("Date must be a midnight in UTC, such as 2030-01-01T00:00:00Z.")),
    }
}
