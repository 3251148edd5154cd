//! Parses the file of `MINIO_CONFIG_ENV_FILE` by MinIO's rules, so that it means the same to both.

/// The names and values in their order, or the number of the first line that is no assignment.
///
/// Only whole lines are comments. A value loses one pair of quotes, and has no escapes or references.
pub(super) fn parse(text: &str) -> Result<Vec<(&str, &str)>, usize> {
    let mut assignments = Vec::new();
    for (index, line) in text.lines().map(str::trim).enumerate() {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let assignment = line.strip_prefix("export").unwrap_or(line).trim_start();
        let (name, value) = assignment.split_once('=').ok_or(index + 1)?;
        let between = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
        assignments.push((name, between('"').or_else(|| between('\'')).unwrap_or(value)));
    }
    Ok(assignments)
}
