//! Settings of features that Cairn lacks. Tools like Terraform read all settings of a bucket, so a
//! GET answers as AWS does where nothing is set.

use crate::{
    Code, Error, Result,
    operation::Setting,
    xml::{Element, Writer, malformed},
};

const PAYMENT: &str = "RequestPaymentConfiguration";

/// The answer to a GET. `by_id`: it names one configuration of a list.
pub fn get(setting: Setting, by_id: bool) -> Result<String> {
    let list =
        |root| if by_id { Err(no_such()) } else { Ok((root, Some(("IsTruncated", "false")))) };
    let (root, child) = match setting {
        Setting::Accelerate => ("AccelerateConfiguration", None),
        Setting::Logging => ("BucketLoggingStatus", None),
        Setting::RequestPayment => (PAYMENT, Some(("Payer", "BucketOwner"))),
        Setting::Abac => ("AbacStatus", Some(("Status", "Disabled"))),
        Setting::Analytics => list("ListBucketAnalyticsConfigurationResult")?,
        Setting::Inventory => list("ListInventoryConfigurationsResult")?,
        Setting::Metrics => list("ListMetricsConfigurationsResult")?,
        Setting::IntelligentTiering => list("ListBucketIntelligentTieringConfigurationsOutput")?,
        Setting::Replication => {
            let message = "The replication configuration was not found.";
            return Err(Code::ReplicationConfigurationNotFoundError.because(message));
        }
        other => return Err(lacking(other)),
    };
    let mut xml = Writer::new(root);
    if let Some((name, text)) = child {
        xml.text(name, text);
    }
    Ok(xml.finish())
}

/// The refusal of a PUT.
pub fn lacking(setting: Setting) -> Error {
    Error::not_implemented(&format!("the bucket setting \"{}\"", setting.parameter()))
}

/// Refuses every payer but the bucket's owner.
pub fn check_payer(root: &Element) -> Result<()> {
    match root.named(PAYMENT)?.only(&["Payer"])?.required_text("Payer")?.trim() {
        "BucketOwner" => Ok(()),
        "Requester" => Err(Error::not_implemented("request payment by the requester")),
        _ => Err(malformed("<Payer> must be BucketOwner or Requester")),
    }
}

/// The outcome of a DELETE.
pub fn delete(setting: Setting) -> Result<()> {
    if setting == Setting::Replication { Ok(()) } else { Err(no_such()) }
}

fn no_such() -> Error {
    Code::NoSuchConfiguration.because("The specified configuration does not exist.")
}
