//! Users.

use super::missing;
use crate::v1;
use model::{Error, Role, Suspension, User};

/// Decodes a role; `None` if it is unspecified.
pub fn role_from(role: v1::Role) -> Option<Role> {
    Some(match role {
        v1::Role::Unspecified => return None,
        v1::Role::Operator => Role::Operator,
        v1::Role::Reseller => Role::Reseller,
        v1::Role::Admin => Role::Admin,
        v1::Role::Writer => Role::Writer,
        v1::Role::Reader => Role::Reader,
        v1::Role::Member => Role::Member,
        v1::Role::Service => Role::Service,
        v1::Role::Viewer => Role::Viewer,
    })
}

/// Encodes a role.
pub fn role_to(role: Option<Role>) -> v1::Role {
    match role {
        None => v1::Role::Unspecified,
        Some(Role::Operator) => v1::Role::Operator,
        Some(Role::Reseller) => v1::Role::Reseller,
        Some(Role::Admin) => v1::Role::Admin,
        Some(Role::Writer) => v1::Role::Writer,
        Some(Role::Reader) => v1::Role::Reader,
        Some(Role::Member) => v1::Role::Member,
        Some(Role::Service) => v1::Role::Service,
        Some(Role::Viewer) => v1::Role::Viewer,
    }
}

/// A role of a later release counts as unspecified.
pub(super) fn optional_role_from(number: i32) -> Result<Option<Role>, Error> {
    Ok(role_from(v1::Role::try_from(number).unwrap_or_default()))
}

pub(super) fn optional_role_to(role: Option<Role>) -> i32 {
    role_to(role).into()
}

fn required_role_from(number: i32) -> Result<Role, Error> {
    optional_role_from(number)?.ok_or_else(|| missing("role"))
}

fn required_role_to(role: Role) -> i32 {
    optional_role_to(Some(role))
}

/// Decodes a suspension. One of a later release counts as the user's.
pub(super) fn suspension_from(number: i32) -> Option<Suspension> {
    match v1::Suspension::try_from(number) {
        Ok(v1::Suspension::Unspecified) => None,
        Ok(v1::Suspension::Account) => Some(Suspension::Account),
        Ok(v1::Suspension::User) | Err(_) => Some(Suspension::User),
    }
}

#[allow(clippy::unnecessary_wraps, reason = "`convert!` takes a fallible decoder")]
fn checked_suspension_from(number: i32) -> Result<Option<Suspension>, Error> {
    Ok(suspension_from(number))
}

pub(super) fn suspension_to(suspension: Option<Suspension>) -> i32 {
    i32::from(match suspension {
        None => v1::Suspension::Unspecified,
        Some(Suspension::Account) => v1::Suspension::Account,
        Some(_) => v1::Suspension::User,
    })
}

convert!(User <=> v1::User {
    role: (required_role_from, required_role_to),
    suspension: (checked_suspension_from, suspension_to),
    name, revision, created, changed,
});

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_round_trip() {
        for role in Role::ALL {
            let user = User {
                name: "acme:é".parse().unwrap(),
                role,
                revision: 1,
                created: 2,
                changed: 3,
                suspension: Some(Suspension::User),
            };
            assert_eq!(User::try_from(v1::User::from(user.clone())).unwrap(), user);
        }
        assert!(User::try_from(v1::User { name: "u".into(), ..Default::default() }).is_err());
        assert_eq!(role_from(role_to(None)), None);
    }
}
