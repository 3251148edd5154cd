//! Access lists in headers and in XML.

use crate::{
    Code, Error, Result,
    xml::{Element, Writer, malformed},
};
use http::HeaderMap;
use model::{AccountName, Grant, Grantee, MAX_GRANTS, Permission};

/// The header that names a canned list.
const CANNED: &str = "x-amz-acl";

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

/// A list as it is stored: not at all if it only gives the owner full control.
pub fn stored(grants: Vec<Grant>, owner: &AccountName) -> Option<Vec<Grant>> {
    (grants != [full_control(owner)]).then_some(grants)
}

/// Whether a list grants something to everybody, or to everybody who signs.
pub fn is_public(grants: &[Grant]) -> bool {
    grants.iter().any(|it| matches!(it.grantee, Grantee::AllUsers | Grantee::AuthenticatedUsers))
}

/// Whether a list grants something to others than these accounts.
pub fn reaches_beyond(grants: &[Grant], accounts: &[&AccountName]) -> bool {
    !grants.iter().all(|it| matches!(&it.grantee, Grantee::Account(one) if accounts.contains(&one)))
}

/// Whether the headers give the bucket's account full control, and nothing to others.
pub fn hands_over(headers: &HeaderMap, bucket: &AccountName) -> bool {
    match headers.get(CANNED) {
        Some(name) => name == "bucket-owner-full-control",
        None => granted(headers).is_ok_and(|grants| grants == [full_control(bucket)]),
    }
}

/// The list that headers set, if any, for a thing of `owner` in a bucket of the account `bucket`.
pub fn from_headers(
    headers: &HeaderMap,
    owner: &AccountName,
    bucket: &AccountName,
) -> Result<Option<Vec<Grant>>> {
    let grants = granted(headers)?;
    match (single(headers, CANNED)?, grants.is_empty()) {
        (None, true) => Ok(None),
        (None, false) => bounded(grants).map(Some),
        (Some(name), true) => canned(name, owner, bucket).map(Some),
        (Some(_), false) => {
            Err(Code::InvalidRequest.because("Send either x-amz-acl or x-amz-grant-*, not both."))
        }
    }
}

/// A repeated header is refused: conditions of policies see only the first.
fn single<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>> {
    let mut values = headers.get_all(name).iter().map(|it| str::from_utf8(it.as_bytes()));
    match (values.next().transpose(), values.next()) {
        (Ok(text), None) => Ok(text.filter(|text| !text.is_empty())),
        _ => Err(Code::InvalidArgument.because(format!("Send {name} once, in UTF-8."))),
    }
}

