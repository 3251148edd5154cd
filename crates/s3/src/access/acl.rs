//! ACLs in headers and in XML.

use crate::{
    Code, Error, Result,
    xml::{XmlElement, XmlWriter, malformed},
};
use http::HeaderMap;
use model::{AccountName, Grant, Grantee, MAX_GRANTS, Permission};

/// The canned ACL header.
const CANNED_ACL_HEADER: &str = "x-amz-acl";

/// Each permission with its name and its header.
const PERMISSIONS: [(Permission, &str, &str); 5] = [
    (Permission::Read, "READ", "x-amz-grant-read"),
    (Permission::Write, "WRITE", "x-amz-grant-write"),
    (Permission::ReadAcp, "READ_ACP", "x-amz-grant-read-acp"),
    (Permission::WriteAcp, "WRITE_ACP", "x-amz-grant-write-acp"),
    (Permission::FullControl, "FULL_CONTROL", "x-amz-grant-full-control"),
];

const GROUPS: [(Grantee, &str); 3] = [
    (Grantee::AllUsers, "http://acs.amazonaws.com/groups/global/AllUsers"),
    (Grantee::AuthenticatedUsers, "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"),
    (Grantee::LogDelivery, "http://acs.amazonaws.com/groups/s3/LogDelivery"),
];

fn full_control(account: &AccountName) -> Grant {
    Grant { grantee: Grantee::Account(account.clone()), permission: Permission::FullControl }
}

/// The stored form of an ACL: `None` if it only gives the owner full control.
pub fn to_stored_form(grants: Vec<Grant>, owner: &AccountName) -> Option<Vec<Grant>> {
    (grants != [full_control(owner)]).then_some(grants)
}

/// Whether an ACL grants something to AllUsers or AuthenticatedUsers.
pub fn is_public(grants: &[Grant]) -> bool {
    grants.iter().any(is_public_grant)
}

fn is_public_grant(grant: &Grant) -> bool {
    matches!(grant.grantee, Grantee::AllUsers | Grantee::AuthenticatedUsers)
}

/// An ACL without its public grants; `None` if it has no others.
pub fn without_public(mut grants: Vec<Grant>) -> Option<Vec<Grant>> {
    grants.retain(|grant| !is_public_grant(grant));
    (!grants.is_empty()).then_some(grants)
}

/// Whether an ACL has a grantee other than `accounts`.
pub fn grants_others(grants: &[Grant], accounts: &[&AccountName]) -> bool {
    !grants.iter().all(
        |grant| matches!(&grant.grantee, Grantee::Account(account) if accounts.contains(&account)),
    )
}

/// Whether the headers give the bucket's account full control, and nothing to others.
pub fn grants_only_bucket_owner(headers: &HeaderMap, bucket_owner: &AccountName) -> bool {
    match headers.get(CANNED_ACL_HEADER) {
        Some(name) => name == "bucket-owner-full-control",
        None => header_grants(headers).is_ok_and(|grants| grants == [full_control(bucket_owner)]),
    }
}

/// The ACL that the headers set, if any, for a resource of `owner` in a bucket of the account `bucket_owner`.
pub fn from_headers(
    headers: &HeaderMap,
    owner: &AccountName,
    bucket_owner: &AccountName,
) -> Result<Option<Vec<Grant>>> {
    let grants = header_grants(headers)?;
    match (single_header(headers, CANNED_ACL_HEADER)?, grants.is_empty()) {
        (None, true) => Ok(None),
        (None, false) => check_grant_count(grants).map(Some),
        (Some(name), true) => canned_grants(name, owner, bucket_owner).map(Some),
        (Some(_), false) => {
            Err(Code::InvalidRequest.because("Send either x-amz-acl or x-amz-grant-*, not both."))
        }
    }
}

/// Reads a header, and rejects a repeated one: policy conditions see only the first value.
fn single_header<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>> {
    let mut values = headers.get_all(name).iter().map(|value| str::from_utf8(value.as_bytes()));
    match (values.next().transpose(), values.next()) {
        (Ok(text), None) => Ok(text.filter(|text| !text.is_empty())),
        _ => Err(Code::InvalidArgument.because(format!("Send {name} once, in UTF-8."))),
    }
}

fn canned_grants(
    name: &str,
    owner: &AccountName,
    bucket_owner: &AccountName,
) -> Result<Vec<Grant>> {
    use Permission::*;
    let (grantee, permissions): (_, &[_]) = match name {
        "private" => (Grantee::AllUsers, &[]),
        "public-read" => (Grantee::AllUsers, &[Read]),
        "public-read-write" => (Grantee::AllUsers, &[Read, Write]),
        "authenticated-read" => (Grantee::AuthenticatedUsers, &[Read]),
        "bucket-owner-read" => (Grantee::Account(bucket_owner.clone()), &[Read]),
        "bucket-owner-full-control" => (Grantee::Account(bucket_owner.clone()), &[FullControl]),
        "log-delivery-write" => (Grantee::LogDelivery, &[Write, ReadAcp]),
        "aws-exec-read" => return Err(Error::not_implemented("the canned ACL aws-exec-read")),
        _ => {
            let message = format!("{name:?} is not a canned ACL, such as private or public-read.");
            return Err(Code::InvalidArgument
                .because(message)
                .detail("ArgumentName", CANNED_ACL_HEADER));
        }
    };
    let mut grants = vec![full_control(owner)];
    if grantee != grants[0].grantee {
        grants.extend(
            permissions.iter().map(|&permission| Grant { grantee: grantee.clone(), permission }),
        );
    }
    Ok(grants)
}

