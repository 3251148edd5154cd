//! Parses, stores and renders bucket configurations (`S3BucketConfig`). `model` and the RPCs call them documents.
//!
//! The stored form is the byte 1, then the value in JSON; for a policy, its text as a string. It must stay readable
//! permanently, so no field is renamed. A field that older gateways must not ignore needs a new first byte.

use super::{BucketSettings, EncryptionConfig, ObjectOwnership, PublicAccess, tags};
use crate::{
    Code, Result,
    access::{Policy, acl},
    cors, lifecycle, notification,
    operation::BucketSetting,
    website,
    xml::XmlElement,
};
use model::{AccountName, DocumentKind as Kind, Grant, Grantee, MAX_DOCUMENT_BYTES, Tags};
use serde::{Serialize, de::DeserializeOwned};

const FORMAT: u8 = 1;

/// One bucket configuration, such as the policy or the CORS rules.
#[derive(Debug, Clone)]
pub enum S3BucketConfig {
    Acl(Vec<Grant>),
    Policy(Policy),
    PublicAccess(PublicAccess),
    Ownership(ObjectOwnership),
    Cors(cors::CorsConfig),
    Lifecycle(lifecycle::LifecycleConfig),
    Website(website::WebsiteConfig),
    Notifications(notification::NotificationConfig),
    Encryption(EncryptionConfig),
    Tags(Tags),
}

macro_rules! kinds {
    ($($kind:ident)+) => {
        /// The kind of stored configuration that holds a setting, if any.
        pub fn kind_of(setting: BucketSetting) -> Option<Kind> {
            match setting {
                $(BucketSetting::$kind => Some(Kind::$kind),)+
                _ => None,
            }
        }

        impl S3BucketConfig {
            pub fn kind(&self) -> Kind {
                match self { $(Self::$kind(_) => Kind::$kind,)+ }
            }
        }
    };
}

kinds!(Acl Policy PublicAccess Ownership Cors Lifecycle Website Notifications Encryption Tags);

impl S3BucketConfig {
    /// Parses the body of a PUT to a bucket of `owner`.
    pub fn parse(kind: Kind, body: &[u8], owner: &AccountName) -> Result<Self> {
        let xml = || XmlElement::parse(body);
        let invalid =
            |_| Code::MalformedPolicy.because("The policy is not valid: it is not UTF-8.");
        Ok(match kind {
            Kind::Acl => Self::Acl(acl::from_xml(body, owner)?),
            Kind::Policy => {
                Self::Policy(Policy::parse_for_bucket(str::from_utf8(body).map_err(invalid)?)?)
            }
            Kind::PublicAccess => Self::PublicAccess(PublicAccess::from_xml(&xml()?)?),
            Kind::Ownership => Self::Ownership(ObjectOwnership::from_xml(&xml()?)?),
            Kind::Cors => Self::Cors(cors::CorsConfig::from_xml(&xml()?)?),
            Kind::Lifecycle => Self::Lifecycle(lifecycle::LifecycleConfig::from_xml(&xml()?)?),
            Kind::Website => Self::Website(website::WebsiteConfig::from_xml(&xml()?)?),
            Kind::Notifications => {
                Self::Notifications(notification::NotificationConfig::from_xml(&xml()?)?)
            }
            Kind::Encryption => Self::Encryption(EncryptionConfig::from_xml(&xml()?, owner)?),
            Kind::Tags => Self::Tags(tags::from_xml(&xml()?, tags::MAX_PER_BUCKET)?),
        })
    }

    /// Whether the configuration exposes a bucket of `owner` to callers outside that account.
    pub fn exposes_bucket(&self, owner: &AccountName) -> bool {
        match self {
            Self::Acl(grants) => {
                grants.iter().any(|grant| grant.grantee != Grantee::Account(owner.clone()))
            }
            Self::Policy(policy) => policy.allows_outsiders(owner),
            other => matches!(other, Self::Website(_)),
        }
    }

    /// The stored form; `None` if the configuration is equivalent to having none.
    pub fn to_stored_form(&self, owner: &AccountName) -> Result<Option<Vec<u8>>> {
        let bytes = match self {
            Self::Acl(grants) => acl::to_stored_form(grants.clone(), owner).map(encode),
            Self::Policy(policy) => Some(encode(policy.text())),
            Self::PublicAccess(config) => Some(encode(config)),
            Self::Ownership(config) => Some(encode(config)),
            Self::Cors(config) => Some(encode(config)),
            Self::Lifecycle(config) => Some(encode(config)),
            Self::Website(config) => Some(encode(config)),
            Self::Notifications(config) => (!config.is_empty()).then(|| encode(config)),
            Self::Encryption(config) => Some(encode_as(config.format(), config)),
            Self::Tags(config) => (!config.is_empty()).then(|| encode(config)),
        };
        bytes.transpose()
    }
}

fn encode(value: impl Serialize) -> Result<Vec<u8>> {
    encode_as(FORMAT, value)
}

