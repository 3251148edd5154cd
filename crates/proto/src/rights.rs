//! The right that each RPC requires, and the account that its request refers to.
//!
//! Both are options of the RPC in `proto/`, from which `authorization.rs` generates the code included here. A call
//! to a path that is not in the table is denied to every caller.

use model::Right;

/// Reads the field that an RPC declares as its `account_field`. Every request type implements this trait.
pub trait AccountField {
    /// The account name as it was sent, not yet validated. `None` if the request has no account field, or if the
    /// nested message that contains it is absent.
    fn account(&self) -> Option<&str>;
}

include!(concat!(env!("OUT_DIR"), "/rights.rs"));

/// The right that a call requires, by its path `/cairn.v1.Service/Method`; `None` for an unknown path.
pub fn right_of(path: &str) -> Option<Right> {
    let (service, method) = path.strip_prefix("/cairn.v1.")?.split_once('/')?;
    let (_, methods) = TABLE.iter().find(|(name, _)| *name == service)?;
    methods.iter().find(|(name, _)| *name == method).map(|(_, right)| *right)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The methods that the files in `proto/` define, as paths.
    fn defined_paths() -> Vec<String> {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../proto/cairn/v1");
        let mut methods = Vec::new();
        for file in std::fs::read_dir(directory).unwrap() {
            let text = std::fs::read_to_string(file.unwrap().path()).unwrap();
            let mut service = "";
            let code = text.lines().filter_map(|line| line.split("//").next());
            let words: Vec<_> = code.flat_map(|line| line.split([' ', '('])).collect();
            for pair in words.windows(2) {
                match pair {
                    ["service", name] => service = name,
                    ["rpc", name] => methods.push(format!("/cairn.v1.{service}/{name}")),
                    _ => {}
                }
            }
        }
        methods.sort();
        methods
    }

    #[test]
    fn every_method_has_a_right_and_every_right_a_method() {
        let listed = TABLE.iter().flat_map(|(service, methods)| {
            methods.iter().map(move |(method, _)| format!("/cairn.v1.{service}/{method}"))
        });
        let mut listed: Vec<_> = listed.collect();
        listed.sort();
        let defined = defined_paths();
        assert!(defined.len() > 30, "the files are found");
        assert_eq!(defined, listed, "every method of proto/ has one entry in the table of rights");
        assert!(listed.iter().all(|path| right_of(path).is_some()));
    }

    #[test]
    fn unknown_paths_have_no_right() {
        for path in ["", "/", "/cairn.v1.Metadata", "/cairn.v1.Metadata/", "/x/Login", "Login"] {
            assert_eq!(right_of(path), None, "{path}");
        }
    }

    #[test]
    fn critical_methods_have_the_expected_rights() {
        assert_eq!(right_of("/cairn.v1.Peer/Vote"), Some(Right::Daemon));
        assert_eq!(right_of("/cairn.v1.Volumes/DeleteChunks"), Some(Right::Daemon));
        assert_eq!(right_of("/cairn.v1.Users/Login"), Some(Right::Anyone));
        assert_eq!(right_of("/cairn.v1.Metadata/Locate"), Some(Right::Read));
    }

    #[test]
    fn the_account_is_read_from_the_declared_field() {
        use crate::v1;
        let account = || "acme".to_owned();
        assert_eq!(v1::AccountRequest { account: account() }.account(), Some("acme"));
        let upload = Some(v1::UploadRef { account: account(), ..Default::default() });
        assert_eq!(v1::ListPartsRequest { upload, ..Default::default() }.account(), Some("acme"));
        assert_eq!(v1::ListPartsRequest::default().account(), None);
        assert_eq!(v1::ListAccountsRequest::default().account(), None);
    }
}
