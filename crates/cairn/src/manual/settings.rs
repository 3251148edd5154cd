//! `settings.md`, from the grammar and `deploy/cairn.toml`.
//!
//! In that file, the comment above a key ends with the key's variable, which identifies its flag.
//! A key without a variable exists only in the file, and its comment is its description.

use super::{
    DAEMONS, check_page, describe, grammar, markdown, table_header, table_row, template, variable,
};
use std::{collections::BTreeSet, mem::take};

/// Variables of daemons that have no key in the file.
const WITHOUT_KEY: [&str; 2] = ["CAIRN_CONFIG", "CAIRN_TRACE_ID"];

/// The daemons that read a section, given its header.
fn readers(header: &str) -> &'static [&'static str] {
    match header.split(['[', ']', '.']).find(|part| !part.is_empty()) {
        Some("server") => &["server"],
        Some("meta") => &["meta"],
        Some("chunk") => &["chunk"],
        Some("audit" | "metrics") => &["gateway", "meta", "server"],
        Some("s3") if header == "[s3]" => &["gateway", "meta", "server"],
        Some("gateway" | "s3" | "oidc" | "vault") => &["gateway", "server"],
        Some("alerts" | "metadata" | "policy") => &["meta", "server"],
        _ => &DAEMONS,
    }
}

#[test]
fn the_page_of_settings_is_current() {
    let root = grammar();
    let arguments = |daemon: &str| root.find_subcommand(daemon).unwrap().get_arguments();
    let example = template::complete();
    let (mut page, mut comment, mut header) = (String::new(), String::new(), "");
    let mut listed = BTreeSet::<(&str, &str)>::new();
    for line in example.lines().map(|line| line.strip_prefix("#: ").unwrap_or(line)) {
        if let Some(text) = line.strip_prefix('#') {
            comment += text;
        } else if line.starts_with('[') {
            header = line;
            page += &format!("\n## `{header}`\n\n{}\n\n", markdown(&take(&mut comment)));
            page += &table_header(&["Key", "Flag and variable", "Daemons", "Description"]);
        } else if let Some((key, value)) = line.split_once(" = ") {
            let text = take(&mut comment);
            let (mut flag, mut description) = ("file only".to_owned(), markdown(&text));
            let mut daemons = readers(header).to_vec();
            if let Some(name) =
                text.split(' ').next_back().filter(|word| word.starts_with("CAIRN_"))
            {
                daemons.clear();
                for &daemon in readers(header).iter().rev() {
                    let matching_arg = arguments(daemon).find(|arg| variable(arg) == Some(name));
                    let Some(arg) = matching_arg else { continue };
                    // The first section wins: a server's `listen` is not the one in `[gateway]`.
                    if listed.insert((daemon, variable(arg).unwrap())) {
                        daemons.insert(0, daemon);
                        flag = format!("`--{}`, `{name}`", arg.get_long().unwrap());
                        description = describe(arg);
                    }
                }
                assert!(!daemons.is_empty(), "{header} {key}: no daemon reads {name}");
            }
            assert!(!description.is_empty(), "{header} {key} needs a comment");
            let description = format!("{}. Example: `{value}`", description.trim_end_matches('.'));
            page += &table_row(&[&format!("`{key}`"), &flag, &daemons.join(", "), &description]);
        } else {
            comment.clear();
        }
    }
    for daemon in DAEMONS {
        for name in arguments(daemon).filter(|arg| !arg.is_hide_set()).filter_map(variable) {
            let is_known = listed.contains(&(daemon, name)) || WITHOUT_KEY.contains(&name);
            assert!(is_known, "deploy/cairn.toml lacks {name} for cairn {daemon}");
        }
    }
    check_page("settings.md", &page);
}
