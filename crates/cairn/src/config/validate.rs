//! Validation of names, URLs and paths in settings.

use crate::failure::usage;
use std::path::Path;

/// Validates an HTTP(S) base URL and strips trailing slashes.
pub fn base_url(url: &str) -> anyhow::Result<String> {
    let base = url.trim_end_matches('/');
    let parsed: Option<http::Uri> = base.parse().ok();
    let is_valid = |uri: &http::Uri| {
        matches!(uri.scheme_str(), Some("http" | "https"))
            && uri.host().is_some_and(|host| !host.is_empty())
            && uri.query().is_none()
            && !base.contains('#')
    };
    if !parsed.as_ref().is_some_and(is_valid) {
        return Err(usage!("{url:?} is not a valid base URL: write https://HOST[:PORT]"));
    }
    Ok(base.to_owned())
}

/// Rejects a path that would create a directory named `~`. Shells expand `~` only at the start of a word, and nothing
/// expands it in the settings file. Also rejects a new name with a comment, which files of variables leave in the value.
pub fn check_path(path: &Path) -> anyhow::Result<()> {
    if path.starts_with("~") && !Path::new("~").exists() {
        return Err(usage!("the ~ in {} is not expanded: write the full path", path.display()));
    }
    let has_comment = |path: &Path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.split_whitespace().any(|word| word.starts_with('#'))
    };
    if let Some(path) = path.ancestors().find(|path| has_comment(path) && !path.exists()) {
        return Err(usage!(
            "{path:?} looks like a comment, or ends with one: put comments on their own lines. If the \
             name is right, create it first"
        ));
    }
    Ok(())
}

/// Whether `text` can be one label of a domain name.
pub fn is_label(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    (1..=63).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// Checks the name of a region, webhook or remote.
pub fn check_name(kind: &str, name: &str) -> anyhow::Result<()> {
    match is_label(name) {
        true => Ok(()),
        false => {
            Err(usage!("{name:?} is not a valid {kind} name: use 1 to 63 letters, digits, - and _"))
        }
    }
}
