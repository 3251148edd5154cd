//! A value together with the advice that `diagnosis` renders for it.

use super::Render;
use diagnosis::{Advice, Topic, advice};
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

    pub fn text(&self) -> String {
        self.advice.render()
    }
}
