//! Users and access keys. Operators see all users; every user sees their own keys.

pub mod all_keys;
pub mod bucket_key;
pub mod key_options;
pub mod password;

use crate::{
    failure::{ConsoleError, Result},
    format::{timestamp, timestamp_seconds},
    forms::NEW_ID,
    links::link,
    markup::{Markup, name, prose},
    navigation::Section,
    pages::share,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use audit::Event;
use client::{
    AccessKeyId, ErrorKind, UserName,
    admin::{AccessKey, Role, User},
};
use iam::sts::assume;
use model::{Action, Right};
use operate::tasks::{
    bucket_key::describe_policy,
    keys::{CreateKey, DeleteKey, KeyView, UpdateKey},
    users::suspension_label,
};
use s3::sts::TemporaryKey;

/// The number of users per page.
const PAGE_SIZE: u32 = 200;

#[derive(Template)]
#[template(path = "access.html")]
struct AccessPage {
    /// The user's access keys; `None` after a single sign-on.
    keys: Option<Markup>,
    links: Markup,
    has_password: bool,
    /// For password managers.
    own_name: String,
    has_iam: bool,
    /// All users; `None` unless the viewer is an operator.
    users: Option<Vec<UserRow>>,
    next: Option<String>,
    roles: [(Role, &'static str); 8],
}

struct UserRow {
    name: Markup,
    link: String,
    rights: &'static str,
    suspension: Option<&'static str>,
    changed: String,
}

#[derive(Template)]
#[template(path = "keys.html")]
struct KeyList {
    create: String,
    new_id: AccessKeyId,
    bucket_key: String,
    keys: Vec<KeyRow>,
}

struct KeyRow {
    key: AccessKey,
    /// The buckets that the key is limited to.
    buckets: Option<String>,
    created: String,
    expires: Option<String>,
    has_expired: bool,
    last_used: Option<String>,
    action: String,
}

#[derive(Template)]
#[template(path = "key.html")]
struct NewAccessKeyPage<'a> {
    user: Markup,
    id: &'a str,
    secret: &'a str,
    url: &'a str,
    region: &'a str,
    /// The first of the buckets that the key is limited to; empty for other keys.
    bucket: &'a str,
    /// What a key for buckets may do, and until when.
    limits: Option<&'a Markup>,
    is_read_only: bool,
}

/// The limits of a new key for buckets.
struct BucketLimits<'a> {
    first_bucket: &'a str,
    text: Markup,
    is_read_only: bool,
}

#[derive(Template)]
#[template(path = "temporary_key.html")]
struct TemporaryKeyPage {
    key: TemporaryKey,
    url: String,
    until: String,
}

/// Describes the rights of a role.
pub fn rights(role: Role) -> &'static str {
    match role {
        Role::Operator => "everything",
        Role::Reseller => "everything in all accounts",
        Role::Admin => "everything in one account",
        Role::Writer => "write in one account",
        Role::Reader => "read one account",
        Role::Member => "only what policies and ACLs grant",
        Role::Service => "act as a Swift service",
        Role::Viewer => "see health, activity and space",
    }
}

