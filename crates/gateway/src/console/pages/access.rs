//! Users and access keys. Operators see all users; everybody has keys of their own.

use crate::console::{
    call::Call,
    failure::{Failure, Result},
    links::link,
    names::{Markup, name},
    reply::{self, Outcome, Section},
    words::moment,
};
use askama::Template;
use client::{AccessKeyId, AccessKeyInfo, Role, SecretKey, User, UserName};
use model::Right;

/// Users on a page.
const PAGE: usize = 200;

#[derive(Template)]
#[template(path = "access.html")]
struct Access {
    keys: Markup,
    /// Only for operators.
    users: Option<Vec<Row>>,
    next: Option<String>,
    roles: [(Role, &'static str); 7],
}

struct Row {
    name: Markup,
    link: String,
    may: &'static str,
    changed: String,
}

#[derive(Template)]
#[template(path = "keys.html")]
struct Keys {
    create: String,
    keys: Vec<(AccessKeyInfo, String, String)>,
}

#[derive(Template)]
#[template(path = "key.html")]
struct NewKey<'a> {
    user: Markup,
    id: &'a str,
    secret: &'a str,
    url: &'a str,
    region: &'a str,
}

/// The rights of a role.
pub fn rights(role: Role) -> &'static str {
    match role {
        Role::Operator => "everything",
        Role::Reseller => "everything in all accounts",
        Role::Admin => "everything in one account",
        Role::Writer => "write in one account",
        Role::Reader => "read one account",
        Role::Member => "as access lists grant",
        Role::Service => "as a service of Swift",
    }
}

/// The roles with their rights.
pub fn roles() -> [(Role, &'static str); 7] {
    Role::ALL.map(|role| (role, rights(role)))
}

/// The page of a user.
pub fn link_of(user: &UserName) -> String {
    link("user", &[("user", &user.to_string())])
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let mut access = Access {
        keys: keys_of(call, &call.user.name).await?,
        users: None,
        next: None,
        roles: roles(),
    };
    if call.may(Right::Cluster) {
        let (users, from) =
            (Box::pin(call.client().users().list(None)).await?, call.optional::<UserName>("from")?);
        let mut users =
            users.iter().filter(|user| from.as_ref().is_none_or(|from| user.name >= *from));
        let row = |User { name: user, role, changed, .. }: &User| Row {
            name: name(&user.to_string()),
            link: link_of(user),
            may: rights(*role),
            changed: moment(*changed),
        };
        access.users = Some(users.by_ref().take(PAGE).map(row).collect());
        access.next = users.next().map(|user| link("access", &[("from", &user.name.to_string())]));
    }
    reply::page(Section::Access, "Access", &access)
}

/// The access keys of a user, with their buttons.
pub async fn keys_of(call: &Call, user: &UserName) -> Result<Markup> {
    let action = |id: &str| link("key", &[("user", &user.to_string()), ("id", id)]);
    let keys = Box::pin(call.client().access_keys().list(Some(user))).await?;
    let row = |key: AccessKeyInfo| {
        let (made, action) = (moment(key.created), action(key.id.as_str()));
        (key, made, action)
    };
    Ok(Markup::of(&Keys { create: action(""), keys: keys.into_iter().map(row).collect() }))
}

/// Makes an access key.
pub async fn new_key(call: &Call, user: &UserName) -> Result<(AccessKeyId, SecretKey)> {
    let seams = &call.gateway.seams;
    let (id, secret) = (AccessKeyId::generate(seams.bytes()), SecretKey::generate(seams.bytes()));
    Box::pin(call.client().access_keys().create(user, &id, &secret, None)).await?;
    Ok((id, secret))
}

/// Makes, turns off, turns on or deletes an access key.
pub async fn change_key(call: &Call) -> Outcome {
    let (user, keys) = (call.parsed::<UserName>("user")?, call.client().access_keys());
    match call.text("do") {
        "create" => {
            let (id, secret) = new_key(call, &user).await?;
            let url = call.s3_url().unwrap_or_else(|| "https://ADDRESS-OF-S3".to_owned());
            let (user, region) = (name(&user.to_string()), &call.gateway.config.s3.region);
            let key = NewKey { user, id: id.as_str(), secret: secret.reveal(), url: &url, region };
            return reply::page(Section::Access, "New access key", &key);
        }
        turn @ ("on" | "off") => keys.update(&call.parsed("id")?, Some(turn == "on"), None).await?,
        "delete" => keys.delete(&call.parsed("id")?).await?,
        _ => return Err(Failure::invalid("the form names no change")),
    }
    reply::see(&if user == call.user.name { "access".to_owned() } else { link_of(&user) })
}
