//! Fuzzes the forms of IAM. No form may change what only operators set, or store a policy that cannot be read.

use crate::{NOW, accepted, constant};
use model::iam::{Identity, IdentityName};
use s3::{
    Code,
    access::{Policy, TrustPolicy},
    iam::{Change, IamOperation, IamRequest, Parameters, action_named},
};

pub fn run(input: &[u8]) -> bool {
    accepted(parse_and_apply(input)).is_some()
}

fn parse_and_apply(input: &[u8]) -> s3::Result<()> {
    let mut parameters = Parameters::parse("", input)?;
    let action = action_named(&parameters.required("Action")?)
        .ok_or_else(|| Code::InvalidAction.because("unknown"))?;
    let IamRequest { target, operation, .. } = IamRequest::parse(action, &mut parameters)?;
    let IamOperation::Change(Change::Create(edits) | Change::Update(edits), _) = operation else {
        return Ok(());
    };
    let name = IdentityName::new(Some(constant("main")), target.kind, &target.name);
    let mut identity = Identity::new(name.clone());
    for edit in edits {
        edit.apply(&mut identity, NOW)?;
    }
    assert!(identity.name == name && identity.base_role.is_none() && identity.limits.is_empty());
    let mut policies =
        identity.inline_policies.values().map(String::as_str).chain(identity.document());
    assert!(policies.all(|text| Policy::parse_for_identity(text).is_ok()));
    assert!(identity.trust_policy.iter().all(|text| TrustPolicy::parse(text).is_ok()));
    Ok(())
}
