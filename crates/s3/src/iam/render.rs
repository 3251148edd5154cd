//! Identities in the XML of IAM's responses. Policy documents are URL-encoded there.

use super::{
    edit::{no_such, no_such_version},
    request::View,
};
use crate::{
    Result,
    access::arn,
    query::escape,
    time,
    xml::{XmlWriter, lossy},
};
use model::{AccessKey, Identity, IdentityKind, Role, iam::built_in_policy};

/// The longest session of a role that sets none.
const DEFAULT_SESSION_SECONDS: u32 = 3600;

/// The word for a kind in the names of actions, parameters and elements.
pub fn noun(kind: IdentityKind) -> &'static str {
    match kind {
        IdentityKind::User => "User",
        IdentityKind::Group => "Group",
        IdentityKind::Role => "Role",
        IdentityKind::Policy => "Policy",
        _ => "OpenIDConnectProvider",
    }
}

/// Whether an identity stands for a built-in policy.
pub fn is_built_in(identity: &Identity) -> bool {
    identity.name.kind == IdentityKind::Policy && built_in_policy(&identity.name.name).is_some()
}

/// The ARN of an identity or a built-in policy.
pub fn arn_of(identity: &Identity) -> String {
    if is_built_in(identity) {
        arn::of_built_in_policy(&identity.name.name)
    } else {
        arn::of(identity)
    }
}

fn date(micros: u64) -> String {
    time::iso(time::seconds(micros))
}

/// Writes a list, with `fill` for each member.
pub fn members<T>(xml: &mut XmlWriter, list: &str, items: &[T], fill: &dyn Fn(&mut XmlWriter, &T)) {
    xml.element(list, |xml| {
        for item in items {
            xml.element("member", |xml| fill(xml, item));
        }
    });
}

/// Writes a list of texts.
pub fn texts(xml: &mut XmlWriter, list: &str, items: &[String]) {
    members(xml, list, items, &|xml, text| xml.content(lossy(text)));
}

/// Writes the tags with these keys.
pub fn tags(xml: &mut XmlWriter, identity: &Identity, keys: &[String]) {
    members(xml, "Tags", keys, &|xml, key| {
        xml.text("Key", lossy(key))
            .optional("Value", identity.tags.get(key).map(|text| lossy(text)));
    });
}

/// Writes the fields of an access key.
pub fn access_key(xml: &mut XmlWriter, key: &AccessKey) {
    xml.text("UserName", lossy(key.user.user())).text("AccessKeyId", &key.id);
    xml.text("Status", if key.enabled { "Active" } else { "Inactive" })
        .text("CreateDate", date(key.created));
}

/// Writes the user and the last use of an access key. Cairn records no service or region.
pub fn key_last_used(xml: &mut XmlWriter, details: &AccessKey) {
    let last_used = details.last_used.map(|seconds| date(seconds.saturating_mul(1_000_000)));
    xml.text("UserName", lossy(details.user.user()));
    xml.element("AccessKeyLastUsed", |xml| {
        xml.optional("LastUsedDate", last_used);
        xml.text("ServiceName", "N/A").text("Region", "N/A");
    });
}

/// Writes the fields of a policy's version, without its document.
pub fn version(xml: &mut XmlWriter, policy: &Identity, number: u32) {
    xml.text("VersionId", format!("v{number}"))
        .text("IsDefaultVersion", number == policy.default_version);
    xml.optional("CreateDate", policy.versions.get(&number).map(|version| date(version.created)));
}

/// Writes the name and the unique ID of an identity.
pub fn name_and_id(xml: &mut XmlWriter, identity: &Identity) {
    let noun = noun(identity.name.kind);
    xml.text(&format!("{noun}Name"), lossy(&identity.name.name));
    xml.text(&format!("{noun}Id"), unique_id(identity.name.kind, identity.id));
}

