//! The layout of the help. Groups the commands, and joins the lines of each paragraph so that `clap` can wrap it for
//! the terminal.

/// A line of prose with at least this many characters continues on the next line.
const MIN_WRAPPED_LINE_LEN: usize = 80;

/// The headings of `cairn --help`, with their commands.
pub(super) const GROUPS: [(&str, &[&str]); 8] = [
    ("Files", &["ls", "cp", "mv", "rm", "find", "share"]),
    ("Check", &["status", "alert"]),
    ("Run", &["server", "meta", "chunk", "gateway", "ready"]),
    ("Data", &["bucket", "object", "account", "storage-policy", "import", "replication", "remote"]),
    ("Access", &["user", "key", "iam", "kms", "apply", "console", "secret"]),
    (
        "Operate",
        &[
            "cluster",
            "top",
            "trace",
            "redundancy",
            "volume",
            "host",
            "rebalance",
            "worker",
            "usage",
            "garbage",
            "member",
            "token",
            "join",
        ],
    ),
    ("Recover", &["backup", "restore", "recovery"]),
    ("Other", &["completions", "manual", "help"]),
];

/// Finishes the top-level command: groups its commands, and puts each paragraph on one line.
pub fn with_help_layout(command: clap::Command) -> clap::Command {
    let template = grouped_template(&command);
    super::details::with_details(join_paragraphs(command), "cairn").help_template(template)
}

/// `clap` has only one heading for commands, so the template lists the commands itself. `clap` does not wrap these
/// lines.
fn grouped_template(command: &clap::Command) -> String {
    let styles = command.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let mut lines = vec!["{about-with-newline}\n{usage-heading} {usage}".to_owned()];
    for (heading, names) in GROUPS {
        lines.push(format!("\n{header}{heading}:{header:#}"));
        for name in names {
            // `clap` adds the `help` command later.
            let text = match command.find_subcommand(name) {
                Some(subcommand) => description(subcommand),
                None => "Print the help of a command".to_owned(),
            };
            lines.push(format!("  {literal}{name:<14}{literal:#}  {text}"));
        }
    }
    lines.push(format!("\n{header}Options:{header:#}"));
    lines.push("{options}{after-help}".to_owned());
    lines.join("\n")
}

fn description(command: &clap::Command) -> String {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    command.get_visible_aliases().fold(about, |text, alias| format!("{text} [alias: {alias}]"))
}

/// Puts each paragraph on one line, in a command and all its subcommands.
fn join_paragraphs(command: clap::Command) -> clap::Command {
    let command = match command.get_after_help().map(|text| join_lines(&text.to_string())) {
        Some(text) => command.after_help(text),
        None => command,
    };
    command.mut_subcommands(join_paragraphs)
}

fn join_lines(text: &str) -> String {
    let (mut joined, mut is_continued) = (String::new(), false);
    for line in text.lines() {
        let is_prose = !(line.is_empty() || line.starts_with(' ') || line.starts_with("Example"));
        if !joined.is_empty() {
            joined.push(if is_prose && is_continued { ' ' } else { '\n' });
        }
        joined.push_str(line);
        is_continued = is_prose && line.len() >= MIN_WRAPPED_LINE_LEN;
    }
    joined
}
