//! Addresses of pages. All are relative, so a proxy may put the console below any path. Names travel in the
//! query: in a path, browsers would turn `a/../b` into `b`.

use client::{AccountName, ContainerName, VolumeId};
use s3::query::escape;

/// A page with parameters. Empty ones are left out.
pub fn link(page: &str, parameters: &[(&str, &str)]) -> String {
    let mut link = page.to_owned();
    for (name, value) in parameters.iter().filter(|(_, value)| !value.is_empty()) {
        let separator = if link.len() == page.len() { "?" } else { "&" };
        link.extend([separator, name, "=", &escape(value)]);
    }
    link
}

/// A page about a volume.
pub fn of_volume(page: &str, id: VolumeId) -> String {
    format!("{page}?volume={id}")
}

/// The names of a container that begin with a prefix, which is empty or ends with a slash.
#[derive(Debug, Clone)]
pub struct Folder {
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The prefix.
    pub prefix: String,
}

impl Folder {
    /// A page about it.
    pub fn link(&self, page: &str, more: &[(&str, &str)]) -> String {
        let (account, container) = (self.account.as_str(), self.container.as_str());
        let own = [("account", account), ("container", container), ("prefix", &self.prefix)];
        link(page, &[&own, more].concat())
    }

    /// Another folder of its container.
    pub fn at(&self, prefix: &str) -> Self {
        Self { prefix: prefix.to_owned(), ..self.clone() }
    }

    /// The folder that has a name.
    pub fn around(&self, name: &str) -> Self {
        self.at(&name[..name.rfind('/').map_or(0, |slash| slash + 1)])
    }

    /// The label and the link of each level, from the account down to this folder.
    pub fn levels(&self) -> Vec<(&str, String)> {
        let account = self.account.as_str();
        let mut levels = vec![
            (account, link("files", &[("account", account)])),
            (self.container.as_str(), self.at("").link("folder", &[])),
        ];
        let mut start = 0;
        for (slash, _) in self.prefix.match_indices('/') {
            levels.push((
                &self.prefix[start..slash],
                self.at(&self.prefix[..=slash]).link("folder", &[]),
            ));
            start = slash + 1;
        }
        levels
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_travel_in_the_query() {
        assert_eq!(
            link("p", &[("a", ""), ("b", "x/../&\n+"), ("c", "1")]),
            "p?b=x%2F..%2F%26%0A%2B&c=1"
        );
        let (account, container) = ("a".parse().unwrap(), "c".parse().unwrap());
        let folder = Folder { account, container, prefix: String::new() }.around("x//y/z");
        let (labels, links): (Vec<_>, Vec<_>) = folder.levels().into_iter().unzip();
        assert_eq!(labels, ["a", "c", "x", "", "y"]);
        assert_eq!(links[3], "folder?account=a&container=c&prefix=x%2F%2F");
    }
}
