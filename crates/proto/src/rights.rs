//! The right, action and effect of each RPC, and the resource that its request refers to.
//!
//! All are options of the RPC in `proto/`, from which `generator/` generates the code included here. A call
//! to a path that is not in the table is denied to every caller.

use crate::rpc::Payload;
use model::{Action, Right, action::Service};
use std::any::Any;
use tonic::{Status, codegen::Bytes};

/// The names in a request, as they were sent and not yet validated. Every request type implements this trait. A name is
/// `None` if the request has no such field, or if the nested message that contains the field is absent.
pub trait ResourceNames: Any + Send + Sync {
    /// The RPC's `account_field`.
    fn account(&self) -> Option<&str> {
        None
    }

    fn container(&self) -> Option<&str> {
        None
    }

    fn object(&self) -> Option<&str> {
        None
    }

    /// The phrases of the option `audit_target`.
    fn audit_targets(&self) -> Vec<String> {
        Vec::new()
    }

    /// The phrases of the option `audit_change`.
    fn audit_changes(&self) -> Vec<String> {
        Vec::new()
    }
}

/// What an RPC does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Status,
    Read,
    Step,
    Write,
    Delete,
    Settings,
    Rights,
    Login,
}

/// A method and its options.
#[derive(Debug)]
pub struct Rpc {
    /// The name within its service.
    pub name: &'static str,
    /// The right that the caller's base role must include, unless a policy allows the call.
    pub right: Right,
    /// The action in policies and in the audit log.
    pub action: Action,
    /// What the method does.
    pub effect: Effect,
    /// Whether the token of an access key may make the call, if the key's rights allow that.
    pub is_open_to_access_keys: bool,
    /// Whether the role `viewer` may make the call, whatever right it needs.
    pub is_open_to_viewers: bool,
    /// Decodes a request.
    pub decode: fn(Bytes) -> Result<Box<dyn ResourceNames>, Status>,
}

impl Rpc {
    /// The method with the path `/cairn.v1.Service/Method`.
    pub fn of(path: &str) -> Option<&'static Self> {
        let (service, method) = path.strip_prefix("/cairn.v1.")?.split_once('/')?;
        let (_, methods) = TABLE.iter().find(|(name, _)| *name == service)?;
        methods.iter().find(|rpc| rpc.name == method)
    }

    /// The methods of all services.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        TABLE.iter().flat_map(|(_, methods)| *methods)
    }

    /// Whether a policy can allow the call to a user whose base role lacks the right.
    pub fn is_open_to_policies(&self) -> bool {
        self.right.is_of_account() && self.action.is_of(Service::S3)
    }
}

fn decode<M: Payload + ResourceNames>(bytes: Bytes) -> Result<Box<dyn ResourceNames>, Status> {
    Ok(Box::new(M::decode_from(bytes)?))
}

/// The rule of a `Phrase` in `options.proto`. `when` is `None` for an absent field.
fn choose_phrases(when: Option<bool>, texts: Vec<String>, otherwise: Vec<String>) -> Vec<String> {
    match when {
        None => Vec::new(),
        Some(true) if !texts.is_empty() => texts,
        Some(_) => otherwise,
    }
}

#[allow(clippy::all)]
mod generated {
    use super::*;
    include!("../generated/rights.rs");
}
use generated::TABLE;

#[cfg(test)]
mod tests {
    use super::*;

    fn right_of(path: &str) -> Option<Right> {
        Rpc::of(path).map(|rpc| rpc.right)
    }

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
            methods.iter().map(move |rpc| format!("/cairn.v1.{service}/{}", rpc.name))
        });
        let mut listed: Vec<_> = listed.collect();
        listed.sort();
        let defined = defined_paths();
        assert!(defined.len() > 30, "the files are found");
        assert_eq!(defined, listed, "every method of proto/ has one entry in the table of rights");
        assert!(listed.iter().all(|path| right_of(path).is_some()));
    }

    #[test]
    fn access_keys_reach_only_rpcs_that_an_action_of_s3_decides() {
        let open = Vec::from_iter(Rpc::all().filter(|rpc| rpc.is_open_to_access_keys));
        assert_eq!(open.len(), 46);
        for rpc in open {
            let needs_no_right = ["GetMap", "ListShareLinks", "EndShareLink"].contains(&rpc.name);
            assert!(rpc.is_open_to_policies() || needs_no_right, "{}", rpc.name);
            assert!(!matches!(rpc.effect, Effect::Rights | Effect::Login), "{}", rpc.name);
        }
    }

    #[test]
    fn viewers_reach_only_rpcs_that_change_nothing() {
        let open = Vec::from_iter(Rpc::all().filter(|rpc| rpc.is_open_to_viewers));
        assert_eq!(open.len(), 21);
        for rpc in open {
            assert!(matches!(rpc.effect, Effect::Status | Effect::Read), "{}", rpc.name);
        }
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
