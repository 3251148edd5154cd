//! Users.

use super::{DELETED, Deleted, Task, TaskContext, no_such_account};
use crate::{
    failure::AdvisedError,
    usage,
    view::{Facts, Table, Value},
};
use model::{AccountName, ErrorKind, Role, Suspension, User, UserKey, UserName, text::shell_word};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A user.
#[derive(Serialize, JsonSchema)]
pub struct UserView {
    pub user: UserName,
    pub account: Option<AccountName>,
    pub role: Role,
    /// In microseconds since 1970.
    pub created: u64,
    /// When the password or the role last changed.
    pub changed: u64,
    pub suspended: bool,
    /// Whether the suspension is the user's own, or the account's.
    pub suspension: Option<Suspension>,
}

impl From<User> for UserView {
    fn from(user: User) -> Self {
        Self {
            account: user.name.account().cloned(),
            user: user.name,
            role: user.role,
            created: user.created,
            changed: user.changed,
            suspended: user.suspension.is_some(),
            suspension: user.suspension,
        }
    }
}

impl UserView {
    fn state(&self) -> &'static str {
        self.suspension.map_or("enabled", suspension_label)
    }

    pub fn facts(&self) -> Facts {
        let mut facts = Facts::default();
        facts
            .add("user", Value::name(&self.user))
            .add("account", self.account.as_ref().map(Value::name))
            .add("role", self.role.to_string())
            .add("state", Value::from(self.state()).alert_if(self.suspended))
            .add("created", Value::time(self.created))
            .add("changed", Value::time(self.changed));
        facts
    }

    pub fn table(users: &[Self]) -> Table {
        let mut table = Table::new(&["User", "Role", "Created", "Changed", "State"]);
        for user in users {
            table.row([
                Value::name(&user.user),
                user.role.to_string().into(),
                Value::time(user.created),
                Value::time(user.changed),
                user.state().into(),
            ]);
        }
        table
    }
}

/// Describes why a user is locked out.
pub fn suspension_label(suspension: Suspension) -> &'static str {
    match suspension {
        Suspension::Account => "account suspended",
        _ => "suspended",
    }
}

/// A user that was created or changed.
#[derive(Serialize, JsonSchema)]
pub struct ChangedUser {
    pub user: UserName,
    /// Present only if it was generated. It is shown only once.
    pub password: Option<String>,
    /// True if the user was enabled, but stays locked out because its account is suspended.
    pub account_is_suspended: bool,
}

/// Lists all users, or those of one account.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListUsers {
    pub account: Option<AccountName>,
}

#[derive(Serialize, JsonSchema)]
pub struct UserList {
    pub users: Vec<UserView>,
}

impl Task for ListUsers {
    type View = UserList;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<UserList> {
        let users = cx.client.users().list(self.account.as_ref()).await?;
        if let (Some(account), []) = (&self.account, &users[..]) {
            cx.check_account(account).await?;
        }
        Ok(UserList { users: users.into_iter().map(Into::into).collect() })
    }
}

/// Shows a user.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GetUser {
    pub user: UserName,
}

impl Task for GetUser {
    type View = UserView;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<UserView> {
        Ok(cx.client.users().show(&self.user).await?.into())
    }
}

/// Creates a user.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateUser {
    /// `ACCOUNT:USER`, or `USER` for an operator, a viewer or a reseller.
    pub user: UserName,
    pub role: Role,
    /// By default, a random one is returned.
    pub password: Option<String>,
    /// Creates the user's account too, if it is missing.
    #[serde(default)]
    pub create_account: bool,
}

impl Task for CreateUser {
    type View = ChangedUser;

    const GIVES_CREDENTIALS: bool = true;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<ChangedUser> {
        let Self { user, role, password, create_account } = self;
        user.check_role(role)?;
        let key = match &password {
            Some(supplied) => supplied.parse()?,
            None => UserKey::generate(cx.env.random_bytes()),
        };
        if create_account && let Some(account) = user.account() {
            cx.client.create_account(account).await?;
        }
        if let Err(error) = cx.client.users().create(&user, role, &key).await {
            return Err(creation_error(cx, &user, error).await);
        }
        let generated = password.is_none().then(|| key.reveal().to_owned());
        Ok(ChangedUser { user, password: generated, account_is_suspended: false })
    }
}

/// The metadata nodes word these two errors for the command line.
async fn creation_error(cx: &TaskContext, user: &UserName, error: client::Error) -> anyhow::Error {
    match (&error, user.account()) {
        (client::Error::NoSuchAccount(_), Some(account)) => no_such_account(account),
        // Otherwise, the existing name differs in case.
        (client::Error::AlreadyExists(_), _) if cx.client.users().show(user).await.is_ok() => {
            anyhow::Error::new(AdvisedError {
                kind: ErrorKind::AlreadyExists,
                message: format!("user {user} already exists"),
                advice: format!(
                    "use `cairn user set {}` to change it",
                    shell_word(&user.to_string())
                ),
            })
        }
        _ => error.into(),
    }
}

/// Changes a user's role or password, or suspends the user. What is left out stays as it is.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateUser {
    pub user: UserName,
    pub role: Option<Role>,
    pub password: Option<String>,
    /// Sets a random password, and returns it.
    #[serde(default)]
    pub new_password: bool,
    /// Locks the user out, with all keys and sessions, or lets it in again.
    pub suspended: Option<bool>,
}

impl UpdateUser {
    /// A request that changes nothing yet.
    pub fn of(user: UserName) -> Self {
        Self { user, role: None, password: None, new_password: false, suspended: None }
    }
}

impl Task for UpdateUser {
    type View = ChangedUser;

    const GIVES_CREDENTIALS: bool = true;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<ChangedUser> {
        let Self { user, role, password, new_password, suspended } = self;
        let key = match (password, new_password) {
            (Some(_), true) => {
                return Err(usage!("password contradicts new_password: leave one out"));
            }
            (Some(supplied), false) => Some(supplied.parse()?),
            (None, true) => Some(UserKey::generate(cx.env.random_bytes())),
            (None, false) => None,
        };
        let has_change = role.is_some() || key.is_some();
        if !has_change && suspended.is_none() {
            return Err(usage!("nothing to change: set role, password, new_password or suspended"));
        }
        let users = cx.client.users();
        // In this order, a user is never enabled with a password or a role that is being replaced.
        if suspended == Some(true) {
            users.set_suspended(&user, true).await?;
        }
        if has_change {
            users.change(&user, role, key.as_ref()).await?;
        }
        let mut account_is_suspended = false;
        if suspended == Some(false) {
            users.set_suspended(&user, false).await?;
            account_is_suspended = users.show(&user).await?.suspension == Some(Suspension::Account);
        }
        let generated = match key {
            Some(key) if new_password => Some(key.reveal().to_owned()),
            _ => None,
        };
        Ok(ChangedUser { user, password: generated, account_is_suspended })
    }
}

/// Deletes a user with its access keys. No object is deleted.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteUser {
    pub user: UserName,
}

impl Task for DeleteUser {
    type View = Deleted;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<Deleted> {
        cx.client.users().delete(&self.user).await?;
        Ok(DELETED)
    }
}
