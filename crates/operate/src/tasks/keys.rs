//! Access keys.

use super::{
    DELETED, Deleted, Task, TaskContext,
    bucket_key::{BucketKey, describe_policy},
    set_or_remove,
};
use crate::{
    usage,
    view::{Facts, Table, Target, Value},
};
use model::{AccessKey, AccessKeyId, AccountName, ContainerName, SecretKey, UserName};
use s3::access::{BucketAccess, Policy};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const HEADINGS: [&str; 7] =
    ["Access key", "User", "State", "Policy", "Created", "Expires", "Last used"];

/// An access key.
#[derive(Serialize, JsonSchema)]
pub struct KeyView {
    pub access_key: AccessKeyId,
    /// Present only when the key was just created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_key: Option<String>,
    pub user: UserName,
    /// In microseconds since 1970.
    pub created: u64,
    pub enabled: bool,
    /// Whether the key reaches the admin API.
    pub admin: bool,
    /// The IAM policy that restricts the key, in JSON.
    pub policy: Option<String>,
    /// In seconds since 1970.
    pub expires: Option<u64>,
    pub expired: bool,
    /// In seconds since 1970. The true last use may be an hour later.
    pub last_used: Option<u64>,
}

impl KeyView {
    fn of(key: AccessKey, cx: &TaskContext) -> Self {
        Self {
            expired: key.has_expired(cx.env.now_seconds()),
            access_key: key.id,
            secret_key: None,
            user: key.user,
            created: key.created,
            enabled: key.enabled,
            admin: key.is_admin,
            policy: key.policy,
            expires: key.expires,
            last_used: key.last_used,
        }
    }

    /// The values under [`HEADINGS`].
    fn values(&self) -> [Value; HEADINGS.len()] {
        let time = |seconds: u64| Value::time(seconds.saturating_mul(1_000_000));
        let state = match (self.expired, self.enabled) {
            (true, _) => "expired",
            (false, true) => "enabled",
            (false, false) => "disabled",
        };
        let policy = match &self.policy {
            Some(text) => describe_policy(text).map_or_else(|| "yes".into(), Value::name),
            None => self.admin.then_some("admin").into(),
        };
        [
            Value::name(&self.access_key),
            Value::name(&self.user).with_target(Target::User(self.user.to_string())),
            Value::from(state).alert_if(self.expired || !self.enabled),
            policy,
            Value::time(self.created),
            self.expires.map(time).into(),
            self.last_used.map_or_else(|| "not recorded".into(), time),
        ]
    }

    pub fn facts(&self) -> Facts {
        let mut facts = Facts::default();
        for (heading, value) in HEADINGS.into_iter().zip(self.values()) {
            facts.add(&heading.to_lowercase(), value);
        }
        facts
    }

    pub fn table(keys: &[Self]) -> Table {
        let mut table = Table::new(&HEADINGS);
        for key in keys {
            table.row(key.values());
        }
        table
    }
}

/// Lists the access keys of one user, or all that the caller may see.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListKeys {
    pub user: Option<UserName>,
}

#[derive(Serialize, JsonSchema)]
pub struct KeyList {
    pub keys: Vec<KeyView>,
}

impl Task for ListKeys {
    type View = KeyList;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<KeyList> {
        let keys = cx.client.access_keys().list(self.user.as_ref()).await?;
        if let (Some(user), []) = (&self.user, &keys[..])
            && cx.may(model::Right::Cluster)
            && let Err(error @ client::Error::NotFound(_)) = cx.client.users().show(user).await
        {
            return Err(error.into());
        }
        Ok(KeyList { keys: keys.into_iter().map(|key| KeyView::of(key, cx)).collect() })
    }
}

/// Creates an access key for a user or for some buckets. The secret key is returned only once.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateKey {
    /// Required without `buckets`. With them, it defaults to the caller, or for an operator to a new user `app-BUCKET`.
    pub user: Option<UserName>,
    /// Limits the key to the objects of these buckets.
    pub buckets: Option<Vec<ContainerName>>,
    /// The account of the buckets, if no user is named.
    pub account: Option<AccountName>,
    /// With `buckets`: allows only listing and reading.
    #[serde(default)]
    pub read_only: bool,
    /// An IAM policy that restricts the key, in JSON.
    pub policy: Option<String>,
    /// Lets the key call the admin API, with the rights of its user.
    #[serde(default)]
    pub admin: bool,
    /// When the key stops working, in seconds since 1970.
    pub expires: Option<u64>,
    /// By default, a random one.
    pub access_key: Option<AccessKeyId>,
    /// By default, a random one.
    pub secret_key: Option<String>,
}

