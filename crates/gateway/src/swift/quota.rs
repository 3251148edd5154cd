//! The quota headers of accounts and containers.

use crate::{
    http::headers,
    swift::{call::SwiftCall, error::SwiftError, metadata::SwiftMetadataChanges},
};
use client::{Container, Properties, admin::Role};
use http::{HeaderMap, HeaderName, StatusCode};
use model::Quota;

/// The property with the byte limit of a container or an account.
pub const BYTE_LIMIT_PROPERTY: &str = Quota::CONTAINER_PROPERTIES[0];
/// The property with the object limit of a container.
pub const CONTAINER_OBJECT_LIMIT_PROPERTY: &str = Quota::CONTAINER_PROPERTIES[1];
/// The property with the object limit of an account.
const ACCOUNT_OBJECT_LIMIT_PROPERTY: &str = Quota::ACCOUNT_PROPERTIES[1];

/// Each account quota's header and property. The older `X-Account-Meta-Quota-Bytes` uses the same property as the byte
/// quota.
const ACCOUNT_QUOTAS: [(&str, &str); 2] = [
    ("x-account-quota-bytes", BYTE_LIMIT_PROPERTY),
    ("x-account-quota-count", ACCOUNT_OBJECT_LIMIT_PROPERTY),
];

/// Rejects container quotas that are not numbers.
pub(crate) fn check_container_change(changes: &SwiftMetadataChanges) -> Result<(), SwiftError> {
    for (name, message) in [
        (BYTE_LIMIT_PROPERTY, "Invalid bytes quota."),
        (CONTAINER_OBJECT_LIMIT_PROPERTY, "Invalid count quota."),
    ] {
        let value = changes.get(name).and_then(Option::as_deref);
        if value.is_some_and(|value| value.parse::<u64>().is_err()) {
            return Err(SwiftError::bad_request(message));
        }
    }
    Ok(())
}

/// A container's properties as Swift shows them: with its byte quota, however that was set.
pub(crate) fn shown_properties(container: &Container) -> Properties {
    let mut properties = container.properties.clone();
    if let Some(bytes) = container.byte_limit() {
        properties.insert(BYTE_LIMIT_PROPERTY.to_owned(), bytes.to_string());
    }
    properties
}

/// The new quota for a container's record, if it has one there and the changes name the byte quota.
///
/// # Errors
/// 403 if an owner by the account's ACL would raise or remove that quota, which takes the role of an admin.
pub(crate) fn change_record(
    call: &SwiftCall,
    container: &Container,
    changes: &SwiftMetadataChanges,
) -> Result<Option<Option<u64>>, SwiftError> {
    let Some((limit, value)) = container.quota.zip(changes.get(BYTE_LIMIT_PROPERTY)) else {
        return Ok(None);
    };
    let bytes: Option<u64> = value.as_ref().and_then(|text| text.parse().ok());
    let is_admin = call.caller.user().is_some_and(|user| user.role == Role::Admin)
        && call.caller.is_of(&container.account);
    if is_admin || call.caller.is_reseller() {
        // The record cannot hold a quota of zero.
        return Ok((bytes != Some(0)).then_some(bytes));
    }
    if bytes.is_some_and(|bytes| bytes <= limit) {
        return Ok(None);
    }
    let text = format!("Only the admins of the account can lift this quota above {limit} bytes.");
    Err(SwiftError::with_message(StatusCode::FORBIDDEN, text))
}

/// Removes the quotas from a non-owner's changes. Unchanged values are accepted, so that a client can repeat
/// the PUT that created the container.
///
/// # Errors
/// 403 if a quota would change.
pub(crate) fn keep_container_quotas(
    stored: &Properties,
    changes: &mut SwiftMetadataChanges,
) -> Result<(), SwiftError> {
    for key in [BYTE_LIMIT_PROPERTY, CONTAINER_OBJECT_LIMIT_PROPERTY] {
        if changes.remove(key).is_some_and(|value| value.as_ref() != stored.get(key)) {
            let text = "Only the admins of the account can change a container's quotas.";
            return Err(SwiftError::with_message(StatusCode::FORBIDDEN, text));
        }
    }
    Ok(())
}

/// Adds a request's quota headers to the changes of an account.
///
/// # Errors
/// 403 unless the caller is a reseller; 400 for a value that is not a number, and for per-policy quotas.
pub(crate) fn change_account(
    call: &SwiftCall,
    changes: &mut SwiftMetadataChanges,
) -> Result<(), SwiftError> {
    let removal = |name: &str| name.replacen("x-", "x-remove-", 1);
    let has_policy_quota = ACCOUNT_QUOTAS.iter().any(|(name, _)| {
        let [set, removed] =
            [name.to_string(), removal(name)].map(|name| format!("{name}-policy-"));
        let mut names = call.headers.keys().map(HeaderName::as_str);
        names.any(|name| name.starts_with(&set) || name.starts_with(&removed))
    });
    for (name, key) in ACCOUNT_QUOTAS {
        let value = match call.header(&removal(name)) {
            Some(_) => Some(""),
            None => headers::text(&call.headers, name)?.map(str::trim),
        };
        if let Some(value) = value {
            changes.insert(key.to_owned(), Some(value.to_owned()).filter(|text| !text.is_empty()));
        }
    }
    let values: Vec<_> = ACCOUNT_QUOTAS.iter().filter_map(|(_, key)| changes.get(*key)).collect();
    if values.is_empty() && !has_policy_quota {
        return Ok(());
    }
    if !call.caller.is_reseller() {
        let text = "Only resellers can set an account's quotas.";
        return Err(SwiftError::with_message(StatusCode::FORBIDDEN, text));
    }
    if has_policy_quota {
        let text = "Account quotas per storage policy are not supported. Set X-Account-Quota-Bytes or \
         X-Account-Quota-Count.";
        return Err(SwiftError::bad_request(text));
    }
    match values.into_iter().flatten().all(|value| value.parse::<u64>().is_ok()) {
        true => Ok(()),
        false => Err(SwiftError::bad_request("Invalid quota: it must be a whole number.")),
    }
}

/// Sets an account's quota headers.
pub(crate) fn write_account_headers(headers: &mut HeaderMap, properties: &Properties) {
    for (name, key) in ACCOUNT_QUOTAS {
        if let Some(text) = properties.get(key) {
            headers::set(headers, name, text);
        }
    }
}
