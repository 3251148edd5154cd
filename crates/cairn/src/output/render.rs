//! Renders the views of tasks for a terminal. Every text is escaped here, so no name can break a line.

use super::{printable, time};
use diagnosis::{Advice, Note, note_heading};
use operate::view::{Block, Content, Facts, Question, Table, Value, View};

/// The column at which notes begin, and at the earliest the values of facts.
const LABEL_WIDTH: usize = 10;

/// A part of a view.
pub trait Render {
    /// Whole lines, without trailing spaces.
    fn render(&self) -> String;
}

impl Render for View {
    fn render(&self) -> String {
        let mut paragraphs: Vec<String> = Vec::new();
        for section in &self.sections {
            paragraphs.push(section.blocks.iter().map(Block::render).collect());
        }
        paragraphs.retain(|paragraph| !paragraph.is_empty());
        paragraphs.join("\n")
    }
}

impl Render for Block {
    fn render(&self) -> String {
        match self {
            Self::Text(text) => printable(text) + "\n",
            Self::Facts(facts) => facts.render(),
            Self::Table(table) => table.render(),
            Self::Advice(advice) => advice.render(),
            Self::Notes(notes) => notes.render(),
        }
    }
}

impl Render for Facts {
    fn render(&self) -> String {
        let widths = self.0.iter().map(|(label, _)| label.chars().count() + 2);
        let width = widths.fold(LABEL_WIDTH, usize::max);
        let mut text = String::new();
        for (label, value) in &self.0 {
            text += format!("{:<width$}{}", printable(label), value_text(value)).trim_end();
            text.push('\n');
        }
        text
    }
}

/// Without rows there is only the heading. Every character counts as one column wide.
impl Render for Table {
    fn render(&self) -> String {
        let heading = Vec::from_iter(self.columns.iter().map(|c| c.short_heading.to_uppercase()));
        let mut rows = vec![heading];
        for row in self.rows.iter().chain(&self.totals) {
            let mut cells = Vec::from_iter(row.iter().map(value_text));
            cells.resize(self.columns.len(), String::new());
            rows.push(cells);
        }
        let mut order = Vec::from_iter(0..self.columns.len());
        order.rotate_left(usize::from(self.has_long_names));
        order.retain(|n| !self.columns[*n].short_heading.is_empty());
        let mut lines = vec![String::new(); rows.len()];
        for n in order {
            let width = rows.iter().map(|row| row[n].chars().count()).max().unwrap_or(0);
            for (line, row) in lines.iter_mut().zip(&rows) {
                // Padding through `format!` panics beyond 65,535 columns.
                let blank = " ".repeat(width - row[n].chars().count());
                if self.columns[n].is_figure {
                    line.extend([&blank, &row[n], "  "]);
                } else {
                    line.extend([&row[n], &blank, "  "]);
                }
            }
        }
        lines.iter().map(|line| format!("{}\n", line.trim_end())).collect()
    }
}

impl Render for Advice {
    fn render(&self) -> String {
        format!("{}\n{}", printable(&self.verdict), self.notes.render())
    }
}

/// A line for each note, followed by a line for its next step, if any.
impl Render for [Note] {
    fn render(&self) -> String {
        let mut text = String::new();
        for note in self {
            let heading = format!("{} ", note_heading(note.label));
            text += &format!("{heading:<LABEL_WIDTH$}{}\n", printable(&note.text));
            if let Some(step) = &note.step {
                text += &format!("{:<LABEL_WIDTH$}next: {}\n", "", printable(step));
            }
        }
        text
    }
}

/// The question comes last and ends no line, so that the answer follows it.
impl Render for Question {
    fn render(&self) -> String {
        let lines = self.effects.iter().map(String::as_str).chain([self.note, self.heading]);
        Vec::from_iter(lines.filter(|line| !line.is_empty()).map(printable)).join("\n")
    }
}

fn value_text(value: &Value) -> String {
    let mut text = match &value.content {
        Content::Missing => "-".to_owned(),
        Content::Words(text) | Content::Name(text) => text.clone(),
        Content::Time(micros) => time::rfc3339(*micros),
        Content::ExactTime(micros) => time::rfc3339_micros(*micros),
    };
    if let Some(parent) = &value.parent {
        text = format!("{parent}/{text}");
    }
    if let Some(detail) = &value.detail {
        text = format!("{text} {detail}");
    }
    printable(&text)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str = "a\n\x1b[2J\u{202e}";

    #[test]
    fn columns_align_without_trailing_spaces() {
        let mut table = Table::new(&["Name", ">Size", "Note"]);
        table.row(["a", "1", "x"]);
        table.row(["longer", "12345", ""]);
        table.row(["é\n", "7"]);
        let expected = "\
NAME     SIZE  NOTE
a           1  x
longer  12345
é\\n         7
";
        assert_eq!(table.render(), expected);
        assert_eq!(Table::new(&["Name"]).render(), "NAME\n");
    }

    #[test]
    fn long_names_come_last_and_totals_below() {
        let mut table =
            Table::new(&["Bucket", ">Quota|Limit", "|Only on a page"]).with_long_names();
        table.total(["all", "1"]);
        table.named_row(Value::name("films").with_parent("default"), [None::<String>]);
        assert_eq!(table.render(), "QUOTA  BUCKET\n    -  default/films\n    1  all\n");
    }

    #[test]
    fn sections_are_paragraphs_and_missing_facts_are_left_out() {
        let mut facts = Facts::default();
        facts.add("last full scrub", Value::time(0)).add("class", None::<String>).add("id", "7");
        let mut view = View::of(facts);
        view.section("Empty").section("Title").add("done");
        let expected = "last full scrub  1970-01-01T00:00:00Z\nid               7\n\ndone\n";
        assert_eq!(view.render(), expected);
    }

    #[test]
    fn a_space_follows_the_heading_of_every_note() {
        let notes = ["disk", "incomplete"].map(|label| Note::new(label, "text".into(), None));
        assert_eq!(notes.render(), "disk      text\nincomplete text\n");
    }

    #[test]
    fn no_text_breaks_a_line_or_controls_the_terminal() {
        let value = Value::name(HOSTILE).with_parent(HOSTILE).with_detail(HOSTILE);
        let mut facts = Facts::default();
        facts.add(HOSTILE, value.clone());
        let mut table = Table::new(&["Name", "Words"]);
        table.named_row(value, [HOSTILE]);
        let notes = vec![Note::new("disk", HOSTILE.into(), HOSTILE.to_owned())];
        let mut view = View::of(HOSTILE);
        view.add(facts).add(table).add(Advice { verdict: HOSTILE.into(), notes });
        let effects = vec![HOSTILE.to_owned()];
        let question = Question { heading: "Go on?", effects, note: "", button: "Go on" };
        let text = view.render() + &question.render();
        assert_eq!(text.lines().count(), 9, "{text}");
        assert!(!text.contains(['\x1b', '\u{202e}']), "{text}");
    }
}
