//! Checks the `CAIRN_` variables as strictly as the settings file, and undoes what `.env` files leave in their values.

use super::SettingsFile;
use clap::{
    Arg, ArgMatches, Command,
    error::{ContextKind, ContextValue},
    parser::ValueSource,
};
use operate::apply::{cleaned, unquoted};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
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

/// A login with an access key, which commands use if they are given no credentials file.
const KEY_LOGIN: [&str; 4] =
    ["CAIRN_ACCESS_KEY", "CAIRN_SECRET_KEY", "CAIRN_ADDRESS", "CAIRN_PUBLIC_KEY"];

/// The prefix of the variables that the project's tests and scripts set.
const FOR_TESTS: &str = "CAIRN_TEST_";

/// The names that MinIO's variables suggest, with the real ones.
const GUESSES: [(&str, &str); 7] = [
    ("CAIRN_ACCESS_KEY", "CAIRN_S3_ACCESS_KEY"),
    ("CAIRN_SECRET_KEY", "CAIRN_S3_SECRET_KEY"),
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
    /// The flags that neither the command line nor a variable sets.
    unset_flags: BTreeSet<String>,
    /// The settings file.
    file: Option<PathBuf>,
    command: String,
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
            unset_flags: BTreeSet::new(),
            file: None,
            command: matches.subcommand_name().unwrap_or_default().to_owned(),
        };
        let mut command = root;
        loop {
            for arg in command.get_arguments() {
                let Some(name) = variable_of(arg) else { continue };
                used.accepted.insert(name.to_owned());
                let source = matches.value_source(arg.get_id().as_str());
                if source.is_none() {
                    used.unset_flags.extend(arg.get_long().map(str::to_owned));
                } else if name == "CAIRN_CONFIG" {
                    used.file = matches.get_one::<PathBuf>(arg.get_id().as_str()).cloned();
                }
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
            } else if KEY_LOGIN.contains(&name.as_str()) {
                let meant = nearest(name, &self.accepted, 0);
                let guess =
                    meant.map(|meant| format!("; did you mean {meant}?")).unwrap_or_default();
                Some(format!(
                    "{name} is ignored: only commands and libraries log in with it{guess}"
                ))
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
            } else if KEY_LOGIN.contains(&name.as_str()) {
                self.ignored_login_note(name)
            } else if self.known.contains(name) || is_for_others(name, value) {
                None
            } else {
                nearest(name, &self.accepted, 2).map(|meant| unknown_warning(name, Some(meant)))
            }
        };
        self.set.iter().filter_map(note).map(|text| format!("note: {text}")).collect()
    }

    fn ignored_login_note(&self, name: &str) -> Option<String> {
        let is_set = |name: &str| self.set.get(name).is_some_and(|value| !value.is_empty());
        if !is_set(name) || !self.accepted.contains("CAIRN_CREDENTIALS") {
            return None;
        }
        let has_file = !self.unset_flags.contains("credentials");
        match name {
            "CAIRN_ACCESS_KEY" if has_file => {
                Some(format!("{name} is ignored: --credentials or CAIRN_CREDENTIALS names a file"))
            }
            "CAIRN_ADDRESS" | "CAIRN_PUBLIC_KEY" if !is_set("CAIRN_ACCESS_KEY") => {
                Some(format!("{name} is ignored: CAIRN_ACCESS_KEY is not set"))
            }
            _ => None,
        }
    }

    /// Adds to a daemon's error the variables and the keys of the settings file that it is about.
    pub fn name_in(&self, error: anyhow::Error) -> anyhow::Error {
        let message = without_commands(&format!("{error:#}"));
        // A plain message describes the store. Its paths and addresses say where, and are not the fault.
        let is_plain = error.chain().count() == 1 && (error.is::<String>() || error.is::<&str>());
        let is_mentioned = |name: &str, flag: &str| {
            let value = self.set.get(name).map_or("", |value| cleaned(value));
            names_flag(&message, flag) || !is_plain && mentions(&message, flag, value)
        };
        let unnamed = self.in_effect.iter().filter(|(name, _)| !message.contains(*name));
        let mut names: Vec<_> = unnamed
            .filter(|(name, flag)| is_mentioned(name, flag))
            .map(|(name, _)| name.clone())
            .collect();
        names.extend(self.keys_in(&message));
        if names.is_empty() { error } else { error.context(names.join(", ")) }
    }

    /// The keys in effect in the settings file whose flags a message names in their place.
    fn keys_in(&self, message: &str) -> Vec<String> {
        let Some(path) = &self.file else { return Vec::new() };
        // A pipe has been read already, and would block.
        let text = path.is_file().then(|| std::fs::read(path).ok()).flatten();
        let text = text.and_then(|bytes| model::text::decode(&bytes).ok()).unwrap_or_default();
        let file: toml::Table = text.parse().unwrap_or_default();
        let mut keys = Vec::new();
        for (section, flags) in SettingsFile::flags() {
            let is_for_another_daemon =
                ["server", "meta", "chunk"].contains(&section) && section != self.command;
            let Some(table) = file.get(section).filter(|_| !is_for_another_daemon) else {
                continue;
            };
            for (key, arg) in flags {
                let flag = arg.get_long().unwrap_or_default();
                let is_in_effect = table.get(key).is_some() && self.unset_flags.contains(flag);
                let is_named =
                    message.contains(&format!("({key})")) || message.contains(&format!("`{key}`"));
                if is_in_effect && names_flag(message, flag) && !is_named {
                    keys.push(format!("`{key}` in [{section}] of {}", path.display()));
                }
            }
        }
        keys
    }
}

