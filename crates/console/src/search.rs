//! The conditions of a search. The metadata nodes apply them.

use crate::failure::{AtField, ConsoleError, Result};
use client::{ObjectFilter, TagCondition};
use gateway::http::query::Query;
use jiff::{civil::Date, tz::TimeZone};
use model::units;
use std::time::Duration;

/// How long one request searches, sorts or counts.
pub const SEARCH_DURATION: Duration = Duration::from_secs(5);

/// No object name is longer.
const MAX_FIELD_BYTES: usize = 1024;

/// Each field of the form, and the words that introduce its text in a description.
const FIELDS: [(&str, &str); 6] = [
    ("search", "name"),
    ("larger", "larger than"),
    ("smaller", "smaller than"),
    ("since", "modified since"),
    ("until", "modified before"),
    ("tag", "tag"),
];

/// A search in a folder and all its subfolders.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Search {
    /// The fields that are filled in.
    typed: Vec<(&'static str, String)>,
    pub filter: ObjectFilter,
}

impl Search {
    /// Parses the fields of the form.
    pub fn parse(fields: &Query) -> Result<Self> {
        let mut typed = Vec::new();
        let mut filter = ObjectFilter::default();
        for (field, _) in FIELDS {
            if let Some(text) = fields.non_empty(field) {
                filter = with_condition(filter, field, text).at(field)?;
                typed.push((field, text.to_owned()));
            }
        }
        Ok(Self { typed, filter })
    }

    /// Whether no field is filled in.
    pub fn is_empty(&self) -> bool {
        self.typed.is_empty()
    }

    /// Whether it tests more than the name.
    pub fn has_filters(&self) -> bool {
        self.typed.iter().any(|(field, _)| *field != "search")
    }

    /// The text of a field.
    pub fn text(&self, field: &str) -> &str {
        self.typed.iter().find(|(own, _)| *own == field).map_or("", |(_, text)| text)
    }

    /// The parameters of its URL.
    pub fn parameters(&self) -> Vec<(&str, &str)> {
        self.typed.iter().map(|(field, text)| (*field, text.as_str())).collect()
    }

    /// The conditions in words, as in `name *.jpg, larger than 5MB`.
    pub fn description(&self) -> String {
        let filled = FIELDS.iter().filter(|(field, _)| !self.text(field).is_empty());
        let conditions = filled.map(|(field, words)| format!("{words} {}", self.text(field)));
        conditions.collect::<Vec<_>>().join(", ")
    }
}

fn with_condition(mut filter: ObjectFilter, field: &str, text: &str) -> Result<ObjectFilter> {
    if text.len() > MAX_FIELD_BYTES {
        return Err(ConsoleError::invalid("the search text is longer than any name"));
    }
    match field {
        "larger" => filter.larger_than = Some(units::size(text, 1)?),
        "smaller" => filter.smaller_than = Some(units::size(text, 1)?),
        "since" => filter.modified_after = Some(start_of_day(text)?.saturating_sub(1)),
        "until" => filter.modified_before = Some(start_of_day(text)?),
        "tag" => filter.tags.push(tag_condition(text)),
        // The name is the first field.
        _ => filter = ObjectFilter::for_search(text),
    }
    Ok(filter)
}

/// The start of a day in UTC, in microseconds since 1970.
fn start_of_day(text: &str) -> Result<u64> {
    let day = text.parse::<Date>().ok().and_then(|date| date.to_zoned_datetime(TimeZone::UTC).ok());
    let day = day.ok_or_else(|| ConsoleError::invalid("enter a date like 2027-01-31"))?;
    Ok(day.timestamp().as_microsecond().try_into().unwrap_or(0))
}

fn tag_condition(text: &str) -> TagCondition {
    match text.split_once('=') {
        Some((key, value)) => {
            TagCondition { key: key.trim().to_owned(), value: Some(value.trim().to_owned()) }
        }
        None => TagCondition { key: text.trim().to_owned(), value: None },
    }
}
