//! Page URLs. All are relative, so a proxy can mount the console at any path. Names are passed in the query,
//! because in a path browsers would normalize `a/../b` to `b`.

use client::{AccountName, ContainerName, admin::VolumeId};
use gateway::http::query::Query;
use s3::query::escape;

/// The field in which a form sends the URL of its page.
pub const FROM_PAGE: &str = "from_page";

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

/// Builds the URL of a page about a volume.
pub fn volume_link(page: &str, id: VolumeId) -> String {
    format!("{page}?volume={id}")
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
