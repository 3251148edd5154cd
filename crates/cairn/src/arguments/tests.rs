use super::*;
use clap::CommandFactory;
use std::{collections::BTreeSet, ffi::OsString, os::unix::ffi::OsStringExt};

fn parse(line: &str) -> Result<Cli, clap::Error> {
    Cli::try_parse_from(line.split_whitespace())
}

#[test]
fn the_grammar_is_valid() {
    Cli::command().debug_assert();
}

/// Calls `check` for every leaf command, with its full name.
fn for_each_leaf_command(
    command: &clap::Command,
    path: &str,
    check: &mut dyn FnMut(&clap::Command, &str),
) {
    let path = format!("{path} {}", command.get_name()).trim_start().to_owned();
    let subcommands: Vec<_> =
        command.get_subcommands().filter(|sub| sub.get_name() != "help").collect();
    if subcommands.is_empty() {
        check(command, &path);
    }
    for sub in subcommands {
        for_each_leaf_command(sub, &path, check);
    }
}

/// The example commands in a command's help, without pipes and redirections.
fn examples(command: &clap::Command) -> Vec<String> {
    let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let help = help.replace("\\\n", " ");
    let line = |line: &str| {
        // Pipes, redirections and `&&` are not part of the command.
        let command = &line[line.find("cairn ")?..];
        let end = command.find(['|', '>', '&']).unwrap_or(command.len());
        let is_command_line = line.contains("| cairn") || line.trim_start().starts_with("cairn");
        (is_command_line || line.contains("Example: cairn"))
            .then(|| command[..end].trim().to_owned())
    };
    let examples = help.find("Example").map(|at| &help[at..]).unwrap_or_default();
    examples.lines().filter_map(line).collect()
}

#[test]
fn every_command_has_a_description_and_a_valid_example() {
    for_each_leaf_command(&Cli::command(), "", &mut |command, path| {
        assert!(command.get_about().is_some(), "{path} has no description");
        let examples = examples(command);
        assert!(!examples.is_empty(), "{path} --help shows no example");
        let is_command_name = |name: &str| {
            let known_names = [command.get_name()].into_iter().chain(command.get_all_aliases());
            known_names.into_iter().any(|n| n == name)
        };
        for example in examples {
            let parsed = parse_with_urls(example.split_whitespace());
            assert!(parsed.is_ok(), "{example}: {}", parsed.unwrap_err());
            let depth = path.split(' ').count();
            let is_own_example =
                example.split_whitespace().nth(depth - 1).is_some_and(is_command_name);
            assert!(is_own_example, "{path} shows {example}");
        }
    });
}

#[test]
fn global_flags_are_accepted_anywhere() {
    let cli = parse("cairn object put c o - --json -a work --credentials f").unwrap();
    assert!(cli.global.json);
    let Command::Object(object) = cli.command else { panic!() };
    assert_eq!(object.scope.account, Some("work".into()));
    assert_eq!(object.scope.access.credentials, Some("f".into()));
    let ObjectAction::Put(put) = object.action else { panic!() };
    assert_eq!(put.file, Some(PathBuf::from("-")));
}

#[test]
fn every_command_accepts_a_trace_id_before_or_after_its_name() {
    let trace = |line: &str| {
        let Command::Object(object) = parse(line).unwrap().command else { panic!() };
        object.scope.access.trace.trace_id.map(|trace| trace.to_string())
    };
    for line in ["cairn --trace-id a object list c", "cairn object list c --trace-id a"] {
        assert_eq!(trace(line).as_deref(), Some("a"), "{line}");
    }
    let mut commands = 0;
    for_each_leaf_command(&built_command(), "", &mut |command, path| {
        let count = command.get_arguments().filter(|a| a.get_long() == Some("trace-id")).count();
        assert_eq!(count, 1, "{path}");
        commands += 1;
    });
    assert!(commands > 50, "{commands}");
}

#[test]
fn save_is_an_alias_of_get_and_ranges_may_begin_with_a_dash() {
    for name in ["get", "save"] {
        let cli = parse(&format!("cairn object {name} c o - --range 0-9 --range -5")).unwrap();
        let Command::Object(ObjectCommand { action: ObjectAction::Get(get), .. }) = cli.command
        else {
            panic!()
        };
        assert_eq!(get.ranges, [RangeArg::From(0, Some(9)), RangeArg::Last(5)]);
    }
}

#[test]
fn ranges_use_http_syntax() {
    let range = |text: &str| text.parse::<RangeArg>().ok();
    assert_eq!(range("5-"), Some(RangeArg::From(5, None)));
    assert_eq!(range("5-5"), Some(RangeArg::From(5, Some(5))));
    for bad in ["", "-", "5", "5-4", "a-b", "--5", "+1-2", "1-99999999999999999999"] {
        assert_eq!(range(bad), None, "{bad}");
    }
}

