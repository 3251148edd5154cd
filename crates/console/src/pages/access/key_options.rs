//! The expiry and the policy of an access key, and the options of a new one.

use super::{create_key, new_key_id, show_new_key};
use crate::{
    failure::{AtField, ConsoleError, Result},
    links::link,
    markup::{Markup, name},
    navigation::Section,
    reply::{self, HandlerResult},
    request::UserRequest,
    view::ToMarkup,
};
use askama::Template;
use client::{AccessKeyId, ErrorKind, SecretKey, UserName};
use operate::tasks::{
    Task,
    keys::{CreateKey, ListKeys, checked_policy},
};

const DAY_SECONDS: u64 = 24 * 3600;
const MAX_DAYS: u64 = 36_500;

#[derive(Template)]
#[template(path = "access/new_key.html")]
struct NewKeyPage {
    user: Markup,
    action: String,
    new_id: AccessKeyId,
}

#[derive(Template)]
#[template(path = "access/key_options.html")]
struct KeyOptionsPage {
    facts: Markup,
    action: String,
    policy: String,
}

/// Renders the forms of a key, or without an ID the form for a new one.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let owner = request.required::<UserName>("user")?;
    let action = link("key", &[("user", &owner.to_string()), ("id", request.text("id"))]);
    let Some(id) = request.optional::<AccessKeyId>("id")? else {
        let page =
            NewKeyPage { user: name(&owner.to_string()), action, new_id: new_key_id(request) };
        return reply::page(Section::Access, "New access key", &page);
    };
    let task = ListKeys { user: Some(owner.clone()) };
    let keys = Box::pin(task.run(&request.task_context())).await?.keys;
    let Some(key) = keys.into_iter().find(|key| key.access_key == id) else {
        let text = format!("user {owner} has no access key {id}");
        return Err(ConsoleError::new(ErrorKind::NotFound, &text));
    };
    let page = KeyOptionsPage {
        facts: key.facts().markup(),
        action,
        policy: key.policy.unwrap_or_default(),
    };
    reply::page(Section::Access, "Access key", &page)
}

/// Creates a key with the options in the form, and shows its secret.
pub(super) async fn create(request: &UserRequest, user: UserName) -> HandlerResult {
    let task = CreateKey {
        user: Some(user),
        expires: expiry(request)?,
        policy: policy(request)?,
        admin: request.text("admin") == "on",
        ..CreateKey::default()
    };
    let key = match (request.optional("access_key")?, request.optional::<SecretKey>("secret_key")?)
    {
        (None, None) => create_key(request, task).await?,
        (Some(id), Some(secret)) => {
            let secret_key = Some(secret.reveal().to_owned());
            request.run(CreateKey { access_key: Some(id), secret_key, ..task }).await?
        }
        _ => {
            let text = "to import a key, enter both its ID and its secret key";
            return Err(ConsoleError::invalid(text).at("secret_key"));
        }
    };
    show_new_key(request, &key, None)
}

/// The end of a key in seconds since 1970; `None` if the field is empty.
pub(super) fn expiry(request: &UserRequest) -> Result<Option<u64>> {
    let Some(text) = request.query.non_empty("days") else { return Ok(None) };
    let Ok(days @ 1..=MAX_DAYS) = text.trim().parse::<u64>() else {
        let text = format!("enter 1 to {MAX_DAYS} days, or nothing for a key that never expires");
        return Err(ConsoleError::invalid(text).at("days"));
    };
    Ok(Some(request.gateway.env.now_seconds() + days * DAY_SECONDS))
}

/// The policy of a key; `None` if the field is empty.
pub(super) fn policy(request: &UserRequest) -> Result<Option<String>> {
    let text = request.text("policy").trim().replace("\r\n", "\n");
    if text.is_empty() {
        return Ok(None);
    }
    checked_policy(&text).map(Some).at("policy")
}
