//! The encryption of a bucket's new objects.

use crate::{
    Code, Error, Result,
    xml::{XmlElement, XmlWriter, malformed},
};
use serde::{Deserialize, Serialize};

const ROOT: &str = "ServerSideEncryptionConfiguration";
const BY_DEFAULT: &str = "ApplyServerSideEncryptionByDefault";
const BUCKET_KEY: &str = "BucketKeyEnabled";
const BLOCKED: &str = "BlockedEncryptionTypes";

/// The encryption of a bucket's new objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncryptionConfig {
    pub(super) by_default: bool,
    /// `BucketKeyEnabled`, which is only echoed. As on AWS, it would have an effect only with KMS.
    bucket_key: Option<bool>,
    pub(super) blocks_customer_keys: Option<bool>,
}

impl EncryptionConfig {
    pub(super) const STRICTEST: Self =
        Self { by_default: true, bucket_key: None, blocks_customer_keys: Some(true) };

    pub(super) fn from_xml(root: &XmlElement) -> Result<Self> {
        let rule = root.named(ROOT)?.only(&["Rule"])?.required("Rule")?;
        rule.only(&[BY_DEFAULT, BUCKET_KEY, BLOCKED])?;
        let by_default = rule.child(BY_DEFAULT)?.map(check_algorithm).transpose()?.is_some();
        let blocks_customer_keys = rule.child(BLOCKED)?.map(blocks_customer_keys).transpose()?;
        if !by_default && blocks_customer_keys.is_none() {
            return Err(malformed(format!("<Rule> needs <{BY_DEFAULT}> or <{BLOCKED}>")));
        }
        Ok(Self { by_default, bucket_key: rule.value_of(BUCKET_KEY)?, blocks_customer_keys })
    }

    pub(super) fn to_xml(self) -> String {
        let mut xml = XmlWriter::new(ROOT);
        xml.element("Rule", |xml| {
            if self.by_default {
                xml.element(BY_DEFAULT, |xml| {
                    xml.text("SSEAlgorithm", "AES256");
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

fn check_algorithm(default: &XmlElement) -> Result<()> {
    default.only(&["SSEAlgorithm", "KMSMasterKeyID"])?;
    match (default.required_text("SSEAlgorithm")?.trim(), default.text_of("KMSMasterKeyID")?) {
        ("AES256", None | Some("")) => Ok(()),
        ("AES256", _) => {
            Err(Code::InvalidArgument.because("KMSMasterKeyID cannot be used with AES256."))
        }
        ("aws:kms" | "aws:kms:dsse", _) => Err(Error::not_implemented("encryption with KMS")),
        _ => Err(malformed("<SSEAlgorithm> must be AES256")),
    }
}

fn blocks_customer_keys(blocked: &XmlElement) -> Result<bool> {
    match blocked.only(&["EncryptionType"])?.text_of("EncryptionType")?.map(str::trim) {
        Some("SSE-C") => Ok(true),
        Some("NONE") | None => Ok(false),
        Some(_) => Err(malformed("<EncryptionType> must be SSE-C or NONE")),
    }
}
