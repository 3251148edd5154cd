//! One statement of a policy.

use super::{
    ALLOCATION_BYTES,
    actions::ActionPattern,
    claim_rule::is_shared_issuer,
    condition::PolicyCondition,
    dialect::{PolicyDialect, PolicyKind},
    json::{JsonMembers, PolicyJson, malformed},
    minio,
    pattern::{PolicyEvaluation, PolicyPattern},
    principal::{PolicyVerdict, Principal},
    resource::ResourcePattern,
};
use crate::{
    ErrorCause, Result,
    access::{
        action::{self, ActionBits},
        request::{AnyRequest, Keys, WebIdentity},
    },
};
use model::{AccountName, Action, action::Service, wildcard::StepBudget};

const ONLY_DENIED: &str = "a policy can deny a cairn: action, but only a base role grants it";

const ELEMENTS: [&str; 9] = [
    "Sid",
    "Effect",
    "Principal",
    "NotPrincipal",
    "Action",
    "NotAction",
    "Resource",
    "NotResource",
    "Condition",
];

/// The values of an element like `Action` or, if `inverted`, like `NotAction`.
#[derive(Debug, Clone)]
struct ElementValues<T> {
    listed: Vec<T>,
    inverted: bool,
}

impl<T> ElementValues<T> {
    fn parse(
        members: &JsonMembers,
        name: &str,
        read: impl Fn(&PolicyJson) -> Result<Vec<T>>,
    ) -> Result<Self> {
        match (members.get(name), members.get(&format!("Not{name}"))) {
            (Some(json), None) => Ok(Self { listed: read(json)?, inverted: false }),
            (None, Some(json)) => Ok(Self { listed: read(json)?, inverted: true }),
            _ => Err(malformed(format!("a statement needs either {name} or Not{name}"))),
        }
    }

    fn all_or_none(all: bool) -> Self {
        Self { listed: Vec::new(), inverted: all }
    }

    fn has(&self, matches: impl Fn(&T) -> bool) -> bool {
        self.listed.iter().any(matches) != self.inverted
    }
}

#[derive(Debug, Clone)]
pub struct PolicyStatement {
    pub sid: String,
    allows: bool,
    principals: ElementValues<Principal>,
    actions: ElementValues<ActionPattern>,
    /// The actions of S3 that `actions` selects.
    action_bits: ActionBits,
    resources: ElementValues<ResourcePattern>,
    conditions: Vec<PolicyCondition>,
    /// Why the resources or conditions of a statement about `cairn:` actions could not be read.
    defect: Option<Box<crate::Error>>,
}

impl PolicyStatement {
    pub fn parse(json: &PolicyJson, dialect: &PolicyDialect) -> Result<Self> {
        let members = json.only("a statement", &ELEMENTS)?;
        let allows = match members.get("Effect").map(|json| json.text("Effect")).transpose()? {
            Some("Allow") => true,
            Some("Deny") => false,
            _ => return Err(malformed("Effect must be Allow or Deny")),
        };
        let principals = principals(members, dialect)?;
        if allows && principals.inverted {
            return Err(malformed("NotPrincipal can only be used with Deny"));
        }
        let actions = ElementValues::parse(members, "Action", |json| {
            json.each("Action", |text| ActionPattern::parse(text, dialect))
        })?;
        let listed_bits = actions.listed.iter().fold(0, |bits, action| bits | action.bits);
        let mut action_bits = if actions.inverted { !listed_bits } else { listed_bits };
        if dialect.origin.is_minio() {
            action_bits = minio::covered_actions(action_bits, allows);
        }
        let mut statement = Self {
            sid: sid(json).to_owned(),
            allows,
            principals,
            action_bits,
            actions,
            resources: ElementValues::all_or_none(false),
            conditions: Vec::new(),
            defect: None,
        };
        match statement.parse_scope(members, dialect) {
            // Earlier releases skipped such a statement unread, so it may be stored. A Deny then applies everywhere.
            Err(error) if dialect.kind == PolicyKind::Identity && statement.was_skipped() => {
                statement.resources = ElementValues::all_or_none(statement.denies());
                statement.defect = Some(Box::new(error));
            }
            parsed => parsed?,
        }
        Ok(statement)
    }

