//! Settings of unsupported features. Tools like Terraform read all settings of a bucket, so a GET responds as
//! AWS does if nothing is set.

use crate::{
    Code, Error, Result,
    operation::BucketSetting,
    xml::{XmlElement, XmlWriter, malformed},
};

const PAYMENT: &str = "RequestPaymentConfiguration";

/// The response to a GET. `by_id` is whether the request selects one configuration of a list.
pub fn get(setting: BucketSetting, by_id: bool) -> Result<String> {
    let list = |root| {
        if by_id {
            Err(no_such_configuration())
        } else {
            Ok((root, Some(("IsTruncated", "false"))))
        }
    };
    let (root, child) = match setting {
        BucketSetting::Accelerate => ("AccelerateConfiguration", None),
        BucketSetting::Logging => ("BucketLoggingStatus", None),
        BucketSetting::RequestPayment => (PAYMENT, Some(("Payer", "BucketOwner"))),
        BucketSetting::Abac => ("AbacStatus", Some(("Status", "Disabled"))),
        BucketSetting::Analytics => list("ListBucketAnalyticsConfigurationResult")?,
        BucketSetting::Inventory => list("ListInventoryConfigurationsResult")?,
        BucketSetting::Metrics => list("ListMetricsConfigurationsResult")?,
        BucketSetting::IntelligentTiering => {
            list("ListBucketIntelligentTieringConfigurationsOutput")?
        }
        other => return Err(not_implemented(other)),
    };
    let mut xml = XmlWriter::new(root);
    if let Some((name, text)) = child {
        xml.text(name, text);
    }
    Ok(xml.finish())
}

/// The error for a PUT.
pub fn not_implemented(setting: BucketSetting) -> Error {
    Error::not_implemented(&format!("the bucket setting \"{}\"", setting.parameter()))
}

/// Rejects every payer but the bucket's owner.
pub fn check_payer(root: &XmlElement) -> Result<()> {
    match root.named(PAYMENT)?.only(&["Payer"])?.required_text("Payer")?.trim() {
        "BucketOwner" => Ok(()),
        "Requester" => Err(Error::not_implemented("request payment by the requester")),
        _ => Err(malformed("<Payer> must be BucketOwner or Requester")),
    }
}

/// The error for a DELETE, and for a GET by id.
pub fn no_such_configuration() -> Error {
    Code::NoSuchConfiguration.because("The specified configuration does not exist.")
}
