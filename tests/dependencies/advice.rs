//! Each finding with a next step has a test that follows the step, or a reason in `tests/advice.txt`.
//!
//! Such a test calls `follow` with the finding's name as a literal: in Python, in the cluster tests or in a script of the
//! simulation. Kinds that share a name count as one.

use diagnosis::Kind;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

/// The folders of `tests/` that CI leaves out.
const LONG_FOLDERS: [&str; 5] = ["faults", "identity", "buckets", "import", "packaging"];

fn tests_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests")
}

fn source_files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let files = entries.flat_map(|path| match path.extension().and_then(|it| it.to_str()) {
        Some("py" | "rs") => vec![path],
        None if path.is_dir() && !path.ends_with("target") => source_files(&path),
        _ => Vec::new(),
    });
    files.collect()
}

/// The names that the calls of `follow` in some code begin with: one literal, or a list of them.
fn followed_names(code: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for call in code.split("follow(").skip(1) {
        let Some(start) = call.find(['"', '[', ')']) else { continue };
        let literals = match &call[start..=start] {
            "[" => call[start..].split(']').next().unwrap_or_default(),
            "\"" => call[start..].split([',', ')']).next().unwrap_or_default(),
            _ => continue,
        };
        names.extend(literals.split('"').skip(1).step_by(2));
    }
    names
}

/// The parts of a file that CI runs. A part is a test with its marks, or a helper function.
fn parts_in_ci<'a>(path: &Path, code: &'a str, slow: &str) -> Vec<&'a str> {
    let relative = path.strip_prefix(tests_folder()).unwrap();
    let name = path.file_name().unwrap().to_str().unwrap();
    let is_long = |line: &str| line.starts_with("pytestmark") && line.contains("mark.long");
    if LONG_FOLDERS.iter().any(|folder| relative.starts_with(folder))
        || code.lines().any(is_long)
        || slow.lines().any(|line| line.ends_with(&format!(" {name}")))
    {
        return Vec::new();
    }
    let slow_tests = Vec::from_iter(slow.lines().filter_map(|line| line.rsplit_once("::")));
    let is_slow = |part: &str| slow_tests.iter().any(|it| part.contains(&format!("{}(", it.1)));
    let separator = if name.ends_with(".py") { "\n\n\n" } else { "\n}\n" };
    code.split(separator).filter(|part| !part.contains("mark.long") && !is_slow(part)).collect()
}

#[test]
fn each_way_to_call_follow_is_found() {
    let code = r#"store.follow("a").run("x"); follow(store, ["b", "c"], says="y"); follow(&cluster, "d", "z"); self.follow()"#;
    assert_eq!(followed_names(code), ["a", "b", "c", "d"]);
}

#[test]
fn every_next_step_is_followed_by_a_test() {
    let read = |name| fs::read_to_string(tests_folder().join(name)).unwrap();
    let (slow, exceptions) = (read("slow.txt"), read("advice.txt"));
    let (mut anywhere, mut in_ci) = (BTreeSet::new(), BTreeSet::new());
    for path in source_files(&tests_folder()) {
        let code = fs::read_to_string(&path).unwrap();
        anywhere.extend(followed_names(&code).into_iter().map(str::to_owned));
        let parts = parts_in_ci(&path, &code, &slow).into_iter();
        in_ci.extend(parts.flat_map(followed_names).map(str::to_owned));
    }
    let lines = exceptions.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let mut listed = BTreeMap::from_iter(lines.map(|line| {
        let words = Vec::from_iter(line.split_whitespace());
        assert!(words.len() > 2, "a line of advice.txt has a name, a class and a reason: {line}");
        (words[0], words[1])
    }));

    let mut faults = Vec::new();
    let with_step = Kind::ALL.iter().filter(|kind| kind.has_step()).map(|kind| kind.name());
    for name in BTreeSet::from_iter(with_step) {
        let expected = match name {
            _ if in_ci.contains(name) => None,
            _ if anywhere.contains(name) => Some("long"),
            _ => Some("hands"),
        };
        match (expected, listed.remove(name)) {
            (expected, class) if expected == class => {}
            (None, _) => faults.push(format!("CI follows {name}: remove it from advice.txt")),
            (Some("long"), _) => faults.push(format!("list {name} as `long` in advice.txt")),
            _ => faults.push(format!("no test follows the step of {name}")),
        }
    }
    faults.extend(listed.keys().map(|name| format!("no finding {name} has a step")));
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}
