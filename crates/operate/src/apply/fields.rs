//! Reads the fields of TOML tables. Unlike a derived `Deserialize`, this reports every error with its line, and never
//! quotes a value, which may be a secret.

use super::declarations::Problems;
use anyhow::{Context, Result, bail};
use std::{cell::RefCell, fmt::Display, path::Path};
use toml::de::{DeTable, DeValue};

/// A file, and the errors found in it.
pub struct SourceFile<'a> {
    path: &'a Path,
    /// The offsets of the line breaks.
    line_ends: Vec<usize>,
    pub problems: RefCell<Problems>,
}

impl<'a> SourceFile<'a> {
    pub fn new(path: &'a Path, text: &str) -> Self {
        let line_ends = text.match_indices('\n').map(|(offset, _)| offset).collect();
        Self { path, line_ends, problems: RefCell::default() }
    }

    /// `FILE:LINE` of a byte offset.
    pub fn origin(&self, offset: usize) -> String {
        format!(
            "{}:{}",
            self.path.display(),
            self.line_ends.partition_point(|end| *end < offset) + 1
        )
    }

    fn report(&self, offset: usize, problem: impl Display) {
        self.problems.borrow_mut().add(&self.origin(offset), problem);
    }
}

/// A table that is being read.
pub struct TableReader<'a> {
    file: &'a SourceFile<'a>,
    table: &'a DeTable<'a>,
    offset: usize,
    /// The fields that were asked for. All others are unknown.
    known: Vec<&'static str>,
}

impl<'a> TableReader<'a> {
    pub fn new(file: &'a SourceFile<'a>, table: &'a DeTable<'a>, offset: usize) -> Self {
        Self { file, table, offset, known: Vec::new() }
    }

    pub fn origin(&self) -> String {
        self.file.origin(self.offset)
    }

    /// Returns the value, or reports the error at the table's first line.
    pub fn check<T>(&self, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|error| self.file.report(self.offset, error)).ok()
    }

    /// Reads a field; `None` if the field is missing or invalid.
    pub fn get<T>(
        &mut self,
        name: &'static str,
        read: impl FnOnce(&'a DeValue<'a>) -> Result<T>,
    ) -> Option<T> {
        self.known.push(name);
        let (key, value) = self.table.iter().find(|(key, _)| key.get_ref() == name)?;
        let report = |error| self.file.report(key.span().start, format!("{name}: {error:#}"));
        read(value.get_ref()).map_err(report).ok()
    }

    /// Reads a setting that `false` removes.
    pub fn removable<T>(
        &mut self,
        name: &'static str,
        read: impl FnOnce(&'a DeValue<'a>) -> Result<T>,
    ) -> Option<Option<T>> {
        self.get(name, |value| (value.as_bool() != Some(false)).then(|| read(value)).transpose())
    }

    /// Reads `absent`, which allows no other field.
    pub fn is_absent(&mut self) -> bool {
        let has_others = self.table.len() > 1;
        let is_absent = self.get("absent", |value| match boolean(value)? {
            true if has_others => bail!("an absent entry cannot have other fields"),
            is_absent => Ok(is_absent),
        });
        is_absent.unwrap_or(false)
    }

    /// Reports two fields that exclude each other, if both are present.
    pub fn exclusive(&self, one: &str, other: &str) {
        let find = |name: &str| self.table.keys().find(|key| key.get_ref() == name);
        if let Some(key) = find(one).and(find(other)) {
            self.file.report(key.span().start, format!("set either `{one}` or `{other}`"));
        }
    }

    /// The tables `[field.NAME]`, with their names.
    pub fn entries(&mut self, field: &'static str) -> Vec<(&'a str, Self)> {
        let expected =
            format!("expected a table for each name, as in `{field}.NAME.FIELD = VALUE`");
        let tables = self.get(field, |value| value.as_table().context(expected.clone()));
        let mut entries = Vec::new();
        for (key, value) in tables.into_iter().flat_map(|tables| tables.iter()) {
            let (name, offset): (&str, _) = (key.get_ref(), key.span().start);
            match value.get_ref().as_table() {
                Some(_) if name.trim() != name => self
                    .file
                    .report(offset, format!("the name {name:?} begins or ends with a space")),
                // An entry that such a name has created can still be removed.
                Some(_) if has_placeholder(name) && value.get_ref().get("absent").is_none() => {
                    let text = format!(
                        "the name {name:?} has a variable, which is not expanded: write its value"
                    );
                    self.file.report(offset, text);
                }
                Some(table) => entries.push((name, Self::new(self.file, table, offset))),
                None => self.file.report(offset, &expected),
            }
        }
        entries
    }

    /// Reports the fields that were not asked for.
    pub fn finish(self) {
        for (key, value) in self.table.iter() {
            let name: &str = key.get_ref();
            if self.known.contains(&name) {
                continue;
            }
            let hint =
                if value.get_ref().is_table() { "; a name with a dot needs quotes" } else { "" };
            let text = format!(
                "unknown field `{name}`; the fields here are {}{hint}",
                self.known.join(", ")
            );
            self.file.report(key.span().start, text);
        }
    }
}

/// Whether a shell or a template engine was meant to replace part of a text.
fn has_placeholder(text: &str) -> bool {
    ["${", "$(", "{{"].iter().any(|start| text.contains(start))
}

pub fn boolean(value: &DeValue) -> Result<bool> {
    value.as_bool().context("expected true or false, without quotes")
}

pub fn string<'a>(value: &'a DeValue) -> Result<&'a str> {
    value.as_str().context("expected a string in quotes")
}

/// A positive number. Zero is rejected, because other stores read it as "no limit".
pub fn count(value: &DeValue) -> Result<u64> {
    let number = value
        .as_integer()
        .and_then(|number| u64::from_str_radix(number.as_str(), number.radix()).ok());
    number.filter(is_valid_limit).context("expected a whole number above 0, without quotes")
}

/// A positive number of bytes, with or without a unit.
pub fn size(value: &DeValue) -> Result<u64> {
    let bytes = match value.as_str() {
        Some(text) => model::units::size(text, 1).ok().filter(is_valid_limit),
        None => count(value).ok(),
    };
    bytes.context("expected a size above 0, such as \"1.5TiB\", or false for no limit")
}

fn is_valid_limit(number: &u64) -> bool {
    (1..=i64::MAX as u64).contains(number)
}