    /// An upper estimate of the memory, without the bytes of the texts.
    pub fn bytes(&self) -> usize {
        let principals = self.principals.listed.len() * 2 * size_of::<Principal>();
        let actions = self.actions.listed.len() * size_of::<ActionPattern>();
        let texts = 2 * (self.principals.listed.len() + self.actions.listed.len());
        let resources: usize = self.resources.listed.iter().map(ResourcePattern::bytes).sum();
        let conditions: usize = self.conditions.iter().map(PolicyCondition::bytes).sum();
        size_of::<Self>()
            + principals
            + actions
            + resources
            + conditions
            + (texts + 4) * ALLOCATION_BYTES
    }

    /// Whether releases without `cairn:` actions ignored the statement.
    fn was_skipped(&self) -> bool {
        self.has_only(|action| self.ignores(action) || action.service() == Some("cairn"))
    }

    /// The resources and condition keys of other services are unknown, and KMS keys need no Allow.
    fn ignores(&self, action: &ActionPattern) -> bool {
        action.is_foreign() || self.allows && action.service() == Some("kms")
    }

    /// Reads the resources and the conditions.
    fn parse_scope(&mut self, members: &JsonMembers, dialect: &PolicyDialect) -> Result<()> {
        if !self.has_only(|action| self.ignores(action)) {
            self.resources = self.parse_resources(members, dialect)?;
        }
        if let Some(json) = members.get("Condition")
            && !self.is_skipped()
        {
            self.conditions = PolicyCondition::parse_all(json, dialect)?;
        }
        Ok(())
    }

    fn is_skipped(&self) -> bool {
        self.resources.listed.is_empty() && !self.resources.inverted
    }

    fn has_only(&self, test: impl Fn(&ActionPattern) -> bool) -> bool {
        !self.actions.inverted && self.actions.listed.iter().all(test)
    }

    fn parse_resources(
        &self,
        members: &JsonMembers,
        dialect: &PolicyDialect,
    ) -> Result<ElementValues<ResourcePattern>> {
        let is_present = members.keys().any(|name| name.ends_with("Resource"));
        // MinIO's statements about STS and KMS have no resources.
        let is_optional =
            self.has_only(|action| action.bits == 0 && action.service() != Some("iam"));
        match dialect.kind {
            PolicyKind::Trust if is_present => {
                Err(malformed("a trust policy must not have a Resource"))
            }
            PolicyKind::Trust => Ok(ElementValues::all_or_none(true)),
            _ if is_optional && !is_present => Ok(ElementValues::all_or_none(self.denies())),
            kind => {
                let other_services = kind == PolicyKind::Identity
                    && !self.has_only(|action| action.service() == Some("s3"));
                ElementValues::parse(members, "Resource", |json| {
                    json.each("Resource", |text| {
                        ResourcePattern::parse(text, other_services, dialect)
                    })
                })
            }
        }
    }

    fn s3_resources(&self) -> impl Iterator<Item = &PolicyPattern> {
        self.resources.listed.iter().filter_map(ResourcePattern::in_s3)
    }

    /// Whether each resource of the statement can be the bucket or an object in it.
    pub fn applies_to_bucket(&self, bucket: &str) -> bool {
        let bucket = bucket.as_bytes();
        self.s3_resources().map(PolicyPattern::literal_prefix).all(|(fixed, is_whole_pattern)| {
            match fixed.strip_prefix(bucket) {
                Some(rest) => matches!(rest, [] | [b'/', ..]),
                None => !is_whole_pattern && bucket.starts_with(fixed),
            }
        })
    }

    pub fn denies(&self) -> bool {
        !self.allows
    }

    pub fn denies_reads(&self) -> bool {
        let reads = [Action::GetObject, Action::GetObjectVersion, Action::ListBucket];
        self.denies() && reads.into_iter().any(|read| self.action_bits & action::bit(read) != 0)
    }

    /// The listed principals, including those of `NotPrincipal`.
    pub fn principals(&self) -> &[Principal] {
        &self.principals.listed
    }

    /// Rejects an `Action` that the statement can never apply to, and a Deny's condition value or KMS key that never
    /// matches.
    pub fn check(&self, kind: PolicyKind) -> Result<()> {
        if let Some(defect) = &self.defect {
            return Err(crate::Error::clone(defect));
        }
        if self.denies() {
            self.conditions.iter().try_for_each(PolicyCondition::check_values)?;
            let uses_keys =
                |action: &ActionPattern| action.known().any(|known| known.is_of(Service::Kms));
            if self.actions.inverted || self.actions.listed.iter().any(uses_keys) {
                self.resources.listed.iter().try_for_each(ResourcePattern::check_kms_key)?;
            }
        }
        if self.actions.inverted {
            return Ok(());
        }
        self.actions.listed.iter().try_for_each(ActionPattern::check_spelling)?;
        self.actions.listed.iter().try_for_each(|action| self.check_action(action, kind))
    }