fn canned(name: &str, owner: &AccountName, bucket: &AccountName) -> Result<Vec<Grant>> {
    use Permission::*;
    let (grantee, permissions): (_, &[_]) = match name {
        "private" => (Grantee::AllUsers, &[]),
        "public-read" => (Grantee::AllUsers, &[Read]),
        "public-read-write" => (Grantee::AllUsers, &[Read, Write]),
        "authenticated-read" => (Grantee::AuthenticatedUsers, &[Read]),
        "bucket-owner-read" => (Grantee::Account(bucket.clone()), &[Read]),
        "bucket-owner-full-control" => (Grantee::Account(bucket.clone()), &[FullControl]),
        "log-delivery-write" => (Grantee::LogDelivery, &[Write, ReadAcp]),
        "aws-exec-read" => return Err(Error::not_implemented("the access list aws-exec-read")),
        _ => {
            let message =
                format!("{name:?} is no canned access list, like private or public-read.");
            return Err(Code::InvalidArgument.because(message).detail("ArgumentName", CANNED));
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
fn granted(headers: &HeaderMap) -> Result<Vec<Grant>> {
    let mut grants = Vec::new();
    for (permission, _, header) in PERMISSIONS {
        for item in single(headers, header)?.into_iter().flat_map(|text| text.split(',')) {
            let (kind, name) = item.split_once('=').unwrap_or(("", item));
            let grantee = grantee(kind.trim(), name.trim().trim_matches('"'))?;
            grants.push(Grant { grantee, permission });
        }
    }
    Ok(grants)
}

fn grantee(kind: &str, name: &str) -> Result<Grantee> {
    let found = match kind.to_ascii_lowercase().as_str() {
        "id" => name.parse().ok().map(Grantee::Account),
        "uri" => GROUPS.into_iter().find(|(_, uri)| *uri == name).map(|(group, _)| group),
        "emailaddress" => {
            let message = "Accounts have no e-mail addresses. Give the account's name as the id.";
            return Err(Code::UnresolvableGrantByEmailAddress.because(message));
        }
        _ => None,
    };
    let message =
        || format!("\"{name:.100}\" is neither the id of an account nor the uri of a group.");
    found.ok_or_else(|| Code::InvalidArgument.because(message()))
}

fn bounded(grants: Vec<Grant>) -> Result<Vec<Grant>> {
    if grants.len() > MAX_GRANTS {
        let message = format!("An access list has at most {MAX_GRANTS} grants.");
        return Err(Code::MalformedACLError.because(message));
    }
    Ok(grants)
}

/// The list in the body of a request, for a thing of `owner`.
pub fn from_xml(body: &[u8], owner: &AccountName) -> Result<Vec<Grant>> {
    Element::parse(body).and_then(|root| read(&root, owner)).map_err(|error| match error.code {
        Code::MalformedXML => Error { code: Code::MalformedACLError, ..error },
        _ => error,
    })
}

fn read(root: &Element, owner: &AccountName) -> Result<Vec<Grant>> {
    root.named("AccessControlPolicy")?.only(&["Owner", "AccessControlList"])?;
    let named = root.child("Owner")?.map(|it| it.text_of("ID")).transpose()?.flatten();
    if named.is_some_and(|named| !["", owner.as_str()].contains(&named.trim())) {
        return Err(Code::AccessDenied.because("An access list cannot change the owner."));
    }
    let list = root.required("AccessControlList")?.only(&["Grant"])?;
    bounded(list.children.iter().map(read_grant).collect::<Result<_>>()?)
}

fn read_grant(grant: &Element) -> Result<Grant> {
    let name = grant.only(&["Grantee", "Permission"])?.required_text("Permission")?.trim();
    let known = PERMISSIONS.iter().find(|row| row.1 == name);
    let permission = known.ok_or_else(|| malformed(format!("\"{name:.40}\" is no permission")))?.0;
    let names = grant.required("Grantee")?.children.iter();
    let mut names = names.filter(|it| it.name != "DisplayName" && !it.text.trim().is_empty());
    match (names.next(), names.next()) {
        (Some(one), None) => {
            Ok(Grant { grantee: grantee(&one.name, one.only(&[])?.text.trim())?, permission })
        }
        _ => Err(malformed("a <Grantee> has either an <ID> or a <URI>")),
    }
}

/// A stored list as XML. Groups come first, as at Ceph's gateway.
pub fn to_xml(grants: Option<&[Grant]>, owner: &AccountName) -> String {
    let mut grants = grants.map_or_else(|| vec![full_control(owner)], <[_]>::to_vec);
    grants.sort_by_key(|grant| matches!(grant.grantee, Grantee::Account(_)));
    let mut xml = Writer::new("AccessControlPolicy");
    xml.account("Owner", owner).element("AccessControlList", |xml| {
        for grant in &grants {
            xml.element("Grant", |xml| write_grant(xml, grant));
        }
    });
    xml.finish()
}

fn write_grant(xml: &mut Writer, grant: &Grant) {
    match &grant.grantee {
        Grantee::Account(account) => xml.typed("Grantee", "CanonicalUser", |xml| {
            xml.text("ID", account).text("DisplayName", account);
        }),
        group => xml.typed("Grantee", "Group", |xml| {
            xml.optional("URI", GROUPS.iter().find(|row| row.0 == *group).map(|row| row.1));
        }),
    };
    let name = PERMISSIONS.iter().find(|row| row.0 == grant.permission).map(|row| row.1);
    xml.optional("Permission", name);
}
