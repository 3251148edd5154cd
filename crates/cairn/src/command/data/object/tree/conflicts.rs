//! Objects whose names cannot both be paths, such as `a` and `a/b`.

/// Detects conflicts between files and directories. Holds the file names that may prefix later names.
#[derive(Default)]
pub struct NameConflicts(Vec<String>);

impl NameConflicts {
    /// Records the next name of a listing. Returns the earlier file, if any, that would have to be a directory
    /// for this name.
    pub fn record(&mut self, name: &str, is_file: bool) -> Option<String> {
        // In a sorted listing, all names with a given prefix are adjacent.
        while self.0.last().is_some_and(|last| !name.starts_with(last.as_str())) {
            self.0.pop();
        }
        let is_ancestor = |file: &&String| name[file.len()..].starts_with('/');
        let conflict = self.0.iter().find(is_ancestor).cloned();
        if is_file {
            self.0.push(name.to_owned());
        }
        conflict
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicts_between_files_and_directories_are_detected() {
        let mut names = ["a", "a-", "a/b", "a/b/c", "a/d", "b", "b/", "c!", "c/x", "c/x/y", "c/xy"];
        names.sort();
        let report = |directory: &str| -> Vec<_> {
            let mut conflicts = NameConflicts::default();
            let report =
                names.iter().filter_map(|n| Some((*n, conflicts.record(n, *n != directory)?)));
            report.collect()
        };
        let expected = [("a/b", "a"), ("a/b/c", "a"), ("a/d", "a"), ("b/", "b"), ("c/x/y", "c/x")];
        let expected = expected.map(|(name, file)| (name, file.to_owned()));
        assert_eq!(report(""), expected);
        assert_eq!(report("c/x"), expected[..4]);
        assert_eq!(report("a"), [&[("a/b/c", "a/b".to_owned())], &expected[3..]].concat());
    }
}