#[test]
fn volumes_come_one_by_one_or_as_a_list() {
    let cli = parse("cairn server --volume /a --volume /b=r.h.b,/c").unwrap();
    let Command::Server(server) = cli.command else { panic!() };
    let paths: Vec<_> = server.server.volumes.iter().map(|v| v.path.to_str().unwrap()).collect();
    assert_eq!(paths, ["/a", "/b", "/c"]);

    let spaced = ["cairn", "server", "--volume", "/a, /b", "--join", "a:1, b:1"];
    let Command::Server(server) = Cli::try_parse_from(spaced).unwrap().command else { panic!() };
    assert_eq!(server.server.volumes[1].path, PathBuf::from("/b"));
    assert_eq!(server.server.join, ["a:1", "b:1"]);
}

#[test]
fn non_utf_8_names_pass_the_parser() {
    let name = OsString::from_vec(vec![b'a', 0xff]);
    let line = ["cairn", "container", "show"].map(OsString::from);
    assert!(Cli::try_parse_from(line.into_iter().chain([name])).is_ok());
}

#[test]
fn a_duration_without_a_unit_gets_a_note() {
    let notes = |line: &str| bare_number_notes(&Cli::command().get_matches_from(line.split(' ')));
    let purge_notes = notes("cairn container purge c --keep 5 --markers-older-than 30 --timeout 5");
    assert!(
        matches!(&purge_notes[..], [note] if note.contains("--markers-older-than 30 counts as 30 seconds"))
    );
    assert!(notes("cairn host pause h 30")[0].starts_with("note: time 30 counts"));
    assert_eq!(notes("cairn worker set scrub --period 30").len(), 1);
    assert!(notes("cairn server --delete-grace 30s --pack-grace 0 --cache 30").is_empty());
}

#[test]
fn the_help_has_no_broken_lines_at_any_width() {
    for width in [80, 100] {
        let help = with_help_layout(Cli::command()).term_width(width).render_help().to_string();
        let paragraph = help.split("\n\n").find(|text| text.starts_with("With --json")).unwrap();
        assert!(paragraph.lines().rev().skip(1).all(|line| line.len() > 50), "{paragraph}");
        assert!(help.contains("\n  cairn bucket create photos\n"), "{help}");
    }
}

#[test]
fn every_command_is_in_exactly_one_group() {
    let command = built_command();
    let mut names: Vec<_> = command.get_subcommands().map(clap::Command::get_name).collect();
    let mut grouped: Vec<_> = help::GROUPS.iter().flat_map(|group| group.1).copied().collect();
    names.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(grouped, names);

    let text = with_help_layout(Cli::command()).term_width(80).render_help().to_string();
    for name in names {
        let start = format!("  {name}  ");
        let line = text.lines().find(|line| line.starts_with(&start)).unwrap();
        assert!(line.len() <= 80, "{line}");
    }
    assert!(text.contains("\nData:\n  bucket          Manage buckets"), "{text}");
    assert!(text.contains("[alias: container]\n"), "{text}");
}

#[test]
fn every_help_text_says_bucket() {
    let mut root = with_help_layout(Cli::command()).term_width(0);
    root.build();
    let mut unchecked = vec![root];
    let mut checked = 0;
    while let Some(mut command) = unchecked.pop() {
        let help = format!("{}{}", command.render_help(), command.render_long_help());
        // These two names are released.
        let text = help.replace("[alias: container]", "").replace("CAIRN_CONTAINER_RATE", "");
        assert!(!text.to_lowercase().contains("container"), "{help}");
        checked += 1;
        unchecked.extend(command.get_subcommands().filter(|sub| sub.get_name() != "help").cloned());
    }
    assert!(checked > 100, "{checked}");
}

#[test]
fn aliases_parse_like_the_original_names() {
    let parsed = |line: &str| format!("{:?}", parse(line).unwrap());
    for (alias, original) in [
        ("cairn bucket list", "cairn container list"),
        ("cairn bucket empty b --yes", "cairn container flush b -y"),
        ("cairn object discard-data b o --yes", "cairn object drain b o -y"),
        ("cairn user set u --password p", "cairn user set u --key p"),
        ("cairn user set u --password-file f", "cairn user set u --key-file f"),
        ("cairn user set u --ask-password", "cairn user set u --ask-key"),
        ("cairn user set u --new-password", "cairn user set u --new-key"),
        ("cairn restore a --data d --address h:1", "cairn rescue a --data d --address h:1"),
        ("cairn storage-policy list", "cairn policy list"),
    ] {
        assert_eq!(parsed(alias), parsed(original));
    }
}

