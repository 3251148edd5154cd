//! Page URLs. All are relative, so a proxy can mount the console at any path. Names are passed in the query,
//! because in a path browsers would normalize `a/../b` to `b`.

use crate::failure::{ConsoleError, Result};
use client::{AccountName, ContainerName, ObjectEntry, admin::VolumeId};
use gateway::http::query::Query;
use s3::query::escape;

/// The field in which a form sends the URL of its page.
pub const FROM_PAGE: &str = "from_page";

/// The parameter of a login with the URL of the page that the user had asked for.
pub const AFTER_LOGIN: &str = "then";

/// Builds the URL of a page. Parameters with empty values are omitted.
pub fn link(page: &str, parameters: &[(&str, &str)]) -> String {
    let mut link = page.to_owned();
    for (name, value) in parameters.iter().filter(|(_, value)| !value.is_empty()) {
        let separator = if link.len() == page.len() { "?" } else { "&" };
        link.extend([separator, name, "=", &escape(value)]);
    }
    link
}

/// Splits the URL of a page into the page and its parameters.
pub fn split_link(link: &str) -> Option<(&str, Query)> {
    let (page, query) = link.split_once('?').unwrap_or((link, ""));
    Some((page, Query::parse(query).ok()?))
}

/// Builds a URL from untrusted text anew; `None` unless it leads to a page of this console.
pub fn local_link(text: &str) -> Option<String> {
    let (page, query) = split_link(text)?;
    let is_page = !page.is_empty() && page.chars().all(|c| c.is_ascii_lowercase() || c == '-');
    let is_name = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
    let parameters = Vec::from_iter(query.pairs().filter(|(name, _)| is_name(name)));
    is_page.then(|| link(page, &parameters))
}

/// Builds the URL of a page about a volume.
pub fn volume_link(page: &str, id: VolumeId) -> String {
    format!("{page}?volume={id}")
}

/// The last segment of a name or a prefix, with the slash that ends it.
pub fn last_segment(name: &str) -> &str {
    let parent = name.strip_suffix('/').unwrap_or(name).rfind('/');
    &name[parent.map_or(0, |slash| slash + 1)..]
}

/// Parses a folder's path as a user types it, and returns it with a slash at the end.
pub fn parse_folder_path(typed: &str) -> Result<String> {
    let path = typed.trim().trim_matches('/');
    if path.split('/').any(|segment| ["", ".", ".."].contains(&segment)) {
        return Err(ConsoleError::invalid(
            "write a path like photos/2027, without `.`, `..` or two slashes in a row",
        ));
    }
    Ok(format!("{path}/"))
}

/// A folder: a container and a prefix, which is empty or ends with a slash.
#[derive(Debug, Clone)]
pub struct Folder {
    pub account: AccountName,
    pub container: ContainerName,
    pub prefix: String,
}

impl Folder {
    /// The URL of a page for this folder.
    pub fn link(&self, page: &str, extra_parameters: &[(&str, &str)]) -> String {
        let (account, container) = (self.account.as_str(), self.container.as_str());
        let folder_parameters =
            [("account", account), ("container", container), ("prefix", &self.prefix)];
        link(page, &[&folder_parameters, extra_parameters].concat())
    }

    /// The folder with another prefix in the same container.
    pub fn with_prefix(&self, prefix: &str) -> Self {
        Self { prefix: prefix.to_owned(), ..self.clone() }
    }

    /// The folder that contains `name`.
    pub fn parent_of(&self, name: &str) -> Self {
        self.with_prefix(&name[..name.rfind('/').map_or(0, |slash| slash + 1)])
    }

    /// A name without the folder's prefix.
    pub fn relative<'a>(&self, name: &'a str) -> &'a str {
        name.strip_prefix(&self.prefix).unwrap_or(name)
    }

    /// Whether an entry is the empty object that stands for the folder itself.
    pub fn is_marked_by(&self, entry: &ObjectEntry) -> bool {
        entry.name.as_str() == self.prefix && !entry.marker && entry.logical_size() == 0
    }

    /// The label and the link of each breadcrumb, from the account down to this folder.
    pub fn breadcrumbs(&self) -> Vec<(&str, String)> {
        let account = self.account.as_str();
        let mut crumbs = vec![
            (account, link("files", &[("account", account)])),
            (self.container.as_str(), self.with_prefix("").link("folder", &[])),
        ];
        let mut start = 0;
        for (slash, _) in self.prefix.match_indices('/') {
            crumbs.push((
                &self.prefix[start..slash],
                self.with_prefix(&self.prefix[..=slash]).link("folder", &[]),
            ));
            start = slash + 1;
        }
        crumbs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_local_link_cannot_leave_the_console() {
        assert_eq!(
            local_link("object?name=a/b%0A&c%0D=1").as_deref(),
            Some("object?name=a%2Fb%0A")
        );
        for text in ["", "//h", "/x", "https://h", "\\\\h", "javascript:x", "../x", " //h", "?a=b"]
        {
            assert_eq!(local_link(text), None, "{text}");
        }
    }

    #[test]
    fn names_are_escaped_in_the_query() {
        assert_eq!(
            link("p", &[("a", ""), ("b", "x/../&\n+"), ("c", "1")]),
            "p?b=x%2F..%2F%26%0A%2B&c=1"
        );
        let (account, container) = ("a".parse().unwrap(), "c".parse().unwrap());
        let folder = Folder { account, container, prefix: String::new() }.parent_of("x//y/z");
        let (labels, links): (Vec<_>, Vec<_>) = folder.breadcrumbs().into_iter().unzip();
        assert_eq!(labels, ["a", "c", "x", "", "y"]);
        assert_eq!(links[3], "folder?account=a&container=c&prefix=x%2F%2F");
    }
}
