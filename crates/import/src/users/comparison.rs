//! Compares the rights of each access key at MinIO and in Cairn.

use super::{export::Export, report::UsersReport};
use crate::rights::{
    compare::{Changes, Comparison, describe},
    minio,
    names::BucketNames,
    request::AtCairn,
};
use model::{
    AccessKey, AccessKeyId, AccountName, EffectivePolicy, Identity, IdentityKind, Principal, Role,
    UserName, iam::built_in_policy,
};
use s3::{access::S3Caller, settings::BucketSettings};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of keys that one line names.
const MAX_NAMED: usize = 20;

pub struct KeyComparison<'a> {
    export: &'a Export,
    identities: BTreeMap<(IdentityKind, &'a str), &'a Identity>,
    root: Option<&'a str>,
    buckets: &'a BucketNames,
    known: BTreeMap<Profile, Result<Changes, String>>,
    /// The keys that have each loss.
    losses: BTreeMap<String, Vec<String>>,
}

/// What the rights of a key depend on. Many keys have the same.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Profile {
    policies: BTreeSet<String>,
    key_policy: Option<String>,
    principal_type: &'static str,
    /// The user, if a policy tests its name or its groups.
    user: Option<String>,
}

impl<'a> KeyComparison<'a> {
    pub fn new(
        export: &'a Export,
        identities: &'a [Identity],
        root: Option<&'a str>,
        buckets: &'a BucketNames,
    ) -> Self {
        let identities = identities.iter().map(|it| ((it.name.kind, it.name.name.as_str()), it));
        let identities = identities.collect();
        Self { export, identities, root, buckets, known: BTreeMap::new(), losses: BTreeMap::new() }
    }

    /// Adds a key's changes to the report. Returns the difference if the key may gain a right.
    pub fn add(
        &mut self,
        id: &AccessKeyId,
        user: &str,
        key_policy: Option<&str>,
        report: &mut UsersReport,
    ) -> Option<String> {
        let gain = match self.changes(id, user, key_policy) {
            Err(cause) => format!("may gain rights, because {cause}"),
            Ok(changes) if changes == Changes::default() => return None,
            Ok(changes) => {
                report.rights.insert(id.to_string(), changes.clone());
                if !changes.losses.is_empty() {
                    self.losses.entry(describe(&changes.losses)).or_default().push(id.to_string());
                }
                if changes.gains.is_empty() {
                    return None;
                }
                format!("would gain {}", describe(&changes.gains))
            }
        };
        let difference =
            format!("access key {id}: {gain}; it is disabled unless --accept has this id");
        report.differences.push(difference.clone());
        Some(difference)
    }

    /// One note for each loss, with all keys that have it.
    pub fn losses(self) -> Vec<String> {
        let mut notes = Vec::new();
        for (loss, keys) in self.losses {
            notes.extend(keys.chunks(MAX_NAMED).map(|keys| match keys {
                [key] => format!("access key {key} loses {loss}"),
                keys => format!("access keys {} lose {loss}", keys.join(", ")),
            }));
        }
        notes
    }

    fn changes(
        &mut self,
        id: &AccessKeyId,
        user: &str,
        key_policy: Option<&str>,
    ) -> Result<Changes, String> {
        let identity = self.identity(IdentityKind::User, user).ok_or("its user is missing")?;
        let policies = self.effective_policies(identity);
        let is_root = self.root == Some(user);
        let texts = || policies.iter().map(|policy| policy.document.as_str()).chain(key_policy);
        let is_personal = texts()
            .map(str::to_ascii_lowercase)
            .any(|text| text.contains("aws:user") || text.contains("aws:groups"));
        let profile = Profile {
            policies: policies.iter().map(|policy| policy.name.clone()).collect(),
            key_policy: key_policy.map(str::to_owned),
            principal_type: match id.as_str() == user {
                _ if is_root => "Account",
                true => "User",
                false => "AssumedRole",
            },
            user: is_personal.then(|| user.to_owned()),
        };
        if let Some(changes) = self.known.get(&profile) {
            return changes.clone();
        }
        let parse = |text| minio::parse(&serde_json::from_str::<Value>(text).unwrap_or_default());
        let translated = Vec::from_iter(texts().flat_map(parse));
        let minio = self.at_minio(id, identity, profile.principal_type);
        let role = if is_root { Role::Admin } else { Role::Member };
        let cairn = at_cairn(id, identity, role, policies, key_policy).map_err(|it| it.message)?;
        // Root is meant to become the admin of the whole account.
        let changes = match minio.policies.is_empty() {
            true => Ok(Changes::default()),
            false => Comparison {
                minio: &minio,
                cairn: &cairn,
                translated: &translated,
                names: self.buckets,
            }
            .run(None),
        };
        let changes = changes.map(|mut changes| {
            if minio.administers() {
                changes.losses.insert("MinIO's admin API".into(), BTreeSet::new());
            }
            changes
        });
        self.known.insert(profile, changes.clone());
        changes
    }

    fn identity(&self, kind: IdentityKind, name: &str) -> Option<&'a Identity> {
        self.identities.get(&(kind, name)).copied()
    }

    fn effective_policies(&self, user: &Identity) -> Vec<EffectivePolicy> {
        let groups = user.groups.iter().filter_map(|name| self.identity(IdentityKind::Group, name));
        let names = groups.flat_map(|group| &group.policies).chain(&user.policies);
        let attached = BTreeSet::from_iter(names).into_iter().filter_map(|name| {
            let own = self.identity(IdentityKind::Policy, name).and_then(Identity::document);
            Some((name, own.or(built_in_policy(name))?))
        });
        let inline = user.inline_policies.iter().map(|(name, text)| (name, text.as_str()));
        let effective = |(name, text): (&String, &str)| EffectivePolicy {
            name: name.clone(),
            group: None,
            document: text.to_owned(),
        };
        attached.chain(inline).map(effective).collect()
    }

    fn at_minio(
        &self,
        id: &AccessKeyId,
        user: &Identity,
        principal_type: &'static str,
    ) -> minio::Caller {
        let export = self.export;
        let name = &user.name.name;
        let of_groups = user.groups.iter().filter_map(|group| export.group_policies.get(group));
        let attached = of_groups.chain(export.user_policies.get(name)).flat_map(|it| it.names());
        let documents = attached.filter_map(|policy| export.policies.get(policy));
        let mut policies = Vec::new();
        if self.root != Some(name.as_str()) {
            policies.push(documents.flat_map(minio::parse).collect());
        }
        let service_account = export.service_accounts.get(id.as_str());
        policies.extend(service_account.and_then(|account| account.policy()).map(minio::parse));
        minio::Caller { user: name.clone(), principal_type, policies }
    }
}

/// The caller that a gateway will see. No translated policy depends on the name of the account.
pub fn at_cairn(
    id: &AccessKeyId,
    user: &Identity,
    base_role: Role,
    policies: Vec<EffectivePolicy>,
    key_policy: Option<&str>,
) -> Result<AtCairn, model::Error> {
    let account: AccountName = "account".parse()?;
    let mut identity = user.clone();
    identity.name.account = Some(account.clone());
    let key = AccessKey::new(
        id.clone(),
        UserName::new(Some(account.clone()), &user.name.name)?,
        key_policy.map(str::to_owned),
    );
    let principal = Principal {
        identity,
        base_role,
        credential_generation: 0,
        cluster_generation: 0,
        policies,
    };
    let caller = S3Caller::new(&principal, Some(&key), None);
    Ok(AtCairn { caller, account, settings: BucketSettings::default() })
}
