//! The programs and privileges that tests need.

/// Ends the test as skipped if one of these tools of `tests/runner/tools.py` is missing.
///
/// The runner installs the tools that it finds in the text of the test's own file, so the names must be literals there.
macro_rules! needs {
    ($($name:literal),+) => {
        if let Some(reason) = $crate::harness::missing_tool(&[$($name),+]) {
            eprintln!("skipped for lack of {reason}");
            return;
        }
    };
}

pub(crate) use needs;

/// The first line of `CAIRN_TEST_MISSING` about one of these tools. Each line is `name: reason`.
pub fn missing_tool(names: &[&str]) -> Option<String> {
    let missing = std::env::var("CAIRN_TEST_MISSING").ok()?;
    let is_needed =
        |line: &&str| line.split_once(": ").is_some_and(|(name, _)| names.contains(&name));
    missing.lines().find(is_needed).map(str::to_owned)
}
