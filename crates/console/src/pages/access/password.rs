//! A user changes their own password.

use crate::{
    failure::{AtField, ConsoleError, Result},
    markup::prose,
    notice,
    reply::HandlerResult,
    request::UserRequest,
    session,
};
use audit::{Event, Outcome};
use client::{ErrorKind, UserKey, admin::Role};
use gateway::objects::{audit_trail::outcome_of, error::plain_message};
use model::{Action, ErrorCause, IdentityName};
use operate::tasks::{Task, TaskContext, users::UpdateUser};
use s3::access::{ServiceRequest, arn};

/// A Deny of either action forbids the change. The second is that of `cairn user set`.
const ACTIONS: [Action; 2] = [Action::IamChangePassword, Action::IamUpdateLoginProfile];

/// Whether the form is offered. A login with an access key or a single sign-on has no password, and a viewer changes
/// nothing.
pub fn is_offered(request: &UserRequest) -> bool {
    request.user.session.is_none() && request.user.role != Role::Viewer
}

/// Checks the current password, sets the new one, and renews this login. The user's other logins end.
pub async fn change(request: &UserRequest) -> HandlerResult {
    Box::pin(authorize(request)).await?;
    let missing = || ConsoleError::invalid("enter the new password").at("password");
    let password = chosen(request)?.ok_or_else(missing)?;
    Box::pin(check_current(request)).await?;

    // Only an operator's token may change a user.
    let context = TaskContext { client: request.gateway_client(), ..request.task_context() };
    let name = &request.user.name;
    let task = UpdateUser { password: Some(password.clone()), ..UpdateUser::of(name.clone()) };
    let result = Box::pin(task.run(&context)).await.map_err(ConsoleError::from);
    request.gateway.invalidate_identities(name.account());
    let error = result.as_ref().err();
    request.gateway.audit(Event {
        action: Action::IamChangePassword.name(),
        outcome: error.map_or(Outcome::Ok, |error| outcome_of(error.presentation().0)),
        target: Some(&format!("user {name}")),
        reason: error.map(|error| error.text.as_str()),
        ..Event::default()
    });
    result.at("password")?;

    let user = Box::pin(request.gateway.authenticate(name, &password.parse()?)).await?;
    let next = notice::add(request, "access", &prose("Your password was changed."));
    session::begin(request, user, &next).await
}

async fn authorize(request: &UserRequest) -> Result<()> {
    if !is_offered(request) {
        let event = Event { action: Action::IamChangePassword.name(), ..Event::default() };
        return Err(request.deny(event, "this login cannot change a password"));
    }
    let name = IdentityName::of_user(&request.user.name);
    let user = request.gateway.principal(&name).await?;
    let user = user.ok_or_else(|| ConsoleError::new(ErrorKind::Denied, "the user was deleted"))?;
    let resource = arn::resource(&name, &user.identity.path);
    for action in ACTIONS {
        request.gateway.require_not_denied(&ServiceRequest {
            context: request.context(),
            action,
            account: name.account.as_ref(),
            resource: &resource,
            granted: true,
        })?;
    }
    Ok(())
}

/// This is a login, so the metadata nodes limit failed attempts and write them to the audit log.
async fn check_current(request: &UserRequest) -> Result<()> {
    let refusal = |text: &str| ConsoleError::invalid(text).at("current");
    let wrong = || refusal("this is not your current password");
    let current = request.text("current").trim().parse::<UserKey>().map_err(|_| wrong())?;
    let Err(error) = request.gateway.authenticate(&request.user.name, &current).await else {
        return Ok(());
    };
    Err(match error.cause() {
        Some(ErrorCause::WrongPassword) => wrong(),
        Some(ErrorCause::LoginThrottled { .. }) => refusal(&plain_message(&error)),
        _ => error.into(),
    })
}

/// The password in a form's two fields; `None` if they are empty.
pub fn chosen(request: &UserRequest) -> Result<Option<String>> {
    let text = request.text("password");
    if text != request.text("password_again") {
        return Err(ConsoleError::invalid("the two passwords differ").at("password_again"));
    }
    // The login form drops such spaces.
    if text != text.trim() {
        return Err(
            ConsoleError::invalid("a password cannot begin or end with a space").at("password")
        );
    }
    let Some(password) = request.optional::<UserKey>("password")? else { return Ok(None) };
    password.check_new().at("password")?;
    if text.chars().count() < UserKey::MIN_CHARACTERS {
        let why = format!("a password must have at least {} characters", UserKey::MIN_CHARACTERS);
        return Err(ConsoleError::invalid(why).at("password"));
    }
    Ok(Some(password.reveal().to_owned()))
}
