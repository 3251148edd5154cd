//! One rule, and its XML.

use super::{
    filter::LifecycleFilter,
    is_default,
    schedule::{MAX_DAYS, NEWER, count, date, newer_versions},
    transition::{NONCURRENT_TRANSITION, TRANSITION, Transition},
};
use crate::{
    Code, Result, time,
    xml::{XmlElement, XmlWriter, malformed},
};
use serde::{Deserialize, Serialize};

const ABORT: &str = "AbortIncompleteMultipartUpload";
const MARKERS: &str = "ExpiredObjectDeleteMarker";
const NONCURRENT: &str = "NoncurrentVersionExpiration";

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
    #[serde(skip_serializing_if = "is_default")]
    pub transitions: Vec<Transition>,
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
        element.only(&[
            "ID",
            "Status",
            "Prefix",
            "Filter",
            "Expiration",
            NONCURRENT,
            ABORT,
            TRANSITION,
            NONCURRENT_TRANSITION,
        ])?;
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
            transitions: Transition::read_all(element)?,
        };
        rule.check().map(|()| rule)
    }

    fn check(&self) -> Result<()> {
        let aborts = self.abort_days.is_some();
        if !aborts && !self.acts_on_versions() {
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

    pub fn acts_on_versions(&self) -> bool {
        self.expires_versions() || !self.transitions.is_empty()
    }

    pub fn write(&self, xml: &mut XmlWriter) {
        self.filter.write(xml.text("ID", &self.id));
        xml.text("Status", if self.disabled { "Disabled" } else { "Enabled" });
        self.transitions.iter().for_each(|transition| transition.write(xml));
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
        match (count(element, "Days", 1..=MAX_DAYS)?, date(element)?, element.value_of(MARKERS)?) {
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
        match (count(element, "NoncurrentDays", 1..=MAX_DAYS)?, newer_versions(element)?) {
            (None, None) => Err(malformed(format_args!("<{NONCURRENT}> lacks <NoncurrentDays>"))),
            (days, newer) => Ok(Self { days, newer }),
        }
    }
}

fn abort_days(element: &XmlElement) -> Result<u32> {
    let days = count(element.only(&["DaysAfterInitiation"])?, "DaysAfterInitiation", 1..=MAX_DAYS)?;
    days.ok_or_else(|| malformed(format_args!("<{ABORT}> lacks <DaysAfterInitiation>")))
}
