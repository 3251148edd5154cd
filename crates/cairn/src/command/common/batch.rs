//! Applies a command to several items, reporting each failure and continuing with the rest.

use crate::{
    failure::{ErrorReport, Exit},
    output::Output,
};
use std::io;

/// Collects the results of all items.
pub struct BatchResults {
    output: Output,
    has_several_items: bool,
    /// The exit codes of the failed items.
    failure_exits: Vec<Exit>,
}

impl BatchResults {
    /// A collector for `number` items.
    pub fn new(output: Output, item_count: usize) -> Self {
        Self { output, has_several_items: item_count > 1, failure_exits: Vec::new() }
    }

    /// Records the result of one item.
    ///
    /// # Errors
    /// The item's error if it is the only item, so that it is reported as the command's own failure.
    pub fn record(&mut self, result: anyhow::Result<()>) -> anyhow::Result<()> {
        match result {
            Err(error) if self.has_several_items => {
                let failure = ErrorReport::from(error);
                self.output.failure(&failure);
                self.failure_exits.push(failure.exit());
                Ok(())
            }
            result => result,
        }
    }

    /// The command's exit code: that of the failed items if they agree, else a general failure.
    pub fn exit(self) -> Exit {
        match self.failure_exits.split_first() {
            None => Exit::Ok,
            Some((first, rest)) if rest.iter().all(|exit| exit == first) => *first,
            Some(_) => Exit::Failure,
        }
    }
}

/// Merges an operation's error and an error from printing its result into one error.
pub fn merge_output_error(result: Result<io::Result<()>, client::Error>) -> anyhow::Result<()> {
    Ok(result??)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Subject;

    #[test]
    fn the_exit_code_is_specific_if_all_failures_agree() {
        let not_found = || Err(model::Error::not_found(Subject::Object, "no").into());
        let output = Output { json: true };
        assert!(BatchResults::new(output, 1).record(not_found()).is_err());
        let mut batch = BatchResults::new(output, 3);
        batch.record(Ok(())).unwrap();
        assert_eq!(BatchResults::new(output, 3).exit(), Exit::Ok);
        batch.record(not_found()).unwrap();
        batch.record(not_found()).unwrap();
        assert_eq!(batch.exit(), Exit::NotFound);
        let mut batch = BatchResults::new(output, 2);
        batch.record(not_found()).unwrap();
        batch.record(Err(model::Error::unavailable("no").into())).unwrap();
        assert_eq!(batch.exit(), Exit::Failure);
    }
}
