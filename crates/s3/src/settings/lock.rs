//! The object lock of a bucket.

use crate::{
    Code, Result,
    xml::{XmlElement, XmlWriter, malformed},
};
use model::{ContainerLock, DefaultRetention, LockMode, Period};

pub(super) const ROOT: &str = "ObjectLockConfiguration";

/// Parses a mode's name.
pub fn mode(name: &str) -> Option<LockMode> {
    [LockMode::Governance, LockMode::Compliance].into_iter().find(|mode| mode_name(*mode) == name)
}

/// The name of a mode.
pub fn mode_name(mode: LockMode) -> &'static str {
    match mode {
        LockMode::Governance => "GOVERNANCE",
        LockMode::Compliance => "COMPLIANCE",
    }
}

/// Parses the body of a PUT.
pub fn from_xml(root: &XmlElement) -> Result<ContainerLock> {
    root.named(ROOT)?.only(&["ObjectLockEnabled", "Rule"])?;
    if root.required_text("ObjectLockEnabled")?.trim() != "Enabled" {
        return Err(malformed("<ObjectLockEnabled> must be Enabled"));
    }
    Ok(ContainerLock { default: root.child("Rule")?.map(default_retention).transpose()? })
}

fn default_retention(rule: &XmlElement) -> Result<DefaultRetention> {
    let default = rule.only(&["DefaultRetention"])?.required("DefaultRetention")?;
    let name = default.only(&["Mode", "Days", "Years"])?.required_text("Mode")?.trim();
    let mode = mode(name).ok_or_else(|| malformed("<Mode> must be GOVERNANCE or COMPLIANCE"))?;
    let period = match (default.value_of::<i64>("Days")?, default.value_of::<i64>("Years")?) {
        (Some(days), None) => days.try_into().map(Period::Days),
        (None, Some(years)) => years.try_into().map(Period::Years),
        _ => return Err(malformed("<DefaultRetention> must have either <Days> or <Years>")),
    };
    let invalid = || {
        Code::InvalidRetentionPeriod
            .because("The retention period must be from 1 day to 100 years.")
    };
    let period = period.ok().filter(|period| period.check().is_ok()).ok_or_else(invalid)?;
    Ok(DefaultRetention { mode, period })
}

/// The response to a GET.
pub fn to_xml(lock: Option<ContainerLock>) -> Result<String> {
    let message = "Object Lock configuration does not exist for this bucket.";
    let lock = lock.ok_or_else(|| Code::ObjectLockConfigurationNotFoundError.because(message))?;
    let mut xml = XmlWriter::new(ROOT);
    xml.text("ObjectLockEnabled", "Enabled");
    if let Some(DefaultRetention { mode, period }) = lock.default {
        let (unit, count) = match period {
            Period::Days(days) => ("Days", days),
            Period::Years(years) => ("Years", years),
        };
        xml.element("Rule", |xml| {
            xml.element("DefaultRetention", |xml| {
                xml.text("Mode", mode_name(mode)).text(unit, count);
            });
        });
    }
    Ok(xml.finish())
}