/// The roles with their rights.
pub fn roles() -> [(Role, &'static str); 8] {
    Role::ALL.map(|role| (role, rights(role)))
}

/// The URL of a user's page.
pub fn user_link(user: &UserName) -> String {
    link("user", &[("user", &user.to_string())])
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let keys = match request.user.caller.session() {
        Some(_) => None,
        None => Some(match render_key_list(request, &request.user.name).await {
            Err(error) if error.kind == ErrorKind::Denied => prose("A policy hides your keys."),
            list => list?,
        }),
    };
    let mut access = AccessPage {
        keys,
        links: share::links::render(request, &request.user.name).await?,
        has_password: password::is_offered(request),
        own_name: request.user.name.to_string(),
        has_iam: request.may(Right::Cluster) || request.user.caller.has_policies(),
        users: None,
        next: None,
        roles: roles(),
    };
    if request.may(Right::Cluster) {
        let after = request.optional::<UserName>("after")?;
        let (users, has_more) =
            request.client().users().list_page(None, after.as_ref(), PAGE_SIZE).await?;
        let row = |user: &User| UserRow {
            name: name(&user.name.to_string()),
            link: user_link(&user.name),
            rights: rights(user.role),
            suspension: user.suspension.map(suspension_label),
            changed: timestamp(user.changed),
        };
        access.users = Some(users.iter().map(row).collect());
        if has_more && let Some(last) = users.last() {
            access.next = Some(link("access", &[("after", &last.name.to_string())]));
        }
    }
    reply::page(Section::Access, "Access", &access)
}

/// Renders a user's access keys, with their buttons.
pub async fn render_key_list(request: &UserRequest, user: &UserName) -> Result<Markup> {
    let action = |id: &str| link("key", &[("user", &user.to_string()), ("id", id)]);
    let keys = Box::pin(request.client().access_keys().list(Some(user))).await?;
    let row = |key: AccessKey| KeyRow {
        buckets: key.policy.as_deref().and_then(describe_policy),
        created: timestamp(key.created),
        expires: key.expires.map(timestamp_seconds),
        last_used: key.last_used.map(timestamp_seconds),
        has_expired: key.has_expired(request.gateway.env.now_seconds()),
        action: action(key.id.as_str()),
        key,
    };
    Ok(Markup::of(&KeyList {
        create: action(""),
        new_id: new_key_id(request),
        bucket_key: link("bucket-key", &[("user", &user.to_string())]),
        keys: keys.into_iter().map(row).collect(),
    }))
}

/// The ID for the key that a form will create. A form that is sent twice thus creates one key.
fn new_key_id(request: &UserRequest) -> AccessKeyId {
    AccessKeyId::generate(request.gateway.env.random_bytes())
}

/// Creates an access key, with the ID in the form.
async fn create_key(request: &UserRequest, task: CreateKey) -> Result<KeyView> {
    let access_key = request.optional::<AccessKeyId>(NEW_ID)?;
    // A chosen ID has a field of its own, and comes with its secret.
    if access_key.as_ref().is_some_and(|id| !id.is_generated()) {
        return Err(ConsoleError::invalid("the form is malformed: start again"));
    }
    match (request.run(CreateKey { access_key: access_key.clone(), ..task }).await, access_key) {
        (Err(error), Some(id)) if error.kind == ErrorKind::AlreadyExists => {
            let text = format!(
                "this form has already created the key {id}, whose secret is shown only once. If you \
                 have not seen the secret, delete that key and create another"
            );
            Err(ConsoleError::new(ErrorKind::Conflict, &text))
        }
        (result, _) => result,
    }
}

/// Shows the secret of a new key.
fn show_new_key(
    request: &UserRequest,
    key: &KeyView,
    limits: Option<&BucketLimits<'_>>,
) -> HandlerResult {
    let page = NewAccessKeyPage {
        user: name(&key.user.to_string()),
        id: key.access_key.as_str(),
        secret: key.secret_key.as_deref().unwrap_or_default(),
        url: &s3_url(request),
        region: &request.gateway.config.s3.region,
        bucket: limits.map_or("", |limits| limits.first_bucket),
        limits: limits.map(|limits| &limits.text),
        is_read_only: limits.is_some_and(|limits| limits.is_read_only),
    };
    reply::page(Section::Access, "New access key", &page)
}

fn s3_url(request: &UserRequest) -> String {
    request.s3_url().unwrap_or_else(|| "https://ADDRESS-OF-S3".to_owned())
}

/// Shows credentials for the session of a single sign-on. They end with that session.
pub async fn temporary_key(request: &UserRequest) -> HandlerResult {
    let session = request.user.caller.session();
    let session = session.ok_or_else(|| ConsoleError::invalid("this needs a single sign-on"))?;
    request.require_not_denied(Action::StsGetSessionToken)?;
    let key = assume::temporary_key(&request.gateway, session).await?;
    let reason = format!("issued the temporary key {}", key.id);
    request.gateway.audit(Event {
        action: Action::StsGetSessionToken.name(),
        reason: Some(&reason),
        ..Event::default()
    });
    let page =
        TemporaryKeyPage { key, url: s3_url(request), until: timestamp_seconds(session.expires) };
    reply::page(Section::Access, "Temporary key", &page)
}

/// Creates, changes or deletes an access key.
pub async fn change_key(request: &UserRequest) -> HandlerResult {
    let user = request.required::<UserName>("user")?;
    let unchanged = || request.required("id").map(UpdateKey::of);
    match request.text("do") {
        "create" => return key_options::create(request, user).await,
        action @ ("on" | "off") => {
            request.run(UpdateKey { enabled: Some(action == "on"), ..unchanged()? }).await?;
        }
        "expiry" => {
            let expires = key_options::expiry(request)?;
            request
                .run(UpdateKey { no_expires: expires.is_none(), expires, ..unchanged()? })
                .await?;
        }
        "policy" => {
            let policy = key_options::policy(request)?;
            request.run(UpdateKey { no_policy: policy.is_none(), policy, ..unchanged()? }).await?;
        }
        "delete" => {
            request.run(DeleteKey { access_key: request.required("id")? }).await?;
        }
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    }
    reply::redirect(&if user == request.user.name { "access".to_owned() } else { user_link(&user) })
}
