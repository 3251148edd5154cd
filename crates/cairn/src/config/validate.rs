//! Validation of URLs and paths in settings.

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
/// expands it in the settings file.
pub fn check_tilde(path: &Path) -> anyhow::Result<()> {
    if path.starts_with("~") && !Path::new("~").exists() {
        return Err(usage!("the ~ in {} is not expanded: write the full path", path.display()));
    }
    Ok(())
}
