//! The format of a file of declarations.

use super::{
    bucket_config,
    declarations::{
        Declarations, DeclaredAccount, DeclaredBucket, DeclaredIdentity, DeclaredKey, DeclaredUser,
        IdentityFields,
    },
    fields::{SourceFile, TableReader, boolean, count, size, string},
    identity_fields::{limits, names, small_count, web_trust},
    input::{self, Environment, Files},
    replication::{replica_field, rule_field},
};
use crate::usage;
use anyhow::{Context, Result, anyhow, bail, ensure};
use model::{
    AccountName, ContainerLock, DefaultRetention, DocumentKind, IdentityKind, IdentityName, Period,
    Role, SYSTEM_ACCOUNT, Tags, UserName, iam::BUILT_IN_POLICIES,
};
use s3::{
    access::{Policy, TrustPolicy},
    settings,
};
use std::{
    cell::RefCell,
    path::{Path, PathBuf},
};
use toml::de::{DeTable, DeValue};

/// The fields of a bucket that name a file with a configuration.
const CONFIG_FILES: [(&str, DocumentKind); 4] = [
    ("policy_file", DocumentKind::Policy),
    ("lifecycle_file", DocumentKind::Lifecycle),
    ("cors_file", DocumentKind::Cors),
    ("website_file", DocumentKind::Website),
];

/// Reads and validates a file, with the secrets and the files that it refers to.
pub fn read_file(path: &Path, environment: Environment) -> Result<Declarations> {
    let text = input::read_text(path)
        .map_err(|error| usage!("cannot read {}: {error}", path.display()))?;
    parse(path, &text, environment, &input::read_text)
}

/// Validates declarations. Their secrets and files come only from `environment` and `files`.
pub fn parse(
    path: &Path,
    text: &str,
    environment: Environment,
    files: Files,
) -> Result<Declarations> {
    let file = SourceFile::new(path, text);
    // The error's `Display` would quote the line.
    let root = DeTable::parse(text).map_err(|error| {
        let offset = error.span().map_or(0, |span| span.start);
        let cause = model::text::lookalike(text, offset);
        usage!("{}: {}", file.origin(offset), cause.as_deref().unwrap_or(error.message()))
    })?;
    let parser = FileParser {
        directory: path.parent().unwrap_or(path),
        environment,
        files,
        secret_files: RefCell::default(),
    };
    let mut declarations = parser.root(TableReader::new(&file, root.get_ref(), 0));
    declarations.secret_files = parser.secret_files.take();
    declarations.validated(file.problems.take())
}

struct FileParser<'a> {
    /// The base of relative paths.
    directory: &'a Path,
    environment: Environment<'a>,
    files: Files<'a>,
    secret_files: RefCell<Vec<PathBuf>>,
}

