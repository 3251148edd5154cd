//! Every command that a message advises, written as `` `cairn ...` ``, works when it is pasted.
//!
//! A word in capitals stands for a value that only the reader knows.

use super::Cli;
use clap::{Command, CommandFactory, builder::ValueParser, error::ErrorKind};
use proc_macro2::{TokenStream, TokenTree};
use std::path::{Path, PathBuf};

/// Paths whose texts are no advice, or are stored and matched by other releases.
const SKIPPED: [&str; 5] =
    ["tests", "cairn/src/arguments", "cairn/src/manual", "model/src/error/rejection.rs", "python/"];

fn source_files(directory: &Path, files: &mut Vec<PathBuf>) {
    for entry in directory.read_dir().unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() && !path.ends_with("target") {
            source_files(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
}

/// The string literals outside attributes, and so outside documentation, with continued lines joined. A command of
/// `diagnosis::Text` appears as it is printed.
fn literals(tokens: TokenStream, texts: &mut Vec<String>) {
    let mut in_attribute = false;
    let mut is_command = false;
    for token in tokens {
        match &token {
            TokenTree::Group(group) if !in_attribute || is_error_attribute(group.stream()) => {
                literals(group.stream(), texts)
            }
            TokenTree::Literal(literal) => {
                let text: String = literal.to_string().split("\\\n").map(str::trim_start).collect();
                let command = format!("`cairn {}`", text.trim_matches('"'));
                texts.push(if is_command { command } else { text })
            }
            _ => {}
        }
        is_command = matches!(&token, TokenTree::Ident(name) if name == "Run" || name == "See");
        in_attribute = match &token {
            TokenTree::Punct(sign) => {
                sign.as_char() == '#' || in_attribute && sign.as_char() == '!'
            }
            _ => false,
        };
    }
}

fn is_error_attribute(tokens: TokenStream) -> bool {
    matches!(tokens.into_iter().next(), Some(TokenTree::Ident(name)) if name == "error")
}

/// The command line with any text as a value, since a message has placeholders there.
fn with_any_values(command: Command) -> Command {
    let relaxed = command.mut_args(|argument| match argument.get_action().takes_values() {
        true => argument.value_parser(ValueParser::string()),
        false => argument,
    });
    relaxed.mut_subcommands(with_any_values)
}

/// Why a command is not accepted. The placeholder of a format string stands for a value. At the end, or as `{flags}`,
/// it may stand for optional flags.
fn rejection(grammar: &Command, command: &str) -> Option<String> {
    let words: Vec<_> = command.split_whitespace().filter(|word| *word != "{flags}").collect();
    let mut first_error = None;
    for length in (1..=words.len()).rev() {
        let error = grammar.clone().try_get_matches_from(&words[..length]).err()?;
        if error.kind() == ErrorKind::DisplayHelp {
            return None;
        }
        first_error.get_or_insert(error.to_string());
        if !words[length - 1].starts_with('{') {
            break;
        }
    }
    first_error
}

#[test]
fn every_advised_command_is_complete() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut files = Vec::new();
    source_files(crates, &mut files);
    let grammar = with_any_values(Cli::command());
    let mut checked = 0;
    let mut faults = Vec::new();
    for file in files {
        let name = file.strip_prefix(crates).unwrap().to_string_lossy().into_owned();
        let source = std::fs::read_to_string(&file).unwrap();
        let product = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let has_commands = product.contains("`cairn") || product.contains("text!(");
        if SKIPPED.iter().any(|part| name.contains(part)) || !has_commands {
            continue;
        }
        let mut texts = Vec::new();
        literals(product.parse().unwrap(), &mut texts);
        // Below feature level 12 this text is stored, and a wrong token must get the same error as a used one.
        texts.retain(|text| !text.contains("the token is wrong, used or expired"));
        let quoted = texts.iter().flat_map(|text| text.split('`').skip(1).step_by(2));
        let has_known_name = |it: &&str| !it.starts_with("cairn {") && !it.contains("{action}");
        for command in quoted.filter(|it| it.starts_with("cairn ")).filter(has_known_name) {
            checked += 1;
            if let Some(error) = rejection(&grammar, command) {
                faults
                    .push(format!("{name}: `{command}`: {}", error.split("\n\n").next().unwrap()));
            }
        }
    }
    assert!(checked > 150, "only {checked} commands were found");
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn incomplete_commands_are_noticed() {
    let grammar = with_any_values(Cli::command());
    for command in
        ["cairn volume rebuild", "cairn worker resume reencode", "cairn bucket set b --x"]
    {
        assert!(rejection(&grammar, command).is_some(), "{command}");
    }
    for command in ["cairn volume rebuild {id}", "cairn redundancy set {flags} --without ID"] {
        assert_eq!(rejection(&grammar, command), None, "{command}");
    }
}