/// The grants in headers like `x-amz-grant-read: id="a", uri="…"`.
fn header_grants(headers: &HeaderMap) -> Result<Vec<Grant>> {
    let mut grants = Vec::new();
    for (permission, _, header) in PERMISSIONS {
        for item in single_header(headers, header)?.into_iter().flat_map(|text| text.split(',')) {
            let (kind, name) = item.split_once('=').unwrap_or(("", item));
            let grantee = grantee(kind.trim(), name.trim().trim_matches('"'))?;
            grants.push(Grant { grantee, permission });
        }
    }
    Ok(grants)
}

fn grantee(kind: &str, name: &str) -> Result<Grantee> {
    let parsed = match kind.to_ascii_lowercase().as_str() {
        "id" => name.parse().ok().map(Grantee::Account),
        "uri" => GROUPS.into_iter().find(|(_, uri)| *uri == name).map(|(group, _)| group),
        "emailaddress" => {
            let message = "Accounts have no e-mail addresses. Use the account's name as the id.";
            return Err(Code::UnresolvableGrantByEmailAddress.because(message));
        }
        _ => None,
    };
    let message = || format!("\"{name:.100}\" is neither an account's id nor a group's uri.");
    parsed.ok_or_else(|| Code::InvalidArgument.because(message()))
}

fn check_grant_count(grants: Vec<Grant>) -> Result<Vec<Grant>> {
    if grants.len() > MAX_GRANTS {
        let message = format!("An ACL can have at most {MAX_GRANTS} grants.");
        return Err(Code::MalformedACLError.because(message));
    }
    Ok(grants)
}

/// Parses the ACL in a request body, for a bucket or object of `owner`.
pub fn from_xml(body: &[u8], owner: &AccountName) -> Result<Vec<Grant>> {
    XmlElement::parse(body).and_then(|root| read_acl(&root, owner)).map_err(|error| {
        match error.code {
            Code::MalformedXML => Error { code: Code::MalformedACLError, ..error },
            _ => error,
        }
    })
}

fn read_acl(root: &XmlElement, owner: &AccountName) -> Result<Vec<Grant>> {
    root.named("AccessControlPolicy")?.only(&["Owner", "AccessControlList"])?;
    let id = root.child("Owner")?.map(|owner| owner.text_of("ID")).transpose()?.flatten();
    if id.is_some_and(|id| !["", owner.as_str()].contains(&id.trim())) {
        return Err(Code::AccessDenied.because("An ACL cannot change the owner."));
    }
    let list = root.required("AccessControlList")?.only(&["Grant"])?;
    check_grant_count(list.children.iter().map(read_grant).collect::<Result<_>>()?)
}

fn read_grant(grant: &XmlElement) -> Result<Grant> {
    let name = grant.only(&["Grantee", "Permission"])?.required_text("Permission")?.trim();
    let known = PERMISSIONS.iter().find(|entry| entry.1 == name);
    let permission =
        known.ok_or_else(|| malformed(format!("\"{name:.40}\" is not a permission")))?.0;
    let names = grant.required("Grantee")?.children.iter();
    let mut names =
        names.filter(|child| child.name != "DisplayName" && !child.text.trim().is_empty());
    match (names.next(), names.next()) {
        (Some(account), None) => Ok(Grant {
            grantee: grantee(&account.name, account.only(&[])?.text.trim())?,
            permission,
        }),
        _ => Err(malformed("a <Grantee> must have either an <ID> or a <URI>")),
    }
}

/// A stored ACL as XML. Groups come first, as in Ceph RGW.
pub fn to_xml(grants: Option<&[Grant]>, owner: &AccountName) -> String {
    let mut grants = grants.map_or_else(|| vec![full_control(owner)], <[_]>::to_vec);
    grants.sort_by_key(|grant| matches!(grant.grantee, Grantee::Account(_)));
    let mut xml = XmlWriter::new("AccessControlPolicy");
    xml.account("Owner", owner).element("AccessControlList", |xml| {
        for grant in &grants {
            xml.element("Grant", |xml| write_grant(xml, grant));
        }
    });
    xml.finish()
}

fn write_grant(xml: &mut XmlWriter, grant: &Grant) {
    match &grant.grantee {
        Grantee::Account(account) => xml.typed("Grantee", "CanonicalUser", |xml| {
            xml.text("ID", account).text("DisplayName", account);
        }),
        group => xml.typed("Grantee", "Group", |xml| {
            xml.optional("URI", GROUPS.iter().find(|entry| entry.0 == *group).map(|entry| entry.1));
        }),
    };
    let name = PERMISSIONS.iter().find(|entry| entry.0 == grant.permission).map(|entry| entry.1);
    xml.optional("Permission", name);
}