/// A message without the commands that it advises, whose flags and values are not the daemon's.
fn without_commands(message: &str) -> String {
    let is_command = |text: &&str| text.trim_start().starts_with("cairn ");
    let lines = Vec::from_iter(message.lines().filter(|line| !is_command(line))).join("\n");
    Vec::from_iter(lines.split('`').filter(|part| !is_command(part))).join("`")
}

fn names_flag(message: &str, flag: &str) -> bool {
    let mut words = message.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
    words.any(|word| word.strip_prefix("--") == Some(flag))
}

/// Whether an error has a setting's name or value. The settings are validated without knowing where their values came
/// from.
fn mentions(message: &str, flag: &str, value: &str) -> bool {
    let lowercase = message.to_lowercase();
    let words: BTreeSet<_> = lowercase.split([' ', '\n', '(', ')', '`', ',', ';']).collect();
    let has_name = flag.split('-').all(|word| words.contains(word));
    let has_item = |item: &str| {
        // Several listeners can have the address that picks a free port.
        let is_distinct = item.len() > 3 && item.contains([':', '/', '.']) && !item.ends_with(":0");
        // The port 900 is not the port 9000, and /disks/a is not /disks/ab.
        let ends_there = |(at, _): (usize, &str)| {
            !message[at + item.len()..].starts_with(char::is_alphanumeric) || item.ends_with('/')
        };
        let is_set_off = [format!("{item:?}"), format!(" {item}:"), format!(" {item};")];
        is_set_off.iter().any(|text| message.contains(text))
            || is_distinct && message.match_indices(item).any(ends_there)
            || has_name && words.contains(item)
    };
    has_name && flag.contains('-') || value.split(',').map(str::trim).any(has_item)
}

/// Whether the command line has a flag.
fn is_on_command_line(arg: &Arg) -> bool {
    std::env::args_os().any(|word| {
        let word = word.to_string_lossy();
        let flag = word.split('=').next().unwrap_or_default();
        flag.strip_prefix("--").is_some_and(|name| arg.get_long() == Some(name))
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
    let distances =
        names.iter().map(|other| (model::text::edit_distance(&name, other), other.as_str()));
    distances.min().filter(|(distance, _)| *distance <= limit).map(|(_, other)| other)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::{chain, usage};

    fn blamed(error: anyhow::Error) -> String {
        let set = [("CAIRN_LISTEN", "listen", "127.0.0.1:780"), ("CAIRN_DATA", "data", "/store")];
        let variables = VariableUse {
            set: set.map(|(name, _, value)| (name.to_owned(), value.to_owned())).into(),
            known: BTreeSet::new(),
            accepted: BTreeSet::new(),
            in_effect: set.map(|(name, flag, _)| (name.to_owned(), flag.to_owned())).into(),
            unset_flags: BTreeSet::new(),
            file: None,
            command: "server".to_owned(),
        };
        let message = chain(&error);
        chain(&variables.name_in(error)).replace(&message, "")
    }

    #[test]
    fn only_a_variable_at_fault_is_named() {
        let advice = "run `cairn restore FILE --data /store/meta --address 127.0.0.1:780`";
        assert_eq!(blamed(usage!("there is no metadata: {advice}")), "");
        assert_eq!(blamed(anyhow::anyhow!("the metadata in /store/meta is missing: {advice}")), "");
        assert_eq!(blamed(usage!("127.0.0.1:7800 is in use")), "");
        assert_eq!(blamed(usage!("127.0.0.1:780 is in use")), "CAIRN_LISTEN: ");
        assert_eq!(blamed(anyhow::anyhow!("choose another with --data.")), "CAIRN_DATA: ");
    }

    #[test]
    fn an_ignored_login_is_reported() {
        let names = |list: &[&str]| list.iter().map(|name| (*name).to_owned()).collect();
        let variables = |set: &[&str], accepted: &[&str], unset_flags: &[&str]| VariableUse {
            set: set.iter().map(|name| ((*name).to_owned(), "value".to_owned())).collect(),
            known: BTreeSet::new(),
            accepted: names(accepted),
            in_effect: BTreeMap::new(),
            unset_flags: names(unset_flags),
            file: None,
            command: String::new(),
        };
        let notes =
            |set, unset| variables(set, &["CAIRN_CREDENTIALS"], unset).command_notes().concat();
        assert_eq!(notes(&KEY_LOGIN, &["credentials"]), "");
        assert!(notes(&KEY_LOGIN, &[]).contains("CAIRN_ACCESS_KEY is ignored"));
        assert!(notes(&["CAIRN_ADDRESS"], &["credentials"]).contains("CAIRN_ADDRESS is ignored"));

        let server = variables(&["CAIRN_ACCESS_KEY"], &DECLARING, &[]);
        let warning = server.daemon_warnings(&BTreeSet::new()).concat();
        assert!(
            warning.ends_with("log in with it; did you mean CAIRN_S3_ACCESS_KEY?"),
            "{warning}"
        );
    }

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
