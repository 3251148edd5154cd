//! Runs the checks of `model` on the arguments of commands. `model` decides what is valid; the functions here only
//! pick the [`Reason`], so that the wording of its errors never enters the state.

use crate::reason::Reason;
use model::{Checksum, Description, MAX_GRANTS, Method, Policy, Properties, Protection};

pub(crate) fn properties(properties: &Properties) -> Result<(), Reason> {
    if model::check_properties(properties).is_ok() {
        return Ok(());
    }
    if properties.contains_key("") {
        return Err(Reason::EmptyPropertyKey);
    }
    let bytes = properties.iter().map(|(key, value)| key.len() + value.len()).sum();
    Err(Reason::PropertiesTooLarge { bytes })
}

pub(crate) fn description(description: &Description) -> Result<(), Reason> {
    if description.check().is_ok() {
        return Ok(());
    }
    // Find the first invalid field, in the order in which `Description::check` visits them.
    properties(&description.flat_properties())?;
    media_type(description)?;
    checksum(description.checksum.as_ref())?;
    // Only the tags are left.
    Err(Reason::InvalidTags)
}

/// Checks only the media type, whose length includes the listing attributes.
fn media_type(description: &Description) -> Result<(), Reason> {
    let media = Description {
        media_type: description.media_type.clone(),
        notes: description.notes.clone(),
        ..Description::default()
    };
    media.check().map_err(|_| Reason::MediaTypeTooLong { length: media.flat_media_type().len() })
}

pub(crate) fn checksum(checksum: Option<&Checksum>) -> Result<(), Reason> {
    let description = Description { checksum: checksum.cloned(), ..Description::default() };
    description.check().map_err(|_| Reason::InvalidChecksum)
}

pub(crate) fn protection(protection: &Protection) -> Result<(), Reason> {
    protection.check().map_err(|_| match &protection.grants {
        Some(grants) if grants.len() > MAX_GRANTS => Reason::TooManyGrants,
        _ => Reason::InvalidDataKey,
    })
}

/// The bytes that encryption added to an object or part with `size` stored bytes. Only authenticated encryption adds
/// any.
pub(crate) fn overhead(authenticated: bool, size: u64) -> Result<u64, Reason> {
    if !authenticated {
        return Ok(0);
    }
    let clear_size = cipher::clear_size(size).ok_or(Reason::InvalidCiphertext { size })?;
    Ok(size - clear_size)
}

pub(crate) fn method(method: Method) -> Result<(), Reason> {
    if method.checked().is_err() {
        return Err(Reason::InvalidMethod { data: method.data(), parity: method.parity() });
    }
    Ok(())
}

pub(crate) fn policy(policy: &Policy) -> Result<(), Reason> {
    method(policy.method)?;
    if policy.clone().checked().is_err() {
        return Err(Reason::InvalidPolicyBlocks {
            policy: policy.name.clone(),
            blocks: policy.chunk_blocks,
        });
    }
    Ok(())
}
