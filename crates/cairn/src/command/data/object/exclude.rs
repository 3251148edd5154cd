//! The patterns of `--exclude`.

use crate::{failure::usage, output::printable};

/// Patterns for relative paths, as in `aws s3`: `*` is any text, also with slashes, and `?` is one character.
#[derive(Debug, Clone, Default)]
pub struct Exclusions(Vec<String>);

impl Exclusions {
    /// Rejects patterns that can match no relative path. A pattern that ends with a slash stands for all below it.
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
            Ok(if pattern.ends_with('/') { format!("{pattern}*") } else { pattern.clone() })
        };
        patterns.iter().map(parse).collect::<anyhow::Result<_>>().map(Self)
    }

    /// Whether a path is excluded. A directory's path ends with a slash, and is excluded if all below it is.
    pub fn excludes(&self, relative: &str) -> bool {
        let applies = |pattern: &&String| pattern.ends_with('*') || !relative.ends_with('/');
        self.0.iter().filter(applies).any(|pattern| import::matches_wildcards(pattern, relative))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_relative_paths() {
        let patterns = ["*.tmp", "cache/", "log?"].map(String::from);
        let exclusions = Exclusions::new(&patterns).unwrap();
        for excluded in ["a.tmp", "d/e/a.tmp", "cache/", "cache/a/b", "logé"] {
            assert!(exclusions.excludes(excluded), "{excluded}");
        }
        for included in ["a.tmp/", "a.tmp/b", "cache", "d/cache/a", "log", "log/", "log12"] {
            assert!(!exclusions.excludes(included), "{included}");
        }
        for useless in ["", "/etc/*", "./a", "../a"] {
            assert!(Exclusions::new(&[useless.to_owned()]).is_err(), "{useless}");
        }
    }
}