fn encode_as(format: u8, value: impl Serialize) -> Result<Vec<u8>> {
    let mut bytes = vec![format];
    serde_json::to_writer(&mut bytes, &value)
        .map_err(|error| Code::InternalError.because(format!("Encoding failed: {error}.")))?;
    if bytes.len() > MAX_DOCUMENT_BYTES {
        return Err(Code::InvalidRequest.because(format!(
            "The configuration is larger than {MAX_DOCUMENT_BYTES} bytes. Use fewer or \
             shorter rules."
        )));
    }
    Ok(bytes)
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    serde_json::from_slice(bytes.strip_prefix(&[FORMAT])?).ok()
}

/// Sets a field to the stored value, or to `strictest` if that cannot be decoded. Returns false in the latter case.
fn set_or_fail_closed<'a, T>(
    field: &mut Option<T>,
    stored: Option<&'a [u8]>,
    decode: impl FnOnce(&'a [u8]) -> Option<T>,
    strictest: Option<T>,
) -> bool {
    let Some(bytes) = stored else {
        *field = None;
        return true;
    };
    let decoded = decode(bytes);
    let is_readable = decoded.is_some();
    *field = decoded.or(strictest);
    is_readable
}

impl BucketSettings {
    /// Loads a configuration from its stored form, or removes it. Returns false if it cannot be decoded.
    pub fn load(&mut self, kind: Kind, stored: Option<&[u8]>) -> bool {
        self.stored_bytes.insert(kind, stored.map_or(0, <[u8]>::len));
        let policy = |bytes| Policy::parse_for_bucket(&decode::<String>(bytes)?).ok();
        let enforced = ObjectOwnership::BucketOwnerEnforced;
        let is_readable = match kind {
            Kind::Acl => set_or_fail_closed(&mut self.acl, stored, decode, None),
            Kind::Policy => {
                set_or_fail_closed(&mut self.policy, stored, policy, Some(Policy::deny_all()))
            }
            Kind::PublicAccess => {
                self.has_default_block = stored == Some(model::DEFAULT_BLOCK);
                let stored = stored.filter(|_| !self.has_default_block);
                set_or_fail_closed(
                    &mut self.public_access,
                    stored,
                    decode,
                    Some(PublicAccess::BLOCKED),
                )
            }
            Kind::Ownership => {
                set_or_fail_closed(&mut self.ownership, stored, decode, Some(enforced))
            }
            Kind::Cors => set_or_fail_closed(&mut self.cors, stored, decode, None),
            Kind::Lifecycle => set_or_fail_closed(&mut self.lifecycle, stored, decode, None),
            Kind::Website => set_or_fail_closed(&mut self.website, stored, decode, None),
            Kind::Notifications => {
                set_or_fail_closed(&mut self.notifications, stored, decode, None)
            }
            Kind::Encryption => set_or_fail_closed(
                &mut self.encryption,
                stored,
                EncryptionConfig::decode,
                Some(EncryptionConfig::STRICTEST),
            ),
            Kind::Tags => set_or_fail_closed(&mut self.tags, stored, decode, None),
        };
        match is_readable {
            true => self.unreadable.remove(&kind),
            false => self.unreadable.insert(kind),
        };
        is_readable
    }

    /// The response to a GET of a configuration: JSON for the policy, otherwise XML.
    pub fn render(&self, kind: Kind, owner: &AccountName) -> Result<String> {
        use Code::*;
        if self.unreadable.contains(&kind) {
            let message =
                "This gateway cannot decode the stored configuration. Replace it or delete it.";
            return Err(InternalError.because(message));
        }
        let (rendered, code, name) = match kind {
            Kind::Acl => {
                return Ok(acl::to_xml(self.acl.as_deref().filter(|_| self.uses_acls()), owner));
            }
            Kind::Notifications => {
                return Ok(self.notifications.clone().unwrap_or_default().to_xml());
            }
            Kind::Policy => (
                self.policy.as_ref().map(|policy| policy.text().to_owned()),
                NoSuchBucketPolicy,
                "bucket policy",
            ),
            Kind::PublicAccess => (
                self.public_access
                    .or(self.has_default_block.then(|| self.s3_block()))
                    .map(PublicAccess::to_xml),
                NoSuchPublicAccessBlockConfiguration,
                "public access block",
            ),
            Kind::Ownership => (
                self.ownership.map(ObjectOwnership::to_xml),
                OwnershipControlsNotFoundError,
                "ownership rule",
            ),
            Kind::Cors => (
                self.cors.as_ref().map(|config| config.to_xml()),
                NoSuchCORSConfiguration,
                "CORS configuration",
            ),
            Kind::Lifecycle => (
                self.lifecycle.as_ref().map(|config| config.to_xml()),
                NoSuchLifecycleConfiguration,
                "lifecycle configuration",
            ),
            Kind::Website => (
                self.website.as_ref().map(|config| config.to_xml()),
                NoSuchWebsiteConfiguration,
                "website configuration",
            ),
            Kind::Encryption => (
                self.encryption.as_ref().map(EncryptionConfig::to_xml),
                ServerSideEncryptionConfigurationNotFoundError,
                "encryption configuration",
            ),
            Kind::Tags => (self.tags.as_ref().map(tags::to_xml), NoSuchTagSet, "TagSet"),
        };
        rendered.ok_or_else(|| code.because(format!("The {name} does not exist.")))
    }
}
