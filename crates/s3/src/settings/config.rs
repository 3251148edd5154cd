//! Documents as clients send them, as the store keeps them, and as clients get them back.
//!
//! The stored form is the byte 1, then the value in JSON; of a policy, its text as a string. It stays
//! readable for ever, so no field is renamed. A field that older gateways must not overlook needs a
//! new first byte.

use super::{Encryption, Ownership, PublicAccess, Settings, tags};
use crate::{
    Code, Result,
    access::{Policy, acl},
    cors, lifecycle, notification,
    operation::Setting,
    website,
    xml::Element,
};
use model::{AccountName, DocumentKind as Kind, Grant, Grantee, MAX_DOCUMENT_BYTES, Tags};
use serde::{Serialize, de::DeserializeOwned};

const FORMAT: u8 = 1;

/// One document.
#[derive(Debug, Clone)]
#[allow(missing_docs, reason = "the names are those of S3's settings")]
pub enum Document {
    Acl(Vec<Grant>),
    Policy(Policy),
    PublicAccess(PublicAccess),
    Ownership(Ownership),
    Cors(cors::Configuration),
    Lifecycle(lifecycle::Configuration),
    Website(website::Configuration),
    Notifications(notification::Configuration),
    Encryption(Encryption),
    Tags(Tags),
}

macro_rules! kinds {
    ($($kind:ident)+) => {
        /// The document that holds a setting, if one does.
        pub fn kind_of(setting: Setting) -> Option<Kind> {
            match setting {
                $(Setting::$kind => Some(Kind::$kind),)+
                _ => None,
            }
        }

        impl Document {
            /// Its kind.
            pub fn kind(&self) -> Kind {
                match self { $(Self::$kind(_) => Kind::$kind,)+ }
            }
        }
    };
}

kinds!(Acl Policy PublicAccess Ownership Cors Lifecycle Website Notifications Encryption Tags);

impl Document {
    /// From the body of a PUT to a bucket of `owner`.
    pub fn parse(kind: Kind, body: &[u8], owner: &AccountName) -> Result<Self> {
        let xml = || Element::parse(body);
        let odd = |_| Code::MalformedPolicy.because("The policy is not valid: it is not UTF-8.");
        Ok(match kind {
            Kind::Acl => Self::Acl(acl::from_xml(body, owner)?),
            Kind::Policy => Self::Policy(Policy::of_bucket(str::from_utf8(body).map_err(odd)?)?),
            Kind::PublicAccess => Self::PublicAccess(PublicAccess::from_xml(&xml()?)?),
            Kind::Ownership => Self::Ownership(Ownership::from_xml(&xml()?)?),
            Kind::Cors => Self::Cors(cors::Configuration::from_xml(&xml()?)?),
            Kind::Lifecycle => Self::Lifecycle(lifecycle::Configuration::from_xml(&xml()?)?),
            Kind::Website => Self::Website(website::Configuration::from_xml(&xml()?)?),
            Kind::Notifications => {
                Self::Notifications(notification::Configuration::from_xml(&xml()?)?)
            }
            Kind::Encryption => Self::Encryption(Encryption::from_xml(&xml()?)?),
            Kind::Tags => Self::Tags(tags::from_xml(&xml()?, tags::MOST_OF_BUCKET)?),
        })
    }

    /// Whether it offers a bucket of `owner` to callers outside of that account.
    pub fn is_for_outsiders(&self, owner: &AccountName) -> bool {
        match self {
            Self::Acl(grants) => {
                grants.iter().any(|it| it.grantee != Grantee::Account(owner.clone()))
            }
            Self::Policy(policy) => policy.allows_outsiders(owner),
            other => matches!(other, Self::Website(_)),
        }
    }

    /// The stored form; none if the document says the same as its absence.
    pub fn stored(&self, owner: &AccountName) -> Result<Option<Vec<u8>>> {
        let bytes = match self {
            Self::Acl(grants) => acl::stored(grants.clone(), owner).map(encode),
            Self::Policy(policy) => Some(encode(policy.text())),
            Self::PublicAccess(it) => Some(encode(it)),
            Self::Ownership(it) => Some(encode(it)),
            Self::Cors(it) => Some(encode(it)),
            Self::Lifecycle(it) => Some(encode(it)),
            Self::Website(it) => Some(encode(it)),
            Self::Notifications(it) => (!it.is_empty()).then(|| encode(it)),
            Self::Encryption(it) => Some(encode(it)),
            Self::Tags(it) => (!it.is_empty()).then(|| encode(it)),
        };
        bytes.transpose()
    }
}

