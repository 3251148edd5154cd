//! The versioning of a bucket. S3's *Suspended* is Cairn's [`Versioning::Paused`].

use crate::{
    Code, Error, Result,
    xml::{XmlElement, XmlWriter, malformed},
};
use model::{Container, Versioning};

const ROOT: &str = "VersioningConfiguration";

/// AWS's sentence. Terraform destroys a locked bucket's versioning only if the refusal has these words.
const LOCKED: &str = "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.";

/// Parses the body of PutBucketVersioning, and returns the container's new mode. `Enabled` leaves a container in
/// [`Versioning::Keep`] unchanged.
pub fn from_xml(root: &XmlElement, container: &Container) -> Result<Versioning> {
    root.named(ROOT)?.only(&["Status", "MfaDelete", "MFADelete"])?;
    match root.text_of("MfaDelete")?.or(root.text_of("MFADelete")?).map(str::trim) {
        None | Some("Disabled") => {}
        Some("Enabled") => return Err(Error::not_implemented("MFA delete")),
        Some(_) => return Err(malformed("<MfaDelete> must be Enabled or Disabled")),
    }
    match (root.text_of("Status")?.map(str::trim), container.versioning) {
        (Some("Enabled"), Versioning::Newest(count)) => {
            Err(Code::InvalidBucketState.because(format!(
                "The bucket keeps only the newest {count} versions of each object. To keep \
                 all, run `cairn bucket set {} --versioning unlimited`.",
                container.name
            )))
        }
        (Some("Enabled"), current) if current.keeps_versions() => Ok(current),
        (Some("Enabled"), _) => Ok(Versioning::Unlimited),
        (Some("Suspended"), _) if container.lock.is_some() => {
            Err(Code::InvalidBucketState.because(LOCKED))
        }
        (Some("Suspended"), Versioning::Disabled) => Err(Code::InvalidBucketState
            .because("The bucket forbids overwrites, which suspended versioning would allow.")),
        (Some("Suspended"), _) => Ok(Versioning::Paused),
        (Some(_), _) => Err(malformed("<Status> must be Enabled or Suspended")),
        (None, _) => Err(Code::IllegalVersioningConfigurationException
            .because("The configuration needs a Status: Enabled or Suspended.")),
    }
}

/// The response to a GET.
pub fn to_xml(versioning: Versioning) -> String {
    let status = if versioning.keeps_versions() { "Enabled" } else { "Suspended" };
    let mut xml = XmlWriter::new(ROOT);
    if versioning.has_ids() {
        // Terraform compares `MfaDelete` with what it has sent.
        xml.text("Status", status).text("MfaDelete", "Disabled");
    }
    xml.finish()
}
