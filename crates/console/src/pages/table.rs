//! A table whose rows each have a name and some figures.

use crate::markup::{Markup, name, prose};
use askama::Template;

/// A section with a table. Without rows, nothing is rendered.
#[derive(Template)]
#[template(path = "table.html")]
pub struct FigureTable {
    title: String,
    name_heading: &'static str,
    headings: &'static [&'static str],
    rows: Vec<FigureRow>,
}

struct FigureRow {
    label: RowLabel,
    /// Each figure after its column's heading, which phones show in the row.
    cells: Vec<(&'static str, String)>,
}

/// The first cell of a row.
pub struct RowLabel {
    text: Markup,
    link: Option<String>,
    detail: Option<Markup>,
}

impl RowLabel {
    /// A user-supplied name.
    pub fn name(text: &str) -> Self {
        Self { text: name(text), link: None, detail: None }
    }

    /// The console's own words.
    pub fn words(text: &str) -> Self {
        Self { text: prose(text), link: None, detail: None }
    }

    /// Turns the label into a link.
    pub fn with_link(self, link: String) -> Self {
        Self { link: Some(link), ..self }
    }

    /// Adds a second line, unless the text is empty.
    pub fn with_detail(self, text: &str) -> Self {
        Self { detail: (!text.is_empty()).then(|| name(text)), ..self }
    }
}

impl FigureTable {
    /// Creates a table without rows.
    pub fn new(title: &str, name_heading: &'static str, headings: &'static [&'static str]) -> Self {
        Self { title: title.to_owned(), name_heading, headings, rows: Vec::new() }
    }

    /// Adds a row with one figure for each heading.
    pub fn add(&mut self, label: RowLabel, figures: Vec<String>) {
        let cells = self.headings.iter().copied().zip(figures).collect();
        self.rows.push(FigureRow { label, cells });
    }
}
