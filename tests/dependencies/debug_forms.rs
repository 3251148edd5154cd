//! No message shows a Rust debug form, such as `Some(Kind { .. })`.
//!
//! The debug form of a text is that text in quotes, and that of a duration is like `1.5s`. Both may be shown. This test
//! reads the source and knows no types, so it goes by the values' names. It does not see the messages of libraries.

use proc_macro2::{TokenStream, TokenTree};
use std::path::Path;

const TEXTS: &str = "address argument arn designator domain entry excerpt filter id item key meant name number \
    operator origin path peer port prefix raw s sid suffix text unknown url value";

const DURATIONS: &str = "CALL_TIMEOUT COPY_TIMEOUT QUEUE_TIMEOUT REQUEST_TIMEOUT STALL_TIMEOUT TIMEOUT \
    VERIFY_TIMEOUT after backoff deadline limit max min pause settle_time shutdown_timeout takeover_delay timeout wait";

/// The files in which `{:?}` takes a text or a duration as its argument, or whose debug forms are only compared,
/// hashed, or single words.
const EXEMPT_FILES: &str = "cairn/src/command/auth/iam/check.rs \
    cairn/src/manual cairn/src/minio/variables.rs \
    chunk/src/volume/startup.rs client/src/credentials.rs \
    client/src/rpc/metadata.rs console/src/reply.rs import/src/settings.rs \
    meta/src/node/login_throttle.rs meta/src/worker/status.rs model/src/auth/user.rs \
    model/src/cluster/location.rs model/src/data/chunk.rs model/src/id.rs model/src/policy.rs \
    model/src/trace.rs python/src/connector.rs s3/src/access/policy/actions.rs \
    s3/src/access/policy/mod.rs s3/src/access/policy/principal.rs";

/// These report bugs, to developers.
const PANICS: [&str; 6] =
    ["assert", "assert_eq", "assert_ne", "debug_assert", "panic", "unreachable"];

/// The names in `{name:?}`, and in the fields `?name` of log lines. `{:?}` has the empty name.
fn debug_names(code: TokenStream, names: &mut Vec<String>) {
    let tokens: Vec<_> = code.into_iter().collect();
    let text_before =
        |index: usize, distance: usize| match tokens.get(index.checked_sub(distance)?)? {
            TokenTree::Group(_) => Some(String::new()),
            token => Some(token.to_string()),
        };
    for (index, token) in tokens.iter().enumerate() {
        match token {
            TokenTree::Group(group) => {
                let is_panic = text_before(index, 2).is_some_and(|name| PANICS.contains(&&*name));
                if !is_panic {
                    debug_names(group.stream(), names);
                }
            }
            TokenTree::Literal(literal) => {
                let text = literal.to_string();
                let placeholders = text.split('{').skip(1).filter_map(|rest| rest.split_once('}'));
                let debug = placeholders.filter(|(inside, _)| inside.ends_with('?'));
                names.extend(
                    debug.filter_map(|(inside, _)| Some(inside.split_once(':')?.0.to_owned())),
                );
            }
            TokenTree::Punct(sign)
                if sign.as_char() == '?'
                    && text_before(index, 1)
                        .is_none_or(|before| before == "," || before == "=") =>
            {
                let value = tokens[index + 1..].iter().map(ToString::to_string);
                names.extend(value.take_while(|text| text != ",").last());
            }
            _ => {}
        }
    }
}

#[test]
fn both_ways_to_ask_for_a_debug_form_are_found() {
    let code = r#"warn!(?a, b = ?self.c, d = e()?, "{f:?} {g} {:#?}", h); assert!(i, "{j:?}");"#;
    let mut names = Vec::new();
    debug_names(code.parse().unwrap(), &mut names);
    assert_eq!(names, ["a", "c", "f", ""]);
}

#[test]
fn only_texts_and_durations_are_shown_in_their_debug_form() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let has = |list: &str, word: &str| list.split_whitespace().any(|listed| listed == word);
    let mut unread: Vec<_> =
        crates.read_dir().unwrap().map(|entry| entry.unwrap().path().join("src")).collect();
    let mut faults = Vec::new();
    while let Some(path) = unread.pop() {
        let file = path.strip_prefix(crates).unwrap().to_str().unwrap();
        if file.contains("test") || has(EXEMPT_FILES, file) {
            continue;
        }
        if path.is_dir() {
            unread.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if file.ends_with(".rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            let mut names = Vec::new();
            debug_names(text.split("mod tests {").next().unwrap().parse().unwrap(), &mut names);
            names.retain(|name| !has(TEXTS, name) && !has(DURATIONS, name));
            faults.extend(names.iter().map(|name| format!("{file}: {{{name}:?}}")));
        }
    }
    assert!(
        faults.is_empty(),
        "show these values in words, or add the name of a text or a duration to this test:\n{}",
        faults.join("\n")
    );
}
