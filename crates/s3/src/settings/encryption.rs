//! The encryption of a bucket's new objects.

use crate::{
    Code, Result,
    object::encryption::{self, ALGORITHM, KMS_ALGORITHM},
    xml::{XmlElement, XmlWriter, malformed},
};
use model::AccountName;
use serde::{Deserialize, Serialize};

const ROOT: &str = "ServerSideEncryptionConfiguration";
const BY_DEFAULT: &str = "ApplyServerSideEncryptionByDefault";
const BUCKET_KEY: &str = "BucketKeyEnabled";
const BLOCKED: &str = "BlockedEncryptionTypes";

/// The encryption of a bucket's new objects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncryptionConfig {
    pub(super) by_default: bool,
    /// `BucketKeyEnabled`.
    pub bucket_key: Option<bool>,
    pub(super) blocks_customer_keys: Option<bool>,
    /// The default KMS key as the client wrote it, because Terraform compares the text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    kms_key_id: Option<String>,
}

impl EncryptionConfig {
    pub(super) const STRICTEST: Self = Self {
        by_default: true,
        bucket_key: None,
        blocks_customer_keys: Some(true),
        kms_key_id: None,
    };

    /// The name of the default KMS key.
    pub fn kms_key(&self) -> Option<&str> {
        Some(encryption::split_kms_key_id(self.kms_key_id.as_ref()?).1)
    }

    /// The first byte of the stored form. Older gateways must not take a KMS key for SSE-S3 unnoticed.
    pub(super) fn format(&self) -> u8 {
        if self.kms_key_id.is_some() { 2 } else { 1 }
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (format, json) = bytes.split_first()?;
        serde_json::from_slice::<Self>(json).ok().filter(|config| config.format() == *format)
    }

    pub(super) fn from_xml(root: &XmlElement, owner: &AccountName) -> Result<Self> {
        let rule = root.named(ROOT)?.only(&["Rule"])?.required("Rule")?;
        rule.only(&[BY_DEFAULT, BUCKET_KEY, BLOCKED])?;
        let default = rule.child(BY_DEFAULT)?.map(|xml| kms_key_id(xml, owner)).transpose()?;
        let (by_default, kms_key_id) = (default.is_some(), default.flatten());
        let blocks_customer_keys = rule.child(BLOCKED)?.map(blocks_customer_keys).transpose()?;
        if !by_default && blocks_customer_keys.is_none() {
            return Err(malformed(format!("<Rule> needs <{BY_DEFAULT}> or <{BLOCKED}>")));
        }
        Ok(Self {
            by_default,
            bucket_key: rule.value_of(BUCKET_KEY)?,
            blocks_customer_keys,
            kms_key_id,
        })
    }

    pub(super) fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new(ROOT);
        xml.element("Rule", |xml| {
            if self.by_default {
                xml.element(BY_DEFAULT, |xml| {
                    let key = self.kms_key_id.as_deref();
                    xml.text("SSEAlgorithm", if key.is_some() { KMS_ALGORITHM } else { ALGORITHM });
                    xml.optional("KMSMasterKeyID", key);
                });
            }
            xml.optional(BUCKET_KEY, self.bucket_key);
            if let Some(blocks) = self.blocks_customer_keys {
                xml.element(BLOCKED, |xml| {
                    xml.text("EncryptionType", if blocks { "SSE-C" } else { "NONE" });
                });
            }
        });
        xml.finish()
    }
}

/// The KMS key of a default; `None` for SSE-S3.
fn kms_key_id(default: &XmlElement, owner: &AccountName) -> Result<Option<String>> {
    default.only(&["SSEAlgorithm", "KMSMasterKeyID"])?;
    let id = default.text_of("KMSMasterKeyID")?.map(str::trim).filter(|id| !id.is_empty());
    match (default.required_text("SSEAlgorithm")?.trim(), id) {
        (ALGORITHM, None) => Ok(None),
        (ALGORITHM, Some(_)) => {
            Err(Code::InvalidArgument.because("KMSMasterKeyID cannot be used with AES256."))
        }
        (KMS_ALGORITHM, Some(id)) => encryption::kms_key_name(id, owner).map(|_| Some(id.into())),
        (KMS_ALGORITHM, None) => Err(encryption::no_kms_key()),
        ("aws:kms:dsse", _) => Err(encryption::no_dual_layer()),
        _ => Err(malformed("<SSEAlgorithm> must be AES256 or aws:kms")),
    }
}

fn blocks_customer_keys(blocked: &XmlElement) -> Result<bool> {
    match blocked.only(&["EncryptionType"])?.text_of("EncryptionType")?.map(str::trim) {
        Some("SSE-C") => Ok(true),
        Some("NONE") | None => Ok(false),
        Some(_) => Err(malformed("<EncryptionType> must be SSE-C or NONE")),
    }
}