/// The unique ID of an identity, in AWS's form.
pub fn unique_id(kind: IdentityKind, id: u64) -> String {
    let prefix = match kind {
        IdentityKind::User => "AIDA",
        IdentityKind::Group => "AGPA",
        IdentityKind::Role => "AROA",
        _ => "ANPA",
    };
    format!("{prefix}{id:017X}")
}

/// An identity, with what responses show of other records.
pub struct Entity {
    pub identity: Identity,
    /// A user's base role, if the ARN depends on it.
    pub base_role: Option<Role>,
    /// The number of a policy's holders.
    pub attachments: usize,
}

impl Entity {
    /// Writes the fields that listings show.
    pub fn write_fields(&self, xml: &mut XmlWriter) {
        let identity = &self.identity;
        let arn =
            self.base_role.map_or_else(|| arn_of(identity), |role| arn::of_user(identity, role));
        name_and_id(xml, identity);
        xml.text("Path", &identity.path)
            .text("Arn", lossy(&arn))
            .text("CreateDate", date(identity.created));
        if !identity.description.is_empty() {
            xml.text("Description", lossy(&identity.description));
        }
        if identity.name.kind == IdentityKind::Role {
            xml.optional("AssumeRolePolicyDocument", identity.trust_policy.as_deref().map(escape));
            xml.text(
                "MaxSessionDuration",
                identity.max_session_seconds.unwrap_or(DEFAULT_SESSION_SECONDS),
            );
        } else if let Some((_, newest)) = identity.versions.last_key_value() {
            xml.text("DefaultVersionId", format!("v{}", identity.default_version));
            xml.text("AttachmentCount", self.attachments).text("IsAttachable", true);
            xml.text("UpdateDate", date(newest.created.max(identity.created)));
        }
    }

    /// Writes a response.
    ///
    /// # Errors
    /// `NoSuchEntity` if the identity lacks the part.
    pub fn write(&self, view: &View, xml: &mut XmlWriter) -> Result<()> {
        let (identity, name) = (&self.identity, lossy(&self.identity.name.name));
        let noun = noun(identity.name.kind);
        let all_tags = |xml: &mut XmlWriter| {
            if !identity.tags.is_empty() {
                tags(xml, identity, &Vec::from_iter(identity.tags.keys().cloned()));
            }
        };
        match view {
            View::Nothing => {}
            View::Whole if identity.name.kind == IdentityKind::Provider => {
                let url = Some(&identity.description).filter(|url| url.contains(&name));
                xml.text("Url", url.unwrap_or(&name)).text("CreateDate", date(identity.created));
                texts(xml, "ClientIDList", &identity.audiences);
                texts(xml, "ThumbprintList", &identity.thumbprints);
                all_tags(xml);
            }
            View::Whole => {
                xml.element(noun, |xml| {
                    self.write_fields(xml);
                    all_tags(xml);
                });
            }
            View::ProviderArn => all_tags(xml.text("OpenIDConnectProviderArn", arn_of(identity))),
            View::InlinePolicy(policy) => {
                let text = identity
                    .inline_policies
                    .get(policy)
                    .ok_or_else(|| no_such("inline policy", policy))?;
                xml.text(&format!("{noun}Name"), name)
                    .text("PolicyName", policy)
                    .text("PolicyDocument", escape(text));
            }
            View::Version(number) => {
                let number = number.unwrap_or(identity.last_version);
                let stored =
                    identity.versions.get(&number).ok_or_else(|| no_such_version(number))?;
                xml.element("PolicyVersion", |xml| {
                    version(xml.text("Document", escape(&stored.document)), identity, number)
                });
            }
            View::LoginProfile => {
                let created =
                    identity.login_profile.ok_or_else(|| no_such("login profile of", &name))?;
                xml.element("LoginProfile", |xml| {
                    xml.text("UserName", name)
                        .text("CreateDate", date(created))
                        .text("PasswordResetRequired", false);
                });
            }
        }
        Ok(())
    }
}
