//! The policy actions that a request needs. Most requests need the action that their RPC declares, on the resource that
//! they name. This module has the exceptions. Malformed fields are left to the handler, which rejects them.
//!
//! A user's *base role*, such as reader or admin, gives rights without any policy; `Right`s are ordered from low to
//! high. An action is allowed if no policy denies it, and either the base role has the action's right or a policy has
//! an Allow.

mod access_key;
mod containers;
mod key_writes;
mod objects;
#[cfg(test)]
mod tests;

use model::{
    Action, Encryption, Lock, Right, Rules, Tags, Which,
    action::{NativeRule, Service, Verb},
};
use proto::{ResourceNames, Rpc, v1};

/// The part of a bucket that an action concerns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope<'a> {
    /// The bucket itself, or the account if the request names no bucket.
    Bucket,
    /// The listing of a prefix.
    Listing(&'a str),
    Object(&'a str, Which),
    /// Every object with a prefix.
    All(&'a str),
    /// Some object. Another call of the same operation names the object.
    Any,
}

/// One action of a request.
#[derive(Debug, Clone, Copy)]
pub(super) struct Need<'a> {
    pub(super) action: Action,
    pub(super) scope: Scope<'a>,
    /// A base role with this right needs no Allow.
    pub(super) right: Right,
    /// Another bucket of the account, in place of the request's.
    pub(super) bucket: Option<&'a str>,
    /// The position in a request for many objects.
    pub(super) item: Option<usize>,
    /// Whether the object is stored again with its present encryption, tags and lock.
    pub(super) rewrites: bool,
    /// Whether only a bucket whose versioning is on or suspended needs the action.
    pub(super) if_versioned: bool,
    /// Whether the action concerns the source of a rename, to which the request's data and preconditions do not apply.
    pub(super) is_on_source: bool,
}

impl<'a> Need<'a> {
    pub(super) fn new(action: Action, scope: Scope<'a>) -> Self {
        let rules = action.rules();
        let right = match rules.native {
            // A `cairn:` action adds no right: the RPC's own right and `rights.rs` already demand the base role.
            _ if action.is_of(Service::Cairn) => Right::Known,
            NativeRule::RoleOrAllow(right) => right,
            NativeRule::Role(Right::Manage) => Right::Manage,
            _ if rules.verb == Verb::Read => Right::Read,
            _ => Right::Write,
        };
        Self {
            action,
            scope,
            right,
            bucket: None,
            item: None,
            if_versioned: false,
            rewrites: false,
            is_on_source: false,
        }
    }

    /// An action that needs no Allow, and no base role beyond the call's.
    pub(super) fn not_denied(action: Action, scope: Scope<'a>) -> Self {
        Self { right: Right::Known, ..Self::new(action, scope) }
    }
}

/// The properties of a write that policy conditions can test.
#[derive(Default)]
pub(super) struct NewData {
    pub(super) tags: Option<Tags>,
    pub(super) lock: Option<Lock>,
    pub(super) encryption: Option<Encryption>,
}

/// All that authorization depends on in a request.
#[derive(Default)]
pub(super) struct Needs<'a> {
    /// The actions, the main one first.
    pub(super) actions: Vec<Need<'a>>,
    /// Whether the base role must include the RPC's right, whatever policies allow.
    pub(super) base_role: bool,
    pub(super) data: NewData,
    /// The storage policy of the new data.
    pub(super) policy: Option<&'a str>,
    /// The rules by which a read finds its version.
    pub(super) rules: Option<Rules>,
    /// The multipart upload that the request continues. The upload's record then takes the place of `data`.
    pub(super) continued_upload: Option<&'a v1::UploadRef>,
    /// The completed upload whose version the request reads.
    pub(super) read_upload: Option<&'a v1::UploadRef>,
    /// The source of a rename.
    pub(super) renamed_from: Option<&'a str>,
    /// The request's preconditions, as S3's headers.
    pub(super) preconditions: Vec<(&'static str, &'a str)>,
    /// Whether a precondition compares the object with a value, and so reveals that value.
    pub(super) compares_object: bool,
    /// Whether the bucket's encryption settings apply to `data`.
    pub(super) stores_data: bool,
    /// Whether the request opens the bucket to anonymous callers.
    pub(super) publishes: bool,
    /// Whether the request makes gateways decrypt objects, under any KMS key of the account.
    pub(super) decrypts: bool,
    /// Whether the request lists or ends share links. That needs no role or Allow, and the handler selects the caller's.
    pub(super) concerns_share_links: bool,
    pub(super) key: key_writes::KeyWrite<'a>,
}

impl<'a> Needs<'a> {
    /// The needs of a request from a caller with this highest right.
    pub(super) fn of(rpc: &Rpc, request: &'a dyn ResourceNames, highest_right: Right) -> Self {
        if matches!(rpc.action, Action::CairnListShareLinks | Action::CairnEndShareLink) {
            return Self { concerns_share_links: true, ..Self::default() };
        }
        let mut needs = Self::default();
        let is_exception =
            needs.add_for_objects(request) || needs.add_for_containers(request, highest_right);
        if !is_exception && rpc.action.is_of(Service::S3) {
            needs.add(rpc.action, scope_of_s3_action(rpc, request));
        }
        needs.add_for_conditions(request);
        let is_in_account = rpc.right.is_of_account() || rpc.action.fits_bucket_policy();
        if is_in_account && rpc.action.is_of(Service::Cairn) && !needs.has(rpc.action) {
            needs.add(rpc.action, scope_of_cairn_action(rpc, request));
        }
        // The gate, which authenticates a call, does not check the RPC's right if a policy could allow the call. So
        // unless one of the actions demands that right, the base role must have it.
        let action_demands_right = needs.actions.iter().any(|need| need.right >= rpc.right);
        if !action_demands_right {
            needs.base_role = true;
        }
        needs
    }

    pub(super) fn has(&self, action: Action) -> bool {
        self.actions.iter().any(|need| need.action == action)
    }

    fn add(&mut self, action: Action, scope: Scope<'a>) {
        self.actions.push(Need::new(action, scope));
    }

    fn add_if(&mut self, applies: bool, actions: &[Action], scope: Scope<'a>) {
        if applies {
            self.add_all(actions, scope);
        }
    }

    fn add_all(&mut self, actions: &[Action], scope: Scope<'a>) {
        actions.iter().for_each(|action| self.add(*action, scope));
    }
}

fn scope_of_s3_action<'a>(rpc: &Rpc, request: &'a dyn ResourceNames) -> Scope<'a> {
    match rpc.name {
        "StagePage" | "Abort" | "GenerateDataKey" | "KeepContent" | "ReportDamage" => Scope::Any,
        "ResolveContent" | "LookUpAliases" => Scope::Listing(""),
        _ => match request.object() {
            Some(object) => Scope::Object(object, Which::Current),
            None => Scope::Bucket,
        },
    }
}

fn scope_of_cairn_action<'a>(rpc: &Rpc, request: &'a dyn ResourceNames) -> Scope<'a> {
    match request.object() {
        Some(object) => Scope::Object(object, Which::Current),
        None if rpc.action.is_on_object() => Scope::Any,
        None => Scope::Bucket,
    }
}
