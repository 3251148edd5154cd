//! No code searches or rewrites the product's own sentences: a fact has a type until it is shown.
//!
//! This test finds the calls of string methods whose pattern is a phrase: a literal with two words, or a constant that
//! holds one. It does not see a phrase in a variable, or a comparison of whole texts.

use proc_macro2::{TokenStream, TokenTree};
use std::path::Path;

const METHODS: &str = "contains starts_with ends_with strip_prefix strip_suffix split_once rsplit_once replace replacen";

/// These crates read the messages of other programs.
const EXEMPT_CRATES: [&str; 2] = ["import", "provider"];

/// The files that recognize the texts of release 0.5, or of a library that has only text.
const ALLOWED_FILES: [&str; 4] = [
    "diagnosis/src/status/released.rs",
    "meta/src/error.rs",
    "model/src/error/wire.rs",
    "replication/src/notice.rs",
];

/// The most calls that these files may have together.
const MAX_ALLOWED_CALLS: usize = 10;

fn is_phrase(literal: &str) -> bool {
    let has_two_words =
        |window: &[u8]| matches!(window, [b'a'..=b'z' | b',' | b';', b' ', b'a'..=b'z' | b'(']);
    literal.starts_with('"') && literal.as_bytes().windows(3).any(has_two_words)
}

/// The tokens of some code in a flat list, with `(` and `)` around every group.
fn flatten(code: TokenStream) -> Vec<String> {
    let words = code.into_iter().flat_map(|token| match token {
        TokenTree::Group(group) => {
            [vec!["(".into()], flatten(group.stream()), vec![")".into()]].concat()
        }
        token => vec![token.to_string()],
    });
    words.collect()
}

/// The names of the constants that hold a phrase.
fn phrase_constants(tokens: &[String]) -> impl Iterator<Item = &String> {
    let is_definition = |it: &&[String]| it[1..5] == [":", "&", "str", "="] && is_phrase(&it[5]);
    tokens.windows(6).filter(is_definition).map(|definition| &definition[0])
}

/// The phrases, and the `constants`, that are the pattern of a call.
fn patterns<'a>(tokens: &'a [String], constants: &[&String]) -> Vec<&'a String> {
    let mut found = Vec::new();
    for (index, call) in tokens.windows(3).enumerate() {
        if call[0] == "." && METHODS.split(' ').any(|name| name == call[1]) && call[2] == "(" {
            let mut argument = tokens[index + 3..].iter().take_while(|it| *it != ")" && *it != ",");
            found.extend(argument.find(|token| is_phrase(token) || constants.contains(token)));
        }
    }
    found
}

#[test]
fn literals_and_constants_are_found() {
    let code = r#"const A: &str = "is full"; const B: &str = "x-amz";
        a.contains(b::A); a.contains(B); a.replace(&format!("no {b} left now"), ""); a.replace("-", "a b");"#;
    let tokens = flatten(code.parse().unwrap());
    let constants = Vec::from_iter(phrase_constants(&tokens));
    assert_eq!(patterns(&tokens, &constants), ["A", "\"no {b} left now\""]);
}

#[test]
fn no_code_reads_the_products_sentences() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut unread: Vec<_> =
        crates.read_dir().unwrap().map(|entry| entry.unwrap().path().join("src")).collect();
    let mut sources = Vec::new();
    while let Some(path) = unread.pop() {
        let file = path.strip_prefix(crates).unwrap().to_str().unwrap().to_owned();
        let is_exempt = EXEMPT_CRATES.iter().any(|name| Path::new(&file).starts_with(name));
        if is_exempt || file.contains("test") || file.contains("/manual") {
            continue;
        }
        if path.is_dir() {
            unread.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if file.ends_with(".rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            let product = text.split("mod tests {").next().unwrap();
            sources.push((file, flatten(product.parse().unwrap())));
        }
    }
    let constants = Vec::from_iter(sources.iter().flat_map(|(_, tokens)| phrase_constants(tokens)));
    let (mut allowed, mut faults) = (Vec::new(), Vec::new());
    for (file, tokens) in &sources {
        let list = if ALLOWED_FILES.contains(&file.as_str()) { &mut allowed } else { &mut faults };
        list.extend(patterns(tokens, &constants).iter().map(|phrase| format!("{file}: {phrase}")));
    }
    assert!(
        faults.is_empty(),
        "pass these facts as a type, such as a `model::Cause`:\n{}",
        faults.join("\n")
    );
    assert!(allowed.len() <= MAX_ALLOWED_CALLS, "too many exceptions:\n{}", allowed.join("\n"));
}
