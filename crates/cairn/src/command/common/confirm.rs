//! The confirmation prompt of destructive commands.

use crate::{
    failure::usage,
    output::{self, Output, printable},
};
use model::{AccountName, ContainerName};
use std::io::{self, IsTerminal, Write};

/// Shows `warning` and fails unless the user agrees. Does nothing unless run interactively.
pub async fn require(warning: String, yes: bool, output: Output) -> anyhow::Result<()> {
    let answer = ask(format!("{warning}\nContinue?"), yes, output).await?;
    anyhow::ensure!(answer != Some(false), "cancelled: nothing was deleted");
    Ok(())
}

/// Like [`require`], but fails if nobody can be asked.
pub async fn insist(warning: String, yes: bool, output: Output) -> anyhow::Result<()> {
    if !yes && !will_ask(yes, output) {
        return Err(usage!(
            "{warning}\nNothing was deleted, because nobody can be asked: pass --yes"
        ));
    }
    require(warning, yes, output).await
}

/// Whether the user agrees to `question`. `None` unless run interactively.
pub async fn ask(question: String, yes: bool, output: Output) -> anyhow::Result<Option<bool>> {
    if !will_ask(yes, output) {
        return Ok(None);
    }
    // A blocking read in this task would keep Ctrl-C from being handled.
    let answer = tokio::task::spawn_blocking(move || prompt(&question)).await??;
    Ok(Some(is_yes(&answer)))
}

/// Whether the command is run interactively, and the user has not agreed in advance.
pub fn will_ask(yes: bool, output: Output) -> bool {
    should_prompt([io::stdin().is_terminal(), output::stderr_is_terminal()], yes, output)
}

/// Formats a bucket's name for a warning.
pub fn bucket_label(account: &AccountName, name: &ContainerName) -> String {
    format!("bucket {} of account {}", printable(name.as_str()), printable(account.as_str()))
}

fn should_prompt([stdin, stderr]: [bool; 2], yes: bool, output: Output) -> bool {
    stdin && stderr && !yes && !output.json
}

fn prompt(question: &str) -> io::Result<String> {
    write!(io::stderr(), "{question} [y/N] ")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(answer)
}

fn is_yes(answer: &str) -> bool {
    let answer = answer.trim();
    answer.eq_ignore_ascii_case("y") || answer.eq_ignore_ascii_case("yes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_interactive_commands_ask() {
        let text = Output { json: false };
        assert!(should_prompt([true, true], false, text));
        assert!(!should_prompt([true, true], true, text));
        assert!(!should_prompt([true, true], false, Output { json: true }));
        for terminals in [[true, false], [false, true], [false, false]] {
            assert!(!should_prompt(terminals, false, text), "{terminals:?}");
        }
    }

    #[test]
    fn only_yes_confirms() {
        for answer in ["y\n", "Y\n", "yes\r\n", " YES "] {
            assert!(is_yes(answer), "{answer:?}");
        }
        for answer in ["", "\n", "n\n", "no\n", "ye\n", "yes no\n"] {
            assert!(!is_yes(answer), "{answer:?}");
        }
    }
}
