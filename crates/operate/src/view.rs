//! What a task shows to a person: sentences, facts, tables, advice and a question.
//!
//! A view has no layout and escapes nothing. The binary renders it for a terminal, and the console as HTML. JSON is the
//! serde form of the task's result, and not of its view.

use diagnosis::{Advice, Note};
use model::VolumeId;

/// A sequence of sections.
#[derive(Debug, Clone, Default)]
pub struct View {
    pub sections: Vec<Section>,
}

/// A panel of a page, or a paragraph in a terminal.
#[derive(Debug, Clone, Default)]
pub struct Section {
    /// Only a page shows it, so the blocks must be clear without it. A section without a title is no panel.
    pub title: String,
    pub blocks: Vec<Block>,
}

#[derive(Debug, Clone)]
pub enum Block {
    /// Sentences, with commands in backticks. A page capitalizes them and adds a missing full stop.
    Text(String),
    Facts(Facts),
    Table(Table),
    /// A verdict, and notes with their next steps.
    Advice(Advice),
    Notes(Vec<Note>),
}

impl View {
    /// A view of one block.
    pub fn of(block: impl Into<Block>) -> Self {
        let mut view = Self::default();
        view.add(block);
        view
    }

    /// Begins a section. It is left out if it stays empty.
    pub fn section(&mut self, title: &str) -> &mut Self {
        self.sections.push(Section { title: title.to_owned(), blocks: Vec::new() });
        self
    }

    /// Adds a block to the last section.
    pub fn add(&mut self, block: impl Into<Block>) -> &mut Self {
        match self.sections.last_mut() {
            Some(section) => section.blocks.push(block.into()),
            None => return self.section("").add(block),
        }
        self
    }

    /// Adds any number of blocks, such as an optional one.
    pub fn add_all(&mut self, blocks: impl IntoIterator<Item: Into<Block>>) -> &mut Self {
        for block in blocks {
            self.add(block);
        }
        self
    }
}

/// Labels, in lower case, with their values.
#[derive(Debug, Clone, Default)]
pub struct Facts(pub Vec<(String, Value)>);

impl Facts {
    /// Adds a fact, unless the value is missing.
    pub fn add(&mut self, label: &str, value: impl Into<Value>) -> &mut Self {
        let value = value.into();
        if !matches!(value.content, Content::Missing) {
            self.0.push((label.to_owned(), value));
        }
        self
    }

    /// Adds the program's own words, unless they are empty.
    pub fn add_text(&mut self, label: &str, text: &str) -> &mut Self {
        self.add(label, (!text.is_empty()).then_some(text))
    }

    /// Adds a name, unless it is empty.
    pub fn add_name(&mut self, label: &str, name: &str) -> &mut Self {
        self.add(label, Value::optional_name(name))
    }
}

/// Rows under headings. The first column names the row.
#[derive(Debug, Clone)]
pub struct Table {
    pub columns: Vec<Column>,
    pub rows: Vec<Vec<Value>>,
    /// Rows that sum up the others.
    pub totals: Vec<Vec<Value>>,
    /// Whether a terminal prints the first column last, so that a long name shifts no other column.
    pub has_long_names: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct Column {
    /// On a page. Empty for a column that only a terminal has.
    pub heading: &'static str,
    /// In a terminal, which shows it in capitals. Empty for a column that only a page has.
    pub short_heading: &'static str,
    /// Figures are aligned right.
    pub is_figure: bool,
}

impl Table {
    /// A table with these headings. One that starts with `>` is that of a column of figures. `short|long` gives a
    /// terminal and a page different headings.
    pub fn new(headings: &[&'static str]) -> Self {
        let column = |text: &&'static str| {
            let headings = text.trim_start_matches('>');
            let (short_heading, heading) = headings.split_once('|').unwrap_or((headings, headings));
            Column { heading, short_heading, is_figure: text.starts_with('>') }
        };
        let columns = headings.iter().map(column).collect();
        Self { columns, rows: Vec::new(), totals: Vec::new(), has_long_names: false }
    }

    pub fn with_long_names(self) -> Self {
        Self { has_long_names: true, ..self }
    }

    /// Adds a row. Missing cells stay empty.
    pub fn row(&mut self, cells: impl IntoIterator<Item: Into<Value>>) {
        self.rows.push(cells.into_iter().map(Into::into).collect());
    }

