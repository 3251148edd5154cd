//! The actions that move a version to another storage class.

use super::{
    is_default,
    schedule::{MAX_DAYS, NEWER, count, date, newer_versions},
};
use crate::{
    Code, Result, storage_class, time,
    xml::{XmlElement, XmlWriter, malformed},
};
use model::PolicyName;
use serde::{Deserialize, Serialize};

pub(super) const TRANSITION: &str = "Transition";
pub(super) const NONCURRENT_TRANSITION: &str = "NoncurrentVersionTransition";

/// The limit for one rule. AWS's classes allow twelve.
const MAX_TRANSITIONS: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Transition {
    pub when: TransitionTime,
    /// The number of newer noncurrent versions that must exist.
    #[serde(default, skip_serializing_if = "is_default")]
    pub newer: Option<u32>,
    pub class: PolicyName,
}

/// When a version moves. `Days` and `Date` apply to current versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum TransitionTime {
    Days(u32),
    /// In microseconds since 1970.
    Date(u64),
    NoncurrentDays(u32),
}

impl Transition {
    /// Reads the transitions of a `<Rule>`.
    pub fn read_all(rule: &XmlElement) -> Result<Vec<Self>> {
        let mut transitions = Vec::<Self>::new();
        for element in rule.all(TRANSITION).chain(rule.all(NONCURRENT_TRANSITION)) {
            let new = Self::read(element)?;
            let conflicts = |old: &Self| {
                old.element() == new.element() && (old.when == new.when || old.class == new.class)
            };
            if transitions.iter().any(conflicts) {
                return Err(Code::InvalidRequest.because(format!(
                    "Each {} of a rule needs its own day and its own storage class.",
                    new.element()
                )));
            }
            if transitions.len() == MAX_TRANSITIONS {
                let message = format!("A rule can have at most {MAX_TRANSITIONS} transitions.");
                return Err(Code::InvalidRequest.because(message));
            }
            transitions.push(new);
        }
        Ok(transitions)
    }

    fn read(element: &XmlElement) -> Result<Self> {
        let days = |name| count(element, name, 0..=MAX_DAYS);
        let when = if element.name == TRANSITION {
            element.only(&["Days", "Date", "StorageClass"])?;
            match (days("Days")?, date(element)?) {
                (Some(days), None) => TransitionTime::Days(days),
                (None, Some(date)) => TransitionTime::Date(date),
                _ => return Err(malformed("<Transition> must have one of Days and Date")),
            }
        } else {
            element.only(&["NoncurrentDays", NEWER, "StorageClass"])?.required("NoncurrentDays")?;
            TransitionTime::NoncurrentDays(days("NoncurrentDays")?.unwrap_or_default())
        };
        let class = element.required_text("StorageClass")?.trim().parse().map_err(|error| {
            Code::InvalidStorageClass.because(format!("The storage class is not valid: {error}."))
        })?;
        Ok(Self { when, newer: newer_versions(element)?, class })
    }

    fn element(&self) -> &'static str {
        match self.when {
            TransitionTime::Days(_) | TransitionTime::Date(_) => TRANSITION,
            TransitionTime::NoncurrentDays(_) => NONCURRENT_TRANSITION,
        }
    }

    pub fn write(&self, xml: &mut XmlWriter) {
        xml.element(self.element(), |xml| {
            match self.when {
                TransitionTime::Days(days) => xml.text("Days", days),
                TransitionTime::Date(date) => xml.text("Date", time::iso(time::seconds(date))),
                TransitionTime::NoncurrentDays(days) => xml.text("NoncurrentDays", days),
            };
            xml.optional(NEWER, self.newer).text("StorageClass", &self.class);
        });
    }
}

/// The class in which a version of class `current` ends up after the `due` transitions, each given with its time.
///
/// The transitions are replayed in order, so the result is the same whichever of them earlier passes have applied.
/// Between AWS's classes, a step to a warmer one is skipped.
pub(super) fn final_class<'a>(
    current: &str,
    mut due: Vec<(u64, &'a PolicyName)>,
) -> Option<&'a PolicyName> {
    use storage_class::coldness;
    due.sort_by_key(|(time, class)| (*time, coldness(class.as_str())));
    let mut reached = None::<&PolicyName>;
    for (_, class) in due {
        let from = coldness(reached.map_or(current, PolicyName::as_str));
        if from.zip(coldness(class.as_str())).is_none_or(|(from, to)| from <= to) {
            reached = Some(class);
        }
    }
    reached
}

/// Which transitions leave objects below 128 KiB in place, unless their rule filters by size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum MinimumSize {
    AllClasses,
    ExceptArchives,
}

impl MinimumSize {
    const BYTES: u64 = 128 * 1024;

    pub fn parse(text: &str) -> Result<Self> {
        let all = [Self::AllClasses, Self::ExceptArchives];
        all.into_iter().find(|value| value.name() == text).ok_or_else(|| {
            let names = all.map(Self::name).join(" or ");
            Code::InvalidArgument
                .because(format!("TransitionDefaultMinimumObjectSize must be {names}."))
        })
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::AllClasses => "all_storage_classes_128K",
            Self::ExceptArchives => "varies_by_storage_class",
        }
    }

    pub fn allows(self, size: Option<u64>, class: &PolicyName) -> bool {
        size >= Some(Self::BYTES)
            || (self == Self::ExceptArchives && storage_class::is_archive(class.as_str()))
    }
}
