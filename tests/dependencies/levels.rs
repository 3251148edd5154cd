//! No partition serves below [`FLOOR`], so only the replay of old entries and the conversion of old stores name a lower
//! feature level.
//!
//! This test reads the source and knows no types, so it goes by the names beside a number.

use model::level::FLOOR;
use proc_macro2::{TokenStream, TokenTree};
use std::{fs, path::Path};

const EXEMPT_PATHS: [&str; 2] = ["state/src/replay.rs", "meta/src/startup/conversion"];

/// The tokens that may stand between a level's name and its number.
const CONNECTORS: [&str; 6] = ["<", ">", "=", "!", ":", "u32"];

/// The tokens of some code, without the brackets.
fn flatten(code: TokenStream) -> Vec<String> {
    let tokens = code.into_iter().flat_map(|token| match token {
        TokenTree::Group(group) => flatten(group.stream()),
        token => vec![token.to_string()],
    });
    tokens.collect()
}

fn is_old_level(token: &str) -> bool {
    token.parse().is_ok_and(|number: u32| (1..FLOOR).contains(&number))
}

/// The places that compare a level with one below the floor, or set it to one.
fn old_levels(code: &str) -> Vec<String> {
    let tokens = flatten(code.parse().unwrap());
    let mut found = Vec::new();
    for (index, name) in tokens.iter().enumerate() {
        let mut following = tokens[index + 1..].iter().map(String::as_str);
        let Some(next) = following.find(|token| !CONNECTORS.contains(token)) else { break };
        let is_level = name.ends_with("level") || name.ends_with("LEVEL") || name == "raise";
        if (is_level && is_old_level(next)) || (name == "FLOOR" && next == "-") {
            found.push(format!("{name} {next}"));
        }
    }
    found
}

#[test]
fn each_way_to_name_an_old_level_is_found() {
    let code = "const OLD_LEVEL: u32 = 2; if p.feature_level() >= 13 { raise(12) } f(FLOOR - 1);";
    assert_eq!(old_levels(code), ["OLD_LEVEL 2", "feature_level 13", "raise 12", "FLOOR -"]);
    assert!(old_levels("if level < FLOOR || level == 0 { f(level + 1, level, 2) }").is_empty());
    assert!(old_levels("match condition { NeedsLevel => 4 }").is_empty());
}

#[test]
fn no_constant_is_below_the_floor() {
    let tokens = flatten(include_str!("../../crates/model/src/level.rs").parse().unwrap());
    let old: Vec<_> = tokens.iter().filter(|token| is_old_level(token)).collect();
    assert!(old.is_empty(), "move the rules of the levels {old:?} to state/src/replay.rs");
}

#[test]
fn only_the_replay_and_the_conversion_name_a_level_below_the_floor() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut unread: Vec<_> =
        crates.read_dir().unwrap().map(|entry| entry.unwrap().path().join("src")).collect();
    let mut faults = Vec::new();
    while let Some(path) = unread.pop() {
        let file = path.strip_prefix(crates).unwrap().to_str().unwrap();
        let is_test = file.trim_end_matches(".rs").ends_with("tests");
        if is_test || EXEMPT_PATHS.iter().any(|exempt| file.starts_with(exempt)) {
            continue;
        }
        if path.is_dir() {
            unread.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if file.ends_with(".rs") {
            let text = fs::read_to_string(&path).unwrap();
            let code = text.split("mod tests {").next().unwrap();
            faults.extend(old_levels(code).iter().map(|place| format!("{file}: {place}")));
        }
    }
    assert!(faults.is_empty(), "no partition serves at these levels:\n{}", faults.join("\n"));
}