fn encode(value: impl Serialize) -> Result<Vec<u8>> {
    let mut bytes = vec![FORMAT];
    serde_json::to_writer(&mut bytes, &value)
        .map_err(|error| Code::InternalError.because(format!("Encoding failed: {error}.")))?;
    if bytes.len() > MAX_DOCUMENT_BYTES {
        return Err(Code::InvalidRequest.because(format!(
            "The setting takes more than {MAX_DOCUMENT_BYTES} bytes. Use fewer or shorter rules."
        )));
    }
    Ok(bytes)
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    serde_json::from_slice(bytes.strip_prefix(&[FORMAT])?).ok()
}

/// Sets a field to the value that was read, or else to the `strictest`; tells whether it was read.
fn fill<T>(field: &mut Option<T>, read: Option<Option<T>>, strictest: Option<T>) -> bool {
    let is_readable = read.as_ref().is_none_or(Option::is_some);
    *field = read.and_then(|value| value.or(strictest));
    is_readable
}

impl Settings {
    /// Takes a document from its stored form, or removes it. Tells whether it could be read.
    pub fn load(&mut self, kind: Kind, stored: Option<&[u8]>) -> bool {
        let policy = |bytes| Policy::of_bucket(&decode::<String>(bytes)?).ok();
        let enforced = Ownership::BucketOwnerEnforced;
        let is_readable = match kind {
            Kind::Acl => fill(&mut self.acl, stored.map(decode), None),
            Kind::Policy => fill(&mut self.policy, stored.map(policy), Some(Policy::deny_all())),
            Kind::PublicAccess => {
                fill(&mut self.public_access, stored.map(decode), Some(PublicAccess::BLOCKED))
            }
            Kind::Ownership => fill(&mut self.ownership, stored.map(decode), Some(enforced)),
            Kind::Cors => fill(&mut self.cors, stored.map(decode), None),
            Kind::Lifecycle => fill(&mut self.lifecycle, stored.map(decode), None),
            Kind::Website => fill(&mut self.website, stored.map(decode), None),
            Kind::Notifications => fill(&mut self.notifications, stored.map(decode), None),
            Kind::Encryption => {
                fill(&mut self.encryption, stored.map(decode), Some(Encryption::STRICTEST))
            }
            Kind::Tags => fill(&mut self.tags, stored.map(decode), None),
        };
        match is_readable {
            true => self.unreadable.remove(&kind),
            false => self.unreadable.insert(kind),
        };
        is_readable
    }

    /// The answer to a GET of a document: JSON for the policy, otherwise XML.
    pub fn show(&self, kind: Kind, owner: &AccountName) -> Result<String> {
        use Code::*;
        if self.unreadable.contains(&kind) {
            let message = "This gateway cannot read the stored setting. Replace it or delete it.";
            return Err(InternalError.because(message));
        }
        let (shown, code, name) = match kind {
            Kind::Acl => {
                return Ok(acl::to_xml(self.acl.as_deref().filter(|_| self.uses_acls()), owner));
            }
            Kind::Notifications => {
                return Ok(self.notifications.clone().unwrap_or_default().to_xml());
            }
            Kind::Policy => (
                self.policy.as_ref().map(|it| it.text().to_owned()),
                NoSuchBucketPolicy,
                "bucket policy",
            ),
            Kind::PublicAccess => (
                self.public_access.map(PublicAccess::to_xml),
                NoSuchPublicAccessBlockConfiguration,
                "public access block",
            ),
            Kind::Ownership => (
                self.ownership.map(Ownership::to_xml),
                OwnershipControlsNotFoundError,
                "ownership rule",
            ),
            Kind::Cors => (
                self.cors.as_ref().map(|it| it.to_xml()),
                NoSuchCORSConfiguration,
                "CORS configuration",
            ),
            Kind::Lifecycle => (
                self.lifecycle.as_ref().map(|it| it.to_xml()),
                NoSuchLifecycleConfiguration,
                "lifecycle configuration",
            ),
            Kind::Website => (
                self.website.as_ref().map(|it| it.to_xml()),
                NoSuchWebsiteConfiguration,
                "website configuration",
            ),
            Kind::Encryption => (
                self.encryption.map(Encryption::to_xml),
                ServerSideEncryptionConfigurationNotFoundError,
                "encryption configuration",
            ),
            Kind::Tags => (self.tags.as_ref().map(tags::to_xml), NoSuchTagSet, "TagSet"),
        };
        shown.ok_or_else(|| code.because(format!("The {name} does not exist.")))
    }
}