    /// Rejects an Allow that applies to none of its actions, or excepts a misspelt one.
    pub fn check_allow(&self, kind: PolicyKind) -> Result<()> {
        if self.actions.inverted {
            return self.actions.listed.iter().try_for_each(ActionPattern::check_spelling);
        }
        if self.has_only(|action| action.service() == Some("cairn")) {
            return Err(malformed(format!("an Allow has no effect: {ONLY_DENIED}")));
        }
        let actions = self.actions.listed.iter().filter(|_| !self.is_skipped());
        actions.map(|action| self.check_action(action, kind)).reduce(Result::or).unwrap_or(Ok(()))
    }

    fn check_action(&self, pattern: &ActionPattern, kind: PolicyKind) -> Result<()> {
        let mut actions = pattern.known().filter(|action| match kind {
            PolicyKind::Bucket => action.fits_bucket_policy(),
            PolicyKind::Identity => true,
            PolicyKind::Trust => action.is_of(Service::Sts),
        });
        if let Some(first) = actions.next()
            && let Some(reason) = self.obstacle(first, kind)
            && actions.all(|action| self.obstacle(action, kind).is_some())
        {
            let error = malformed(format!("a statement can never apply to {first}: {reason}"));
            return Err(error.with_cause(ErrorCause::InapplicableAction));
        }
        Ok(())
    }