    /// Adds a row of a name and other cells.
    pub fn named_row(&mut self, name: Value, cells: impl IntoIterator<Item: Into<Value>>) {
        self.row([name].into_iter().chain(cells.into_iter().map(Into::into)));
    }

    /// Adds a row below all others.
    pub fn total(&mut self, cells: impl IntoIterator<Item: Into<Value>>) {
        self.totals.push(cells.into_iter().map(Into::into).collect());
    }
}

/// A cell, or the value of a fact. A string converts to the program's own words, and `None` to a missing value.
#[derive(Debug, Clone, Default)]
pub struct Value {
    pub content: Content,
    /// The name of what contains it, such as a bucket's account. A terminal prints `parent/name`.
    pub parent: Option<String>,
    /// A second name, such as a user's key. A page shows it, like the parent, on a line below.
    pub detail: Option<String>,
    /// What a page links it to.
    pub target: Option<Target>,
    /// Whether a page highlights it as a problem.
    pub is_alert: bool,
}

#[derive(Debug, Clone, Default)]
pub enum Content {
    /// A dash in a terminal's table.
    #[default]
    Missing,
    /// The program's own words, with commands in backticks.
    Words(String),
    /// Text that a user or another machine has chosen. Every character is shown as it is, or spelled out.
    Name(String),
    /// Microseconds since 1970.
    Time(u64),
    /// A time that a user may pass to a rewind, so a terminal prints its microseconds too.
    ExactTime(u64),
}

/// Something that has a page in the console.
#[derive(Debug, Clone)]
pub enum Target {
    Volume(VolumeId),
    Host(String),
    User(String),
    Bucket {
        account: String,
        bucket: String,
    },
    /// The sizes of an account's buckets.
    AccountSpace(String),
    /// The sizes of a bucket's folders.
    BucketSpace {
        account: String,
        bucket: String,
        has_old_versions: bool,
    },
}

impl Value {
    pub fn name(name: impl ToString) -> Self {
        Self { content: Content::Name(name.to_string()), ..Self::default() }
    }

    /// A missing value if the name is empty.
    pub fn optional_name(name: &str) -> Self {
        (!name.is_empty()).then(|| Self::name(name)).into()
    }

    pub fn time(micros: u64) -> Self {
        Self { content: Content::Time(micros), ..Self::default() }
    }

    pub fn exact_time(micros: u64) -> Self {
        Self { content: Content::ExactTime(micros), ..Self::default() }
    }

    pub fn with_parent(self, parent: &str) -> Self {
        Self { parent: (!parent.is_empty()).then(|| parent.to_owned()), ..self }
    }

    pub fn with_detail(self, detail: &str) -> Self {
        Self { detail: (!detail.is_empty()).then(|| detail.to_owned()), ..self }
    }

    pub fn with_target(self, target: Target) -> Self {
        Self { target: Some(target), ..self }
    }

    pub fn alert_if(self, is_alert: bool) -> Self {
        Self { is_alert, ..self }
    }
}

/// The question before a change that deletes, publishes or endangers something.
#[derive(Debug, Clone)]
pub struct Question {
    /// The question itself.
    pub heading: &'static str,
    /// What the change would do, in whole sentences.
    pub effects: Vec<String>,
    pub note: &'static str,
    /// The label of the button that agrees.
    pub button: &'static str,
}

impl From<String> for Value {
    fn from(words: String) -> Self {
        Self { content: Content::Words(words), ..Self::default() }
    }
}

impl From<&str> for Value {
    fn from(words: &str) -> Self {
        words.to_owned().into()
    }
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map(Into::into).unwrap_or_default()
    }
}

impl From<String> for Block {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for Block {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<Facts> for Block {
    fn from(facts: Facts) -> Self {
        Self::Facts(facts)
    }
}

impl From<Table> for Block {
    fn from(table: Table) -> Self {
        Self::Table(table)
    }
}

impl From<Advice> for Block {
    fn from(advice: Advice) -> Self {
        Self::Advice(advice)
    }
}

impl From<Vec<Note>> for Block {
    fn from(notes: Vec<Note>) -> Self {
        Self::Notes(notes)
    }
}
