//! The patterns of `--exclude`.

use crate::{failure::usage, output::printable};
use model::wildcard;

/// Patterns for relative paths, as in `aws s3`: `*` is any text, also with slashes, and `?` is one character. As
/// in rsync, a pattern that matches a directory excludes all below it.
#[derive(Debug, Clone, Default)]
pub struct Exclusions(Vec<String>);

impl Exclusions {
    /// Rejects patterns that can match no relative path. A pattern that ends with a slash matches only directories.
    pub fn new(patterns: &[String]) -> anyhow::Result<Self> {
        let parse = |pattern: &String| {
            let first_part = pattern.split('/').next().unwrap_or_default();
            if matches!(first_part, "" | "." | "..") {
                return Err(usage!(
                    "--exclude '{}' would match nothing: write the path relative to the folder, \
                     as in 'cache/*' or '*.tmp'",
                    printable(pattern)
                ));
            }
            let has_pair = |open, close| {
                pattern.split_once(open).is_some_and(|(_, rest)| rest.contains(close))
            };
            if has_pair('[', ']') || has_pair('{', '}') {
                return Err(usage!(
                    "--exclude '{}' has brackets, but only * and ? are wildcards: repeat --exclude for \
                     each choice, or write ? for a bracket in a name",
                    printable(pattern)
                ));
            }
            Ok(if pattern.ends_with('/') { format!("{pattern}*") } else { pattern.clone() })
        };
        patterns.iter().map(parse).collect::<anyhow::Result<_>>().map(Self)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a path is excluded. A directory's path ends with a slash, and is excluded if all below it is.
    pub fn excludes(&self, relative: &str) -> bool {
        self.0.iter().any(|pattern| {
            let matches = |path: &str| wildcard::matches(pattern, path);
            let applies_to_path = pattern.ends_with('*') || !relative.ends_with('/');
            let mut directories = relative.match_indices('/').map(|(end, _)| &relative[..end]);
            (applies_to_path && matches(relative)) || directories.any(matches)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_relative_paths() {
        let patterns = ["*.tmp", "cache/", "log?"].map(String::from);
        let exclusions = Exclusions::new(&patterns).unwrap();
        for excluded in ["a.tmp", "d/e/a.tmp", "cache/", "cache/a/b", "logé", "a.tmp/", "log1/a"] {
            assert!(exclusions.excludes(excluded), "{excluded}");
        }
        for included in ["a.tmp2/b", "cache", "d/cache/a", "log", "log/", "log12"] {
            assert!(!exclusions.excludes(included), "{included}");
        }
        for useless in ["", "/etc/*", "./a", "../a", "[ab]", "*.{a,b}"] {
            assert!(Exclusions::new(&[useless.to_owned()]).is_err(), "{useless}");
        }
    }
}
