//! Sentences whose commands stay apart from their words, so that nobody has to search a sentence for them.

use serde::{Serialize, Serializer};
use std::{fmt, ops::Add};

/// Builds a [`Text`] from [parts](Part), each with a format string: `text!(Say "run ", Run "volume drain {id}")`.
macro_rules! text {
    ($($part:ident $format:literal),+ $(,)?) => {
        $crate::Text::from(vec![$($crate::Part::$part(format_args!($format).to_string())),+])
    };
}
pub(crate) use text;

/// Words and commands. In JSON it is a string.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Text(Vec<Part>);

/// A part of a [`Text`]. A command lacks the program's name, and is printed as `` `cairn …` ``.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Part {
    /// Words.
    Say(String),
    /// A command that carries out a step in this cluster. A word in capitals is a value that only the reader knows.
    Run(String),
    /// A command that only shows something, or that is meant for another cluster.
    See(String),
}

impl Text {
    /// The sentence. `options` are those by which the reader reaches the cluster, each after a space.
    pub fn render(&self, options: &str) -> String {
        let render = |part: &Part| match part {
            Part::Say(words) => words.clone(),
            Part::Run(command) => format!("`cairn {command}{options}`"),
            Part::See(command) => format!("`cairn {command}`"),
        };
        self.0.iter().map(render).collect()
    }

    /// The commands that carry out a step, in their order.
    pub fn commands(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|part| match part {
            Part::Run(command) => Some(command.as_str()),
            Part::Say(_) | Part::See(_) => None,
        })
    }
}

impl From<Vec<Part>> for Text {
    fn from(parts: Vec<Part>) -> Self {
        Self(parts)
    }
}

impl From<String> for Text {
    fn from(words: String) -> Self {
        Self(vec![Part::Say(words)])
    }
}

impl From<&str> for Text {
    fn from(words: &str) -> Self {
        words.to_owned().into()
    }
}

impl<T: Into<Text>> Add<T> for Text {
    type Output = Self;

    fn add(mut self, rest: T) -> Self {
        self.0.extend(rest.into().0);
        self
    }
}

impl fmt::Display for Text {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.render(""))
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