    /// Why the statement can never apply to an action.
    fn obstacle(&self, action: Action, kind: PolicyKind) -> Option<&'static str> {
        let ElementValues { listed, inverted } = &self.resources;
        let lacks = |test: fn(&PolicyPattern) -> bool| !inverted && !self.s3_resources().any(test);
        let is_s3 = action.fits_bucket_policy();
        let is_on_object = action.is_on_object();
        let can_call = |principal: &Principal| match principal {
            Principal::Provider { .. } => action == Action::StsAssumeRoleWithWebIdentity,
            Principal::Everybody if self.denies() => true,
            _ => action == Action::StsAssumeRole,
        };
        Some(if kind == PolicyKind::Trust {
            if self.principals.inverted || self.principals.listed.iter().any(can_call) {
                return None;
            }
            "an AWS principal needs sts:AssumeRole, and a Federated one sts:AssumeRoleWithWebIdentity"
        } else if self.allows && action.is_of(Service::Cairn) {
            ONLY_DENIED
        } else if !is_s3 && !inverted && !listed.iter().any(|arn| arn.fits_service_of(action)) {
            "it needs a Resource like *, arn:aws:iam::ACCOUNT:role/NAME or arn:aws:kms::ACCOUNT:key/NAME"
        } else if is_s3 && is_on_object && lacks(PolicyPattern::can_be_object) {
            "it needs a Resource like arn:aws:s3:::BUCKET/*"
        } else if is_s3 && !is_on_object && lacks(PolicyPattern::can_be_bucket) {
            "it needs a Resource like arn:aws:s3:::BUCKET"
        } else if self.allows {
            return None;
        } else if action == Action::ListAllMyBuckets
            && (kind == PolicyKind::Bucket || lacks(|name| name.literal_prefix().0.is_empty()))
        {
            "only the policy of a user or an access key can deny it, with the Resource *"
        } else if !self.conditions.iter().all(|condition| condition.can_hold(action)) {
            "a key in the Condition has no value for this action"
        } else {
            return None;
        })
    }

    pub fn allows_everybody(&self) -> bool {
        self.allows && self.principals.listed.contains(&Principal::Everybody)
    }

    /// Whether the statement gives a role of `account` to all holders of an issuer's tokens, although the role has
    /// access to all accounts or the issuer serves everybody.
    pub fn is_open_to(&self, issuer: &str, account: Option<&AccountName>) -> bool {
        let is_issuer = |principal: &Principal| matches!(principal, Principal::Provider { issuer: named, .. } if named == issuer);
        let takes_tokens = |action: &ActionPattern| {
            action.matches("sts:assumerolewithwebidentity", &StepBudget::unlimited())
        };
        let selects =
            |condition: &PolicyCondition| condition.selects_holders(issuer, &self.conditions);
        self.allows
            && (account.is_none() || is_shared_issuer(issuer))
            && self.principals.has(is_issuer)
            && self.actions.has(takes_tokens)
            && !self.conditions.iter().any(selects)
    }

    /// Why a condition cannot be decided for the request.
    pub fn doubt(&self, request: AnyRequest<'_>) -> Option<&'static str> {
        self.conditions.iter().find_map(|condition| condition.doubt(request))
    }

    pub fn is_public(&self) -> bool {
        self.allows_everybody() && !self.conditions.iter().any(PolicyCondition::restricts_callers)
    }

    pub fn allows_outsiders(&self, owner: &AccountName) -> bool {
        self.allows && !self.principals.listed.iter().all(|principal| principal.is_within(owner))
    }

    pub fn evaluate(&self, evaluation: &PolicyEvaluation<'_>) -> PolicyVerdict {
        let has_action = match evaluation.action_bit {
            0 => {
                // A Deny of `s3:*` is meant to close a bucket.
                let is_in_bucket = evaluation.request.s3().is_some_and(|s3| s3.bucket.is_some());
                self.actions.has(|action| {
                    action.matches(&evaluation.action, &evaluation.steps)
                        || is_in_bucket && action.is_all_of_s3()
                })
            }
            bit => self.action_bits & bit != 0,
        };
        // Earlier releases stored such statements.
        let is_open =
            |token: WebIdentity<'_>| self.is_open_to(token.issuer, evaluation.request.account());
        if !has_action || evaluation.request.web_identity().is_some_and(is_open) {
            return PolicyVerdict::NotApplicable;
        }
        // In doubt a Deny applies and an Allow does not. It is the reverse for a preliminary decision.
        let is_preliminary =
            evaluation.request.s3().is_some_and(|request| request.keys == Keys::Any);
        let applies_in_doubt = self.allows == is_preliminary;
        let certainly = applies_in_doubt == self.resources.inverted;
        let holds = |condition: &PolicyCondition| {
            // Also in a preliminary decision: no later one will know the address.
            if condition.tests_hidden_source(evaluation.request) {
                return self.denies();
            }
            if condition.was_checked_at_creation(evaluation) {
                return self.allows;
            }
            evaluation.if_known(|| condition.holds(evaluation)).unwrap_or(applies_in_doubt)
        };
        let verdict = self.verdict_on_caller(evaluation.request);
        let applies = verdict != PolicyVerdict::NotApplicable
            && self.resources.has(|resource| resource.matches(evaluation, certainly))
            && self.conditions.iter().all(holds);
        if applies { verdict } else { PolicyVerdict::NotApplicable }
    }

    fn verdict_on_caller(&self, request: AnyRequest<'_>) -> PolicyVerdict {
        let denies_listed = !self.allows && !self.principals.inverted;
        if denies_listed && self.principals.listed.iter().any(|user| user.is_requester(request)) {
            return PolicyVerdict::Denies;
        }
        let verdicts = self.principals.listed.iter().map(|listed| listed.allow_verdict(request));
        match verdicts.max().unwrap_or(PolicyVerdict::NotApplicable) {
            verdict if self.allows => verdict,
            verdict if (verdict == PolicyVerdict::NotApplicable) == self.principals.inverted => {
                PolicyVerdict::Denies
            }
            _ => PolicyVerdict::NotApplicable,
        }
    }
}

/// A statement's `Sid`, or an empty text.
pub fn sid(json: &PolicyJson) -> &str {
    let sid = json.members("a statement").ok().and_then(|members| members.get("Sid"));
    sid.and_then(|json| json.text("Sid").ok()).unwrap_or_default()
}

/// The issuers of a statement's `Federated` principals.
pub fn issuers(json: &PolicyJson, dialect: &PolicyDialect) -> Result<Vec<String>> {
    let listed = principals(json.only("a statement", &ELEMENTS)?, dialect)?.listed.into_iter();
    Ok(Vec::from_iter(listed.filter_map(|principal| match principal {
        Principal::Provider { issuer, .. } => Some(issuer),
        _ => None,
    })))
}

fn principals(members: &JsonMembers, dialect: &PolicyDialect) -> Result<ElementValues<Principal>> {
    if dialect.kind != PolicyKind::Identity {
        return ElementValues::parse(members, "Principal", |json| {
            Principal::parse_all(json, dialect)
        });
    }
    match (members.get("Principal"), members.get("NotPrincipal")) {
        (None, None) => {}
        (Some(PolicyJson::Text(text)), None) if text == "*" => {
            dialect.needs.borrow_mut().lenient_principal = true;
        }
        _ => return Err(malformed("only bucket policies and trust policies have a Principal")),
    }
    Ok(ElementValues { listed: vec![Principal::Everybody], inverted: false })
}
