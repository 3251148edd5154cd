//! The commands of feature level 12 for identities and encryption.

use crate::{
    Command, CreateUpload,
    tests::{
        encrypted::{encrypt, protection},
        identities::{create_user, new, put},
        level, uploads,
    },
};
use model::{IdentityKind::*, KmsKey, PoliciesBind, Sealed};

pub(super) fn commands() -> Vec<Command> {
    let mut user = new(User, "a:v");
    (user.path, user.description, user.login_profile) = ("/p/".into(), "d".into(), Some(4));
    user.tags.insert("k".into(), "v".into());
    user.groups.insert("g".into());
    user.policies.insert("p".into());
    user.inline_policies.insert("i".into(), "{}".into());
    (user.limits.requests, user.limits.bytes, user.limits.transfers) = (Some(1), Some(2), Some(3));
    user.key_limits.insert("KEY".parse().unwrap(), user.limits);
    let mut role = new(Role, "ops");
    (role.base_role, role.trust_policy) = (Some(model::Role::Operator), Some("{}".into()));
    (role.max_session_seconds, role.session_generation) = (Some(3600), 5);
    let mut provider = new(Provider, "a:sso.example/x");
    (provider.audiences, provider.thumbprints) = (vec!["a".into()], vec!["t".into()]);
    let mut key = KmsKey::new("a".parse().unwrap(), "k");
    (key.vault, key.versions) = (Some("v/k".into()), vec![Sealed(vec![1, 2])]);
    let mut partition = super::partition_at(level::IAM);
    partition.index += 100;
    vec![
        put(&new(Policy, "a:p")),
        put(&new(Group, "a:g")),
        create_user(&user),
        put(&role),
        put(&provider),
        Command::DeleteIdentity { name: role.name, revision: None },
        Command::PutKmsKey(Box::new(key), None),
        Command::SetPoliciesBind(PoliciesBind::All),
        encrypt(partition.build_small_store("e", 100)).into(),
        CreateUpload { protection: protection(), ..uploads::create() }.into(),
    ]
}
