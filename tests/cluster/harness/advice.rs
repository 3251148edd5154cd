//! Does what a finding's next step says, and checks that the store is healthy afterwards.

use super::{Store, eventually};
use serde_json::Value;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(120);

/// A finding and its step, as `cairn cluster health --json` has printed them.
#[must_use = "a step is proved by `until_healthy`"]
pub struct PrintedStep {
    store: Store,
    step: Value,
}

impl Store {
    /// Waits for a finding of this kind that has a step. `tests/dependencies/advice.rs` looks for these calls.
    #[track_caller]
    pub fn follow(&self, kind: &str) -> PrintedStep {
        let step = eventually(&format!("health reports {kind}"), TIMEOUT, || {
            let mut steps = self.health()?["steps"].as_array()?.clone().into_iter();
            steps.find(|step| step["kind"] == kind && step["step"].is_string())
        });
        PrintedStep { store: Store { credentials: self.credentials.clone() }, step }
    }

    fn health(&self) -> Option<Value> {
        serde_json::from_slice(&self.cli(&["cluster", "health", "--json"]).stdout).ok()
    }
}

impl PrintedStep {
    /// Does the part of the step that is no command. `words` are those of the step that ask for it.
    #[track_caller]
    pub fn by_hand(self, words: &str, action: impl FnOnce()) -> Self {
        let text = self.step["step"].as_str().unwrap();
        assert!(text.contains(words), "{words:?} is not in {}", self.step);
        action();
        self
    }

    /// Runs the printed command that begins with these words.
    #[track_caller]
    pub fn run(self, beginning: &str) -> Self {
        self.run_with(beginning, &[])
    }

    /// Like [`Self::run`], with values for the command's placeholders.
    #[track_caller]
    pub fn run_with(self, beginning: &str, values: &[(&str, &str)]) -> Self {
        let mut commands = self.step["commands"].as_array().unwrap().iter().flat_map(Value::as_str);
        let command = commands.find(|command| command.starts_with(beginning));
        let command = command.unwrap_or_else(|| panic!("no `{beginning}` in {}", self.step));
        let fill = |word| values.iter().find(|(name, _)| *name == word).map_or(word, |it| it.1);
        self.store.cli(&Vec::from_iter(command.split(' ').map(fill))).ok();
        self
    }

    /// Waits until the finding is gone, and nothing else needs attention.
    #[track_caller]
    pub fn until_healthy(self) {
        let started = Instant::now();
        // This check gives up before `eventually` does, so that the message has the remaining findings.
        eventually("the store is healthy", 2 * TIMEOUT, || {
            let health = self.store.health().unwrap_or_default();
            let steps = health["steps"].as_array().into_iter().flatten();
            let remains = steps.into_iter().any(|step| step["kind"] == self.step["kind"]);
            if health["state"] == "healthy" && !remains {
                return Some(());
            }
            assert!(
                started.elapsed() < TIMEOUT,
                "not within {TIMEOUT:?}: {} leads to a healthy store, but to {} {}",
                self.step,
                health["verdict"],
                health["steps"]
            );
            None
        });
    }
}
