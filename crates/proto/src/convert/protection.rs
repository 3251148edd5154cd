//! Owners, ACLs and data keys of objects, and the requests (`Cause`) behind changes.

use super::{missing, unknown};
use crate::v1::{self, grant};
use model::{
    Cause, Encryption, Error, Grant, Grantee, KeyHolder, Permission, Protection, Sealed, Via,
};

/// In the order of their numbers in messages, from 1.
const PERMISSIONS: [Permission; 5] = [
    Permission::Read,
    Permission::Write,
    Permission::ReadAcp,
    Permission::WriteAcp,
    Permission::FullControl,
];

/// In the order of their numbers in messages, from 0.
const VIAS: [Via; 4] = [Via::Request, Via::Form, Via::Copy, Via::Lifecycle];

/// Decodes and validates an owner, ACL and encryption. An absent message sets none of them.
pub fn protection_from(message: Option<v1::Protection>) -> Result<Protection, Error> {
    let v1::Protection { owner, grants, encryption } = message.unwrap_or_default();
    let grants =
        grants.map(|v1::Grants { list }| list.into_iter().map(TryInto::try_into).collect());
    let protection = Protection {
        owner: owner.map(|owner| owner.parse()).transpose()?,
        grants: grants.transpose()?,
        encryption: encryption.map(Into::into),
    };
    protection.check()?;
    Ok(protection)
}

/// Encodes an owner, ACL and encryption; `None` if none is set.
pub fn protection_to(protection: Protection) -> Option<v1::Protection> {
    (!protection.is_empty()).then(|| v1::Protection {
        owner: protection.owner.map(|owner| owner.to_string()),
        grants: protection.grants.map(Into::into),
        encryption: protection.encryption.map(Into::into),
    })
}

/// Decodes and validates an ACL.
pub fn grants_from(grants: Option<v1::Grants>) -> Result<Option<Vec<Grant>>, Error> {
    Ok(protection_from(Some(v1::Protection { grants, owner: None, encryption: None }))?.grants)
}

impl From<Vec<Grant>> for v1::Grants {
    fn from(grants: Vec<Grant>) -> Self {
        Self { list: grants.into_iter().map(Into::into).collect() }
    }
}

impl TryFrom<v1::Grant> for Grant {
    type Error = Error;
    fn try_from(m: v1::Grant) -> Result<Self, Error> {
        let v1::Grant { permission, grantee } = m;
        let grantee = match grantee.ok_or_else(|| missing("grantee"))? {
            grant::Grantee::Account(name) => Grantee::Account(name.parse()?),
            grant::Grantee::Group(1) => Grantee::AllUsers,
            grant::Grantee::Group(2) => Grantee::AuthenticatedUsers,
            grant::Grantee::Group(3) => Grantee::LogDelivery,
            grant::Grantee::Group(other) => return Err(unknown("group", other)),
        };
        let known = permission.checked_sub(1).and_then(|at| PERMISSIONS.get(at as usize));
        Ok(Self { grantee, permission: *known.ok_or_else(|| unknown("permission", permission))? })
    }
}

impl From<Grant> for v1::Grant {
    fn from(g: Grant) -> Self {
        let grantee = match g.grantee {
            Grantee::Account(name) => grant::Grantee::Account(name.to_string()),
            Grantee::AllUsers => grant::Grantee::Group(1),
            Grantee::AuthenticatedUsers => grant::Grantee::Group(2),
            Grantee::LogDelivery => grant::Grantee::Group(3),
        };
        Self { grantee: Some(grantee), permission: g.permission as u32 + 1 }
    }
}

impl From<v1::Encryption> for Encryption {
    fn from(m: v1::Encryption) -> Self {
        let v1::Encryption { by_customer, sealed_key } = m;
        let by = if by_customer { KeyHolder::Customer } else { KeyHolder::Cluster };
        Self { by, key: Sealed(sealed_key) }
    }
}

impl From<Encryption> for v1::Encryption {
    fn from(e: Encryption) -> Self {
        Self { by_customer: e.by == KeyHolder::Customer, sealed_key: e.key.0 }
    }
}

impl TryFrom<v1::Cause> for Cause {
    type Error = Error;
    fn try_from(m: v1::Cause) -> Result<Self, Error> {
        let v1::Cause { user, address, via } = m;
        let address = address.map(|address| address.parse()).transpose();
        Ok(Self {
            user: user.map(|user| user.parse()).transpose()?,
            address: address.map_err(|_| {
                Error::invalid("the client address in the request is not an IP address")
            })?,
            via: *VIAS.get(via as usize).ok_or_else(|| unknown("request kind", via))?,
        })
    }
}

impl From<Cause> for v1::Cause {
    fn from(c: Cause) -> Self {
        Self {
            user: c.user.map(|user| user.to_string()),
            address: c.address.map(|address| address.to_string()),
            via: c.via as u32,
        }
    }
}