impl FileParser<'_> {
    fn root(&self, mut root: TableReader) -> Declarations {
        let mut all = Declarations::default();
        for (name, mut table) in root.entries("account") {
            let Some(account) = table.check(account_name(name)) else { continue };
            for (name, bucket) in table.entries("bucket") {
                all.buckets.extend(self.bucket(&account, name, bucket));
            }
            self.identities(Some(&account), &mut table, &mut all);
            all.accounts.push(DeclaredAccount {
                origin: table.origin(),
                name: account,
                quota: table.removable("quota", size),
                max_objects: table.removable("max_objects", count),
            });
            table.finish();
        }
        self.identities(None, &mut root, &mut all);
        root.finish();
        all
    }

    /// Reads the users, policies, groups and roles of an account, or those without one.
    fn identities(
        &self,
        account: Option<&AccountName>,
        table: &mut TableReader,
        all: &mut Declarations,
    ) {
        for (name, user) in table.entries("user") {
            all.users.extend(self.user(account, name, user, &mut all.identities));
        }
        for kind in [IdentityKind::Policy, IdentityKind::Group, IdentityKind::Role] {
            for (name, entry) in table.entries(kind.as_str()) {
                all.identities
                    .push(self.identity(IdentityName::new(account.cloned(), kind, name), entry));
            }
        }
    }

    fn identity(&self, name: IdentityName, mut table: TableReader) -> DeclaredIdentity {
        let (mut fields, mut trust) = (IdentityFields::default(), None);
        let invalid = |error: s3::Error| anyhow!(error.message);
        table.check(identity_name(&name));
        if name.kind == IdentityKind::Policy {
            let parse = |text: &str| {
                Policy::check_identity(text).map(|()| text.to_owned()).map_err(invalid)
            };
            fields.document = table.get("file", |value| self.parse_file(value, parse));
        } else {
            fields.policies = table.get("policies", names);
        }
        if name.kind == IdentityKind::Role {
            let account = name.account.as_ref();
            let parse = |text: &str| {
                TrustPolicy::check(text, account).map(|()| text.to_owned()).map_err(invalid)
            };
            fields.trust_policy = table
                .get("trust", |value| {
                    trust.insert(web_trust(value)?).policy(account).map_err(invalid)
                })
                .or(table.get("trust_file", |value| self.parse_file(value, parse)));
            table.exclusive("trust", "trust_file");
            fields.base_role = table.get("base_role", base_role);
            fields.max_session_seconds = table.get("max_session_seconds", small_count);
            fields.limits = table.get("limits", limits);
        }
        let (origin, is_absent) = (table.origin(), table.is_absent());
        table.finish();
        DeclaredIdentity { origin, name, is_absent, fields, web_trust: trust }
    }

    fn bucket(
        &self,
        account: &AccountName,
        name: &str,
        mut table: TableReader,
    ) -> Option<DeclaredBucket> {
        use DocumentKind as Kind;
        let name = table.check(input::bucket_name(name))?;
        let mut bucket = DeclaredBucket {
            versioning: table.get("versioning", boolean),
            lock: table.removable("lock", lock),
            quota: table.removable("quota", size),
            max_objects: table.removable("max_objects", count),
            storage_policy: table.removable("storage_policy", |value| Ok(string(value)?.parse()?)),
            replication: table.removable("replication", |value| rule_field(&name, value)),
            replica: table.get("replica", |value| replica_field(account, value)),
            ..DeclaredBucket::new(table.origin(), account.clone(), name)
        };
        let public = table
            .removable("public", |value| boolean(value).and(bucket_config::public_read(&bucket)));
        bucket.must_be_private = matches!(public, Some(None));
        bucket.removes_public_read = bucket.must_be_private;
        let block = table.removable("block_public_access", |value| {
            boolean(value).and(bucket_config::public_access_block(&bucket))
        });
        let encryption = table.removable("encryption", |value| {
            boolean(value).and(bucket_config::encryption(&bucket))
        });
        let expiry =
            table.removable("expire_days", |value| bucket_config::expiry(&bucket, count(value)?));
        let tags = table.removable("tags", |value| {
            bucket_config::parse(&bucket, Kind::Tags, &settings::tags::to_xml(&tags(value)?))
        });
        let mut configs = vec![
            (Kind::Policy, public.filter(Option::is_some)),
            (Kind::PublicAccess, block),
            (Kind::Encryption, encryption),
            (Kind::Lifecycle, expiry),
            (Kind::Tags, tags),
        ];
        for (field, kind) in CONFIG_FILES {
            let config = table.removable(field, |value| {
                self.parse_file(value, |text| bucket_config::parse(&bucket, kind, text))
            });
            configs.push((kind, config));
        }
        bucket.configs =
            configs.into_iter().filter_map(|(kind, config)| Some((kind, config?))).collect();
        table.exclusive("public", "policy_file");
        table.exclusive("expire_days", "lifecycle_file");
        // A replica has its source's versioning and lock.
        for field in ["replication", "versioning", "lock"] {
            table.exclusive("replica", field);
        }
        table.finish();
        Some(bucket)
    }

    fn user(
        &self,
        account: Option<&AccountName>,
        name: &str,
        mut table: TableReader,
        identities: &mut Vec<DeclaredIdentity>,
    ) -> Option<DeclaredUser> {
        let name = table.check(UserName::new(account.cloned(), name))?;
        let mut fields = IdentityFields::default();
        let user = DeclaredUser {
            origin: table.origin(),
            role: table.get("base_role", |value| role(&name, value)),
            password: table.get("password", |value| Ok(self.secret(value)?.parse()?)),
            keys: table
                .entries("keys")
                .into_iter()
                .filter_map(|(id, key)| self.key(id, key, &mut fields))
                .collect(),
            is_absent: table.is_absent(),
            name,
        };
        fields.groups = table.get("groups", names);
        fields.policies = table.get("policies", names);
        fields.limits = table.get("limits", limits);
        if fields != IdentityFields::default() {
            let (origin, name) = (table.origin(), IdentityName::of_user(&user.name));
            identities.push(DeclaredIdentity {
                origin,
                name,
                is_absent: false,
                fields,
                web_trust: None,
            });
        }
        table.finish();
        Some(user)
    }

    fn key(
        &self,
        id: &str,
        mut table: TableReader,
        user: &mut IdentityFields,
    ) -> Option<DeclaredKey> {
        let key = DeclaredKey {
            origin: table.origin(),
            id: table.check(id.parse())?,
            secret: table.get("secret", |value| Ok(self.secret(value)?.parse()?)),
            enabled: table.get("enabled", boolean),
            policy: table.removable("policy_file", |value| self.parse_file(value, key_policy)),
            is_absent: table.is_absent(),
            replaces_older: false,
        };
        user.key_limits.extend(table.get("limits", limits).map(|limits| (key.id.clone(), limits)));
        table.finish();
        Some(key)
    }

    /// Resolves `{ env = "NAME" }` or `{ file = "PATH" }`.
    fn secret(&self, value: &DeValue) -> Result<String> {
        let source = |name: &str| value.get(name)?.get_ref().as_str();
        match (value.as_table().map(DeTable::len), source("env"), source("file")) {
            (Some(1), Some(name), _) => input::secret_from_variable(self.environment, name)
                .map_err(|error| {
                    // Anything but a conventional name may be the secret itself, substituted by a template.
                    let is_name =
                        name.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'));
                    if is_name { error.context(name.to_owned()) } else { error }
                }),
            (Some(1), _, Some(path)) => {
                let path = self.directory.join(path);
                self.secret_files.borrow_mut().push(path.clone());
                input::secret_from_file(self.files, &path)
            }
            _ => bail!(
                "expected {{ env = \"NAME\" }} or {{ file = \"PATH\" }}: this file must not hold secrets"
            ),
        }
    }

    fn parse_file<T>(&self, path: &DeValue, parse: impl FnOnce(&str) -> Result<T>) -> Result<T> {
        let path = self.directory.join(string(path)?);
        (self.files)(&path)
            .and_then(|text| parse(&text))
            .with_context(|| path.display().to_string())
    }
}

