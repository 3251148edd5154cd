//! The variables that declare one access key and its buckets.

use super::{
    bucket_config,
    declarations::{
        Declarations, DeclaredAccount, DeclaredBucket, DeclaredKey, DeclaredUser, Problems,
    },
    input::{self, Environment, cleaned},
};
use anyhow::{Result, anyhow, bail};
use model::{AccountName, DocumentKind, Role, SecretKey};
use std::{path::Path, str::FromStr};

const ACCESS_KEY: &str = "CAIRN_S3_ACCESS_KEY";
const SECRET_KEY: &str = "CAIRN_S3_SECRET_KEY";
const BUCKETS: &str = "CAIRN_S3_BUCKETS";

const ACCOUNT: &str = "default";

/// The variables of MinIO's images, with their counterparts.
const MINIO_VARIABLES: [(&str, &str); 5] = [
    ("MINIO_ROOT_USER", ACCESS_KEY),
    ("MINIO_ROOT_PASSWORD", SECRET_KEY),
    ("MINIO_ACCESS_KEY", ACCESS_KEY),
    ("MINIO_SECRET_KEY", SECRET_KEY),
    ("MINIO_DEFAULT_BUCKETS", BUCKETS),
];

/// The names of the two variables that have an access key.
#[derive(Clone, Copy)]
pub struct KeyVariables {
    pub id: &'static str,
    pub secret: &'static str,
}

impl KeyVariables {
    pub const CAIRN: Self = Self { id: ACCESS_KEY, secret: SECRET_KEY };
}

/// Where a start finds its key, and which buckets it declares besides those of `CAIRN_S3_BUCKETS`.
#[derive(Clone)]
pub struct VariableSource {
    pub key: KeyVariables,
    /// Of buckets with the same name, the first counts.
    pub buckets: Vec<DeclaredBucket>,
}

impl Default for VariableSource {
    fn default() -> Self {
        Self { key: KeyVariables::CAIRN, buckets: Vec::new() }
    }
}

/// What becomes of the statement that `NAME:public` stands for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PublicRead {
    Granted,
    Removed,
    Unchanged,
}

/// A warning for each of MinIO's variables that is set without its counterpart.
pub fn minio_warnings(environment: Environment) -> Vec<String> {
    let unset = MINIO_VARIABLES.into_iter().filter(|(_, ours)| !is_set(environment, ours));
    unset
        .flat_map(|(theirs, ours)| {
            ["", "_FILE"].map(|end| (format!("{theirs}{end}"), format!("{ours}{end}")))
        })
        .filter(|(theirs, _)| environment(theirs).is_some())
        .map(|(theirs, ours)| format!("{theirs} is ignored: set {ours} instead"))
        .collect()
}

/// Reads and validates the variables.
pub fn read_variables(environment: Environment, source: &VariableSource) -> Result<Declarations> {
    let key = source.key;
    let (mut declarations, mut problems) = (Declarations::default(), Problems::default());
    let account: AccountName = ACCOUNT.parse()?;
    // One empty half is a mistake, but two are what `${NAME:-}` gives for an optional pair.
    let is_present = |name| environment(name).is_some();
    let has_one_half = is_present(key.id) != is_present(key.secret);
    if is_set(environment, key.id) || is_set(environment, key.secret) || has_one_half {
        let id = half_of_pair(environment, key, key.id, &mut problems);
        let secret: Option<SecretKey> = half_of_pair(environment, key, key.secret, &mut problems);
        if let Some((id, secret)) = id.zip(secret) {
            declarations.users.push(DeclaredUser {
                origin: key.id.to_owned(),
                // The name is fixed, so that a changed key ID finds the key that it replaces.
                name: gateway::DECLARED_USER.parse()?,
                is_absent: false,
                role: Some(Role::Admin),
                password: None,
                keys: vec![DeclaredKey {
                    origin: key.id.to_owned(),
                    id,
                    is_absent: false,
                    secret: Some(secret),
                    enabled: None,
                    policy: None,
                    replaces_older: true,
                }],
            });
        }
    }
    if has_value(environment, BUCKETS)
        && let Some(list) = problems.check(BUCKETS, input::variable(environment, BUCKETS))
    {
        for entry in cleaned(&list).split_terminator(',') {
            declarations.buckets.extend(problems.check(BUCKETS, bucket(entry.trim())));
        }
    }
    for bucket in &source.buckets {
        if declarations.buckets.iter().all(|earlier| earlier.name != bucket.name) {
            declarations.buckets.push(bucket.clone());
        }
    }
    if !declarations.is_empty() {
        let origin = if declarations.users.is_empty() { BUCKETS } else { key.id }.to_owned();
        declarations.accounts.push(DeclaredAccount {
            origin,
            name: account,
            quota: None,
            max_objects: None,
        });
    }
    declarations.validated(problems)
}

fn is_set(environment: Environment, name: &str) -> bool {
    has_value(environment, name) || has_value(environment, &format!("{name}_FILE"))
}

/// An empty variable counts as unset.
fn has_value(environment: Environment, name: &str) -> bool {
    environment(name).is_some_and(|value| !cleaned(&value.to_string_lossy()).is_empty())
}

/// Reads the access key ID or the secret key from the variable `name`, or from the file in `name_FILE`.
fn half_of_pair<T: FromStr<Err = model::Error>>(
    environment: Environment,
    key: KeyVariables,
    name: &str,
    problems: &mut Problems,
) -> Option<T> {
    let file = format!("{name}_FILE");
    let (origin, text) = match (has_value(environment, name), has_value(environment, &file)) {
        (true, false) => (name, input::secret_from_variable(environment, name)),
        (false, true) => {
            let path = input::variable(environment, &file);
            (
                file.as_str(),
                path.and_then(|path| {
                    input::secret_from_file(&input::read_text, Path::new(cleaned(&path)))
                }),
            )
        }
        (true, true) => (name, Err(anyhow!("{file} is set too: set only one of them"))),
        (false, false) if environment(name).is_some() => {
            (name, Err(anyhow!("the variable is empty")))
        }
        (false, false) => (
            name,
            Err(anyhow!("the variable is not set; a key needs {} and {}", key.id, key.secret)),
        ),
    };
    problems.check(origin, text.and_then(|text| Ok(text.parse()?)))
}

/// Parses `NAME` or `NAME:public`.
fn bucket(entry: &str) -> Result<DeclaredBucket> {
    match entry.split_once(':') {
        None => default_bucket(BUCKETS, entry, PublicRead::Removed),
        Some((name, "public")) => default_bucket(BUCKETS, name, PublicRead::Granted),
        Some(_) => bail!("{entry:?} must be NAME or NAME:public; separate buckets with commas"),
    }
}

/// Declares a bucket in the account of the key.
pub fn default_bucket(origin: &str, name: &str, public_read: PublicRead) -> Result<DeclaredBucket> {
    let mut bucket =
        DeclaredBucket::new(origin.to_owned(), ACCOUNT.parse()?, input::bucket_name(name)?);
    bucket.removes_public_read = public_read == PublicRead::Removed;
    if public_read == PublicRead::Granted {
        let policy = bucket_config::public_read(&bucket)?;
        bucket.configs.insert(DocumentKind::Policy, Some(policy));
    }
    Ok(bucket)
}
