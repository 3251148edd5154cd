//! Checks the `CAIRN_` variables as strictly as the settings file, and undoes what `.env` files leave in their values.

use clap::{
    Arg, ArgMatches, Command,
    error::{ContextKind, ContextValue},
    parser::ValueSource,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

const PREFIX: &str = "CAIRN_";

/// The variables without a flag. They declare a key and buckets, for the daemons that take `CAIRN_APPLY`.
const DECLARING: [&str; 5] = [
    "CAIRN_S3_ACCESS_KEY",
    "CAIRN_S3_ACCESS_KEY_FILE",
    "CAIRN_S3_SECRET_KEY",
    "CAIRN_S3_SECRET_KEY_FILE",
    "CAIRN_S3_BUCKETS",
];

/// Empty, these stay errors: a server without its list would create a second cluster.
const NEVER_EMPTY: [&str; 2] = ["CAIRN_JOIN", "CAIRN_PEERS"];

/// Commands read these, and they run in a daemon's container.
const FOR_COMMANDS: &str = "ACCOUNT CREDENTIALS CREDENTIALS_DIRS TIMEOUT TOKEN";

/// The prefix of the variables that the project's tests and scripts set.
const FOR_TESTS: &str = "CAIRN_TEST_";

/// The names that MinIO's variables suggest, with the real ones.
const GUESSES: [(&str, &str); 5] = [
    ("CAIRN_ROOT_USER", "CAIRN_S3_ACCESS_KEY"),
    ("CAIRN_ROOT_PASSWORD", "CAIRN_S3_SECRET_KEY"),
    ("CAIRN_DEFAULT_BUCKETS", "CAIRN_S3_BUCKETS"),
    ("CAIRN_ADDRESS", "CAIRN_S3_LISTEN"),
    ("CAIRN_CONSOLE_ADDRESS", "CAIRN_CONSOLE_LISTEN"),
];

/// The `CAIRN_` variables that are set, in either case.
pub struct Variables(BTreeMap<String, String>);

/// The variables of one run of a command.
pub struct VariableUse {
    set: BTreeMap<String, String>,
    /// The variables of all commands.
    known: BTreeSet<String>,
    /// The variables of this command.
    accepted: BTreeSet<String>,
    /// The variables that no flag overrides, with the names of their flags.
    in_effect: BTreeMap<String, String>,
    command: String,
}

/// A value without the blanks, the carriage return and the quotes that `--env-file` keeps. A path that exists with them
/// stays as it is, because a store may be there.
pub fn cleaned(value: &str) -> &str {
    let trimmed = value.trim();
    let clean = unquoted(trimmed).map_or(trimmed, str::trim);
    let exists = |item: &str| !clean.contains(item) && Path::new(item).exists();
    let is_literal = value.split(',').any(exists);
    if is_literal { value } else { clean }
}

/// The text between quotes at both ends.
pub fn unquoted(value: &str) -> Option<&str> {
    let between = |quote: char| {
        let inner = value.strip_prefix(quote)?.strip_suffix(quote)?;
        (!inner.contains(quote)).then_some(inner)
    };
    between('"').or_else(|| between('\''))
}

impl Variables {
    pub fn of_process() -> Self {
        let all = std::env::vars_os();
        // `clap` takes a value that is not UTF-8 as it is.
        let text =
            all.filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        Self(text.filter(|(name, _)| name.to_ascii_uppercase().starts_with(PREFIX)).collect())
    }

    /// Makes a command take the [`cleaned`] values, and treat an empty variable as unset.
    pub fn clean(&self, command: Command) -> Command {
        if self.0.values().all(|value| !value.is_empty() && cleaned(value) == value) {
            return command;
        }
        command.mut_args(|arg| self.clean_arg(arg)).mut_subcommands(|inner| self.clean(inner))
    }

    /// `clap` reads a variable itself, so a cleaned value takes the place of the default.
    fn clean_arg(&self, arg: Arg) -> Arg {
        let Some((name, value)) = variable_of(&arg).and_then(|name| self.0.get_key_value(name))
        else {
            return arg;
        };
        match cleaned(value) {
            "" if !NEVER_EMPTY.contains(&name.as_str()) => arg.env(None::<&'static str>),
            clean if clean == value => arg,
            clean => {
                let clean: &'static str = clean.to_owned().leak();
                let arg = arg.env(None::<&'static str>).required(false);
                arg.default_value(clean).hide_default_value(true)
            }
        }
    }

    /// The variable that has the value which `clap` has rejected. `command` is not [cleaned](Self::clean).
    pub fn rejected(&self, command: &Command, error: &clap::Error) -> Option<String> {
        let text = |kind| match error.get(kind) {
            Some(ContextValue::String(text)) => Some(text.as_str()),
            _ => None,
        };
        let flag = text(ContextKind::InvalidArg)?.split([' ', '[']).next()?;
        let mut args = Vec::new();
        collect_args(command, &mut args);
        let rejected = text(ContextKind::InvalidValue).unwrap_or_default();
        let has_flag = |arg: &&Arg| arg.get_long() == flag.strip_prefix("--");
        let mut names = args
            .into_iter()
            .filter(has_flag)
            .filter(|arg| !is_on_command_line(arg))
            .filter_map(variable_of);
        let has_value =
            |name: &&str| self.0.get(*name).is_some_and(|value| value.contains(rejected));
        names.find(has_value).map(str::to_owned)
    }

    /// `root` is not [cleaned](Self::clean).
    pub fn used_by(self, root: &Command, mut matches: &ArgMatches) -> VariableUse {
        let mut all = Vec::new();
        collect_args(root, &mut all);
        let known = all.into_iter().filter_map(variable_of).chain(DECLARING);
        let mut used = VariableUse {
            set: self.0,
            known: known.map(str::to_owned).collect(),
            accepted: BTreeSet::new(),
            in_effect: BTreeMap::new(),
            command: matches.subcommand_name().unwrap_or_default().to_owned(),
        };
        let mut command = root;
        loop {
            for arg in command.get_arguments() {
                let Some(name) = variable_of(arg) else { continue };
                used.accepted.insert(name.to_owned());
                let source = matches.value_source(arg.get_id().as_str());
                if used.set.contains_key(name) && source != Some(ValueSource::CommandLine) {
                    let flag = arg.get_long().unwrap_or_default();
                    used.in_effect.insert(name.to_owned(), flag.to_owned());
                }
            }
            let Some((name, inner_matches)) = matches.subcommand() else { break };
            let Some(inner) = command.find_subcommand(name) else { break };
            command = inner;
            matches = inner_matches;
        }
        if used.accepted.contains("CAIRN_APPLY") {
            used.accepted.extend(DECLARING.map(str::to_owned));
        }
        used
    }
}

impl VariableUse {
    /// A daemon's warnings. `referenced` are the variables that its declarations have read.
    pub fn daemon_warnings(&self, referenced: &BTreeSet<String>) -> Vec<String> {
        let warning = |(name, value): (&String, &String)| {
            if self.accepted.contains(name) {
                value_warning(name, value)
            } else if referenced.contains(name) || is_for_others(name, value) {
                None
            } else if self.known.contains(name) {
                Some(format!("{name} is ignored: `cairn {}` has no such setting", self.command))
            } else {
                Some(unknown_warning(name, nearest(name, &self.known, name.len() / 3)))
            }
        };
        self.set.iter().filter_map(warning).collect()
    }

    /// The notes of a command that is no daemon. A shell has variables for other commands too, so only a likely
    /// misspelling counts.
    pub fn command_notes(&self) -> Vec<String> {
        let note = |(name, value): (&String, &String)| {
            if self.in_effect.contains_key(name) {
                value_warning(name, value)
            } else if self.known.contains(name) || is_for_others(name, value) {
                None
            } else {
                nearest(name, &self.accepted, 2).map(|meant| unknown_warning(name, Some(meant)))
            }
        };
        self.set.iter().filter_map(note).map(|text| format!("note: {text}")).collect()
    }

    /// Adds to an error in a daemon's settings the variables whose flag or value it mentions.
    pub fn name_in(&self, error: anyhow::Error) -> anyhow::Error {
        let message = format!("{error:#}");
        let is_mentioned = |name: &str, flag: &str| {
            mentions(&message, flag, self.set.get(name).map_or("", |value| cleaned(value)))
        };
        let unnamed = self.in_effect.iter().filter(|(name, _)| !message.contains(*name));
        let names: Vec<_> = unnamed
            .filter(|(name, flag)| is_mentioned(name, flag))
            .map(|(name, _)| name.as_str())
            .collect();
        if names.is_empty() { error } else { error.context(names.join(", ")) }
    }
}

/// Whether an error is about a setting. The settings are validated without knowing where their values came from.
fn mentions(message: &str, flag: &str, value: &str) -> bool {
    let lowercase = message.to_lowercase();
    let words: BTreeSet<_> = lowercase.split([' ', '\n', '(', ')', '`', ',', ';']).collect();
    let has_name = flag.split('-').all(|word| words.contains(word));
    let has_item = |item: &str| {
        // Several listeners can have the address that picks a free port.
        let is_distinct = item.len() > 3 && item.contains([':', '/', '.']) && !item.ends_with(":0");
        let is_set_off = [format!("{item:?}"), format!(" {item}:"), format!(" {item};")];
        is_set_off.iter().any(|text| message.contains(text))
            || is_distinct && message.contains(item)
            || has_name && words.contains(item)
    };
    words.contains(format!("--{flag}").as_str())
        || has_name && flag.contains('-')
        || value.split(',').map(str::trim).any(has_item)
}

/// Whether the command line has a flag, under any of its long names.
fn is_on_command_line(arg: &Arg) -> bool {
    let mut names = arg.get_all_aliases().unwrap_or_default();
    names.extend(arg.get_long());
    std::env::args_os().any(|word| {
        let word = word.to_string_lossy();
        let flag = word.split('=').next().unwrap_or_default();
        names.iter().any(|name| flag.strip_prefix("--") == Some(*name))
    })
}

fn variable_of(arg: &Arg) -> Option<&str> {
    arg.get_env()?.to_str()
}

fn collect_args<'a>(command: &'a Command, args: &mut Vec<&'a Arg>) {
    args.extend(command.get_arguments());
    command.get_subcommands().for_each(|inner| collect_args(inner, args));
}

/// No warning has the value, which may be a secret.
fn value_warning(name: &str, value: &str) -> Option<String> {
    let clean = cleaned(value);
    let is_secret = DECLARING.contains(&name) && name.ends_with("_KEY");
    let text = if clean.is_empty() {
        "is empty, and counts as unset"
    } else if is_secret {
        return None;
    } else if clean == value && (value.trim() != value || unquoted(value).is_some()) {
        "has quotes or blanks at its ends. They count, because a path of that name exists"
    } else if clean != value.trim() && clean != value {
        "has quotes at both ends, which are dropped"
    } else {
        return None;
    };
    Some(format!("{name} {text}"))
}

fn unknown_warning(name: &str, meant: Option<&str>) -> String {
    let name = name.escape_debug();
    match meant {
        Some(meant) => {
            format!("{name} is ignored: there is no such variable; did you mean {meant}?")
        }
        None => format!("{name} is ignored: there is no such variable; `--help` lists them"),
    }
}

/// Whether a variable is meant for a command or a test, or comes from a Kubernetes service whose name begins with
/// `cairn`.
fn is_for_others(name: &str, value: &str) -> bool {
    let Some(rest) = name.strip_prefix(PREFIX) else { return false };
    let is_for_command = FOR_COMMANDS.split(' ').any(|listed| listed == rest);
    let is_service = name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT");
    let is_link = name.ends_with("_PORT") && value.contains("://")
        || name.split("_PORT_").skip(1).any(|end| end.starts_with(|c: char| c.is_ascii_digit()));
    is_service || is_link || is_for_command || name.starts_with(FOR_TESTS)
}

/// The name with the fewest edits, if it needs at most `limit`.
fn nearest<'a>(name: &str, names: &'a BTreeSet<String>, limit: usize) -> Option<&'a str> {
    let name = name.to_ascii_uppercase();
    let guess = GUESSES.iter().find(|(guessed, _)| *guessed == name);
    if let Some(meant) = guess.and_then(|(_, meant)| names.get(*meant)) {
        return Some(meant);
    }
    let distances = names.iter().map(|other| (edit_distance(&name, other), other.as_str()));
    distances.min().filter(|(distance, _)| *distance <= limit).map(|(_, other)| other)
}

/// The Levenshtein distance.
fn edit_distance(one: &str, other: &str) -> usize {
    let mut row: Vec<usize> = (0..=other.len()).collect();
    for (i, a) in one.bytes().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, b) in other.bytes().enumerate() {
            let replaced = diagonal + usize::from(a != b);
            diagonal = row[j + 1];
            row[j + 1] = replaced.min(diagonal + 1).min(row[j] + 1);
        }
    }
    row[other.len()]
}

#[cfg(test)]
mod tests {
    use super::is_for_others;

    #[test]
    fn variables_of_commands_and_tests_are_not_unknown() {
        for name in ["CAIRN_TEST_BIN", "CAIRN_ACCOUNT"] {
            assert!(is_for_others(name, "value"), "{name}");
        }
        for name in ["CAIRN_BIN", "CAIRN_TEST", "CAIRN_ACCOUNTS"] {
            assert!(!is_for_others(name, "value"), "{name}");
        }
    }
}
