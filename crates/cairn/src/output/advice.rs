//! A value together with the advice that `diagnosis` renders for it.

use super::printable;
use diagnosis::{Advice, Topic, advice, note_heading};
use serde::Serialize;

/// A value with its advice. JSON output has both.
#[derive(Serialize)]
pub struct Advised<T> {
    #[serde(flatten)]
    pub value: T,
    pub advice: Advice,
}

impl<T> Advised<T> {
    pub fn new(value: T, topic: Topic<'_>) -> Self {
        Self { value, advice: advice(topic) }
    }

    /// The verdict, then the notes.
    pub fn text(&self) -> String {
        format!("{}\n{}", printable(&self.advice.verdict), self.notes())
    }

    /// A line for each note, followed by a line for its next step, if any.
    pub fn notes(&self) -> String {
        let mut text = String::new();
        for note in &self.advice.notes {
            text += &format!("{:<9} {}\n", note_heading(note.label), printable(&note.text));
            text.extend(
                note.step.iter().map(|step| format!("{:<10}next: {}\n", "", printable(step))),
            );
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use diagnosis::Note;

    #[test]
    fn a_space_follows_every_heading() {
        let note = |label| Note::new(label, "text".into(), None);
        let notes = vec![note("disk"), note("incomplete")];
        let advised = Advised { value: (), advice: Advice { verdict: String::new(), notes } };
        assert_eq!(advised.notes(), "disk      text\nincomplete text\n");
    }
}
