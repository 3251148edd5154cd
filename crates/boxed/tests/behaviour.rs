//! A function with `#[boxed]` behaves like one without.

use boxed::boxed;
use futures::{FutureExt, executor::block_on};
use std::{pin::pin, sync::Arc};

#[derive(Default)]
struct WordList {
    words: Vec<String>,
    guard: Arc<()>,
}

impl WordList {
    #[boxed]
    async fn of(text: &str) -> Self {
        Self { words: text.split(' ').map(str::to_owned).collect(), ..Self::default() }
    }

    #[boxed]
    async fn push(&mut self, mut word: String, suffix: Option<&str>) {
        word.extend(suffix);
        self.words.push(word);
    }

    /// Uses one field of `self` only.
    #[boxed]
    async fn into_last(mut self) -> Option<String> {
        std::future::pending::<()>().await;
        self.words.pop()
    }
}

#[boxed]
async fn parse(text: &str) -> Result<u8, Box<dyn std::error::Error + Send + Sync>> {
    Ok(text.parse()?)
}

#[test]
fn functions_and_methods_return_their_results_on_any_thread() {
    let mut words = block_on(WordList::of("a heap"));
    let push = words.push("stone".to_owned(), Some("s"));
    std::thread::scope(|scope| scope.spawn(|| block_on(push)).join().unwrap());
    assert_eq!(words.words, ["a", "heap", "stones"]);
    assert_eq!(block_on(parse("7")).unwrap(), 7);
    assert!(block_on(parse("seven")).is_err());
}

#[test]
fn nothing_runs_before_the_future_is_polled() {
    let mut words = WordList::default();
    drop(words.push("lost".to_owned(), None));
    assert!(words.words.is_empty());
}

#[test]
fn a_running_future_keeps_the_unused_fields_of_its_arguments() {
    let words = WordList::default();
    let guard = Arc::downgrade(&words.guard);
    {
        let mut future = pin!(words.into_last());
        assert_eq!(future.as_mut().now_or_never(), None);
        assert_eq!(guard.strong_count(), 1);
    }
    assert_eq!(guard.strong_count(), 0);
}
