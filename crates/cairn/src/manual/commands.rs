//! `commands.md`, from the grammar.

use super::{DAEMONS, check_page, describe, grammar, markdown, table_header, table_row, variable};
use clap::{Arg, Command};

#[test]
fn the_page_of_commands_is_current() {
    let root = grammar();
    // `storage-policy` has the options of all commands that contact a cluster, and none of its own.
    let client = root.find_subcommand("storage-policy").unwrap();
    let global: Vec<&Arg> = client.get_arguments().filter(|arg| arg.is_global_set()).collect();
    let mut page = format!("## Global options\n\n{}", options(&global));
    page += &section(&root, "cairn", &global);
    check_page("commands.md", &page);
}

/// The section of a command, followed by those of its subcommands.
fn section(command: &Command, path: &str, global: &[&Arg]) -> String {
    let mut text = format!("## {path}\n\n");
    if let Some(about) = command.get_long_about().or(command.get_about()) {
        text += &format!("{}.\n\n", markdown(&about.to_string()).trim_end_matches('.'));
    }
    let aliases: Vec<&str> = command.get_all_aliases().collect();
    if !aliases.is_empty() {
        text += &format!("Aliases: `{}`\n\n", aliases.join("`, `"));
    }
    let usage = command.clone().render_usage().to_string();
    text += &format!("```text\n{}\n```\n\n", usage.trim());

    let subcommands: Vec<(String, &Command)> = command
        .get_subcommands()
        .filter(|sub| sub.get_name() != "help" && !sub.is_hide_set())
        .map(|sub| (format!("{path} {}", sub.get_name()), sub))
        .collect();
    if !subcommands.is_empty() {
        text += &table_header(&["Command", "Description"]);
        for (name, sub) in &subcommands {
            let link = format!("[{name}](#{})", name.replace(' ', "-"));
            let about = sub.get_about().map(ToString::to_string).unwrap_or_default();
            text += &table_row(&[&link, &markdown(&about)]);
        }
        text.push('\n');
    } else if path.strip_prefix("cairn ").is_some_and(|name| DAEMONS.contains(&name)) {
        text += "The options are listed in [Settings](settings.md).\n\n";
    } else {
        let own: Vec<&Arg> = command
            .get_arguments()
            .filter(|arg| !arg.is_hide_set() && arg.get_long() != Some("help"))
            .filter(|arg| {
                !arg.is_global_set() || global.iter().all(|other| other.get_id() != arg.get_id())
            })
            .collect();
        text += &options(&own);
    }

    if let Some(help) = command.get_after_long_help().or(command.get_after_help()) {
        text += &paragraphs(&help.to_string());
    }
    for (name, sub) in &subcommands {
        text += &section(sub, name, global);
    }
    text
}

fn options(args: &[&Arg]) -> String {
    if args.is_empty() {
        return String::new();
    }
    let mut table = table_header(&["Argument", "Description"]);
    for arg in args {
        let short = arg.get_short().filter(|_| arg.get_long().is_some());
        let short = short.map(|letter| format!("-{letter}, ")).unwrap_or_default();
        let mut description = describe(arg);
        if let Some(name) = variable(arg) {
            description += &format!(" [env: `{name}`]");
        }
        for alias in arg.get_visible_aliases().unwrap_or_default() {
            description += &format!(" [alias: `--{alias}`]");
        }
        table += &table_row(&[&format!("`{short}{arg}`"), &description]);
    }
    table.push('\n');
    table
}

/// The text that follows the options in a help. Indented lines become code blocks.
fn paragraphs(help: &str) -> String {
    let help = help.replace("Example: ", "Example:\n  ");
    let lines: Vec<&str> = help.lines().collect();
    let mut text = String::new();
    for group in lines.chunk_by(|a, b| a.starts_with(' ') && b.starts_with(' ')) {
        if group[0].starts_with(' ') {
            let code: Vec<&str> =
                group.iter().copied().map(|line| line.strip_prefix("  ").unwrap_or(line)).collect();
            text += &format!("```text\n{}\n```\n\n", code.join("\n"));
        } else if !group[0].is_empty() {
            text += &format!("{}\n\n", markdown(group[0]));
        }
    }
    text
}