fn account_name(name: &str) -> Result<AccountName> {
    ensure!(name != SYSTEM_ACCOUNT, "the account {name} is reserved for the cluster");
    Ok(name.parse()?)
}

fn identity_name(name: &IdentityName) -> Result<()> {
    let is_built_in =
        BUILT_IN_POLICIES.iter().any(|(built_in, _)| built_in.eq_ignore_ascii_case(&name.name));
    ensure!(
        !is_built_in || name.kind != IdentityKind::Policy,
        "the policy {} is built in: choose another name",
        name.name
    );
    Ok(name.check()?)
}

fn base_role(value: &DeValue) -> Result<Role> {
    let unknown = || format!("expected one of {}", Role::ALL.map(Role::as_str).join(", "));
    string(value)?.parse().ok().with_context(unknown)
}

fn role(user: &UserName, value: &DeValue) -> Result<Role> {
    let role = base_role(value)?;
    let table = if role.is_of_account() { "account.ACCOUNT.user.NAME" } else { "user.NAME" };
    ensure!(user.check_role(role).is_ok(), "declare a user with the role {role} as [{table}]");
    Ok(role)
}

fn key_policy(text: &str) -> Result<String> {
    let policy =
        Policy::parse_for_key(text).and_then(|policy| policy.check_for_key().map(|()| policy));
    Ok(policy.map_err(|error| anyhow!(error.message))?.text().to_owned())
}

fn tags(value: &DeValue) -> Result<Tags> {
    let table = value.as_table().context("expected a table, such as { team = \"data\" }")?;
    table
        .iter()
        .map(|(key, value)| Ok((key.get_ref().to_string(), string(value.get_ref())?.to_owned())))
        .collect()
}

/// Parses `true`, or a default retention.
fn lock(value: &DeValue) -> Result<ContainerLock> {
    if value.as_bool() == Some(true) {
        return Ok(ContainerLock::default());
    }
    let field = |name: &str| value.get(name).map(|field| field.get_ref());
    let number = |value: &DeValue| count(value).map(|number| number.try_into().unwrap_or(u32::MAX));
    let (mode, period) = match (
        value.as_table().map(DeTable::len),
        field("mode"),
        field("days"),
        field("years"),
    ) {
        (Some(2), Some(mode), Some(days), _) => (mode, Period::Days(number(days)?)),
        (Some(2), Some(mode), _, Some(years)) => (mode, Period::Years(number(years)?)),
        _ => bail!(
            "expected true, or a mode with days or years: {{ mode = \"governance\", days = 30 }}"
        ),
    };
    period.check()?;
    let mode = settings::lock::mode(&string(mode)?.to_ascii_uppercase());
    let mode = mode.context("the mode must be governance or compliance")?;
    Ok(ContainerLock { default: Some(DefaultRetention { mode, period }) })
}