#[test]
fn invalid_command_lines_are_usage_errors() {
    for line in [
        "cairn",
        "cairn nonsense",
        "cairn object put c o",
        "cairn object put -r c d f",
        "cairn object put -r c d --jobs 0",
        "cairn object get -r c d --range 0-1",
        "cairn container create",
        "cairn container set c --keep-newest 0",
        "cairn container set c --keep-newest 101",
        "cairn container set c --keep-newest 3 --versioning 3",
        "cairn container set c --retention-mode governance --retention-days 1",
        "cairn container set c --lock --retention-mode governance",
        "cairn container set c --lock --retention-days 1",
        "cairn container set c --lock --retention-mode governance --retention-days 1 --retention-years 1",
        "cairn object put c o f --retain-until +1d",
        "cairn object put c o f --append --legal-hold",
        "cairn object link c o c l --retention-mode compliance",
        "cairn object lock c o --legal-hold --bypass-governance",
        "cairn object unlock c o",
        "cairn object unlock c o --legal-hold --bypass-governance",
        "cairn key create",
        "cairn key create u --read-only",
        "cairn key create --bucket b --policy f",
        "cairn volume lock x",
        "cairn server --volume =x",
        "cairn object get c o - --range 9-1",
        "cairn object list c --versions --version-marker 7",
        "cairn object list c --marker a --version-marker 7",
        "cairn policy set P plain/nb_copy=2 --small-bytes 1k",
    ] {
        let error = parse(line).unwrap_err();
        assert_eq!(error.exit_code(), 2, "{line}");
    }
}

/// The built command, in which global options are propagated to every subcommand.
fn built_command() -> clap::Command {
    let mut command = Cli::command();
    command.build();
    command
}

/// The parts of the command line that scripts rely on: commands and their aliases; options with their short forms,
/// values and environment variables; and the positions of arguments.
fn grammar() -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for_each_leaf_command(&built_command(), "", &mut |command, path| {
        lines.extend(command.get_all_aliases().map(|alias| format!("{path} = {alias}")));
        for argument in command.get_arguments() {
            let long = argument.get_long().map(|long| format!("--{long}"));
            let name = match (long, argument.get_index()) {
                (Some(long), _) => long,
                (None, Some(position)) => format!("argument {position}"),
                (None, None) => argument.get_id().to_string(),
            };
            let takes_value = argument.get_action().takes_values();
            lines.insert(format!("{path} {name}{}", if takes_value { " VALUE" } else { "" }));
            lines.extend(argument.get_short().map(|short| format!("{path} {name} = -{short}")));
            let variable = argument.get_env().map(|name| name.to_string_lossy().into_owned());
            lines.extend(variable.map(|variable| format!("{path} {name} = {variable}")));
            let values = argument.get_possible_values().into_iter().filter(|_| takes_value);
            lines.extend(values.map(|value| format!("{path} {name} {}", value.get_name())));
        }
    });
    lines
}

/// The required arguments of all commands.
fn required_arguments() -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for_each_leaf_command(&built_command(), "", &mut |command, path| {
        let needed = command.get_arguments().filter(|argument| argument.is_required_set());
        lines.extend(needed.map(|argument| format!("{path} needs {}", argument.get_id())));
    });
    lines
}

/// A line of `commands.txt`, in which each command or option that is now an alias has its current name.
fn with_current_names(root: &clap::Command, line: &str) -> String {
    let mut command = root;
    let mut words = Vec::new();
    for word in line.split(' ') {
        if let Some(subcommand) = command.find_subcommand(word) {
            command = subcommand;
            words.push(subcommand.get_name().to_owned());
        } else if let Some(option) = option_with_alias(command, word) {
            words.push(format!("--{}", option.get_long().unwrap()));
        } else {
            words.push(word.to_owned());
        }
    }
    words.join(" ")
}

fn option_with_alias<'a>(command: &'a clap::Command, flag: &str) -> Option<&'a clap::Arg> {
    let name = flag.strip_prefix("--")?;
    command
        .get_arguments()
        .find(|option| option.get_all_aliases().unwrap_or_default().contains(&name))
}

#[test]
fn command_lines_of_the_earlier_releases_are_still_understood() {
    let released = include_str!("../../../../tests/released/commands.txt");
    // At a release, this writes the next `commands.txt`.
    if let Some(path) = std::env::var_os("CAIRN_TEST_RECORD_COMMANDS") {
        let earlier = released.lines().map(str::to_owned);
        let all: BTreeSet<_> = earlier.chain(grammar()).chain(required_arguments()).collect();
        std::fs::write(path, Vec::from_iter(all).join("\n") + "\n").unwrap();
    }
    let root = built_command();
    let (released_required, released_accepted): (BTreeSet<_>, BTreeSet<_>) = released
        .lines()
        .map(|line| with_current_names(&root, line))
        .partition(|line| line.contains(" needs "));
    assert!(released_accepted.len() > 500, "{}", released_accepted.len());
    let removed: Vec<_> = released_accepted.difference(&grammar()).cloned().collect();
    assert!(removed.is_empty(), "no longer understood: {removed:#?}");
    // Every command has --json, so that option shows whether a command existed in an earlier release.
    let released = |line: &&String| {
        line.split_once(" needs ")
            .is_some_and(|(path, _)| released_accepted.contains(&format!("{path} --json")))
    };
    let required_now = required_arguments();
    let newly_required: Vec<_> =
        required_now.difference(&released_required).filter(released).collect();
    assert!(newly_required.is_empty(), "not required by an earlier release: {newly_required:#?}");
}