impl Task for CreateKey {
    type View = KeyView;

    const GIVES_CREDENTIALS: bool = true;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<KeyView> {
        let has_buckets = self.buckets.is_some();
        if [has_buckets, self.policy.is_some(), self.admin].into_iter().filter(|it| *it).count() > 1
        {
            return Err(usage!("a key can have only one of buckets, policy and admin"));
        }
        if !has_buckets && (self.read_only || self.account.is_some()) {
            return Err(usage!("read_only and account apply only to a key for buckets"));
        }
        check_expiry(self.expires, cx)?;
        let id = self.access_key.unwrap_or_else(|| AccessKeyId::generate(cx.env.random_bytes()));
        let secret = match self.secret_key {
            Some(supplied) => supplied.parse()?,
            None => SecretKey::generate(cx.env.random_bytes()),
        };
        let (user, policy) = if let Some(buckets) = self.buckets {
            let access = if self.read_only { BucketAccess::Read } else { BucketAccess::ReadWrite };
            BucketKey::new(cx, self.user, self.account, buckets, access)?.prepare(cx).await?
        } else {
            let user = self.user.ok_or_else(|| usage!("name the key's user, or its buckets"))?;
            (user, self.policy.as_deref().map(checked_policy).transpose()?)
        };
        let key = AccessKey {
            expires: self.expires,
            is_admin: self.admin,
            ..AccessKey::new(id, user, policy)
        };
        let key = cx.client.access_keys().create_as(key, &secret).await?;
        Ok(KeyView { secret_key: Some(secret.reveal().to_owned()), ..KeyView::of(key, cx) })
    }
}

/// Disables or enables an access key, or changes its policy or its expiry. What is left out stays as it is.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateKey {
    pub access_key: AccessKeyId,
    pub enabled: Option<bool>,
    /// An IAM policy that restricts the key, in JSON.
    pub policy: Option<String>,
    /// Removes the policy, which gives the key all rights of its user.
    #[serde(default)]
    pub no_policy: bool,
    /// When the key stops working, in seconds since 1970.
    pub expires: Option<u64>,
    /// Removes the expiry.
    #[serde(default)]
    pub no_expires: bool,
}

impl UpdateKey {
    /// A request that changes nothing yet.
    pub fn of(access_key: AccessKeyId) -> Self {
        Self {
            access_key,
            enabled: None,
            policy: None,
            no_policy: false,
            expires: None,
            no_expires: false,
        }
    }
}

#[derive(Serialize, JsonSchema)]
pub struct ChangedKey {
    pub access_key: AccessKeyId,
    /// Always true.
    pub changed: bool,
}

impl Task for UpdateKey {
    type View = ChangedKey;

    const GIVES_CREDENTIALS: bool = true;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<ChangedKey> {
        let Self { access_key, enabled, policy, no_policy, expires, no_expires } = self;
        check_expiry(expires, cx)?;
        let policy = policy.as_deref().map(checked_policy).transpose()?;
        let policy = set_or_remove("policy", policy, no_policy)?;
        let keys = cx.client.access_keys();
        match set_or_remove("expires", expires, no_expires)? {
            Some(expires) => keys.update_with_expiry(&access_key, enabled, policy, expires).await?,
            None => keys.update(&access_key, enabled, policy).await?,
        }
        Ok(ChangedKey { access_key, changed: true })
    }
}

/// Deletes an access key.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteKey {
    pub access_key: AccessKeyId,
}

impl Task for DeleteKey {
    type View = Deleted;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<Deleted> {
        cx.client.access_keys().delete(&self.access_key).await?;
        Ok(DELETED)
    }
}

/// Validates a key's policy with the parser that gateways use.
pub fn checked_policy(text: &str) -> anyhow::Result<String> {
    let policy = Policy::parse_for_key(text)
        .and_then(|policy| policy.check_for_key().map(|()| policy))
        .map_err(|error| usage!("invalid policy: {}", error.message))?;
    Ok(policy.text().to_owned())
}

/// The end of the year 9999. A larger number is probably one of milliseconds, and would never come.
const LAST_SECOND: u64 = 253_402_300_799;

fn check_expiry(expires: Option<u64>, cx: &TaskContext) -> anyhow::Result<()> {
    if expires.is_some_and(|at| !(cx.env.now_seconds()..=LAST_SECOND).contains(&at)) {
        return Err(usage!(
            "expires must be a time in the future, in seconds (not milliseconds) since 1970"
        ));
    }
    Ok(())
}
