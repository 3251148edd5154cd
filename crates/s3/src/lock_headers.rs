//! The names of the object lock headers.

/// The header with the mode of a retention.
pub const MODE: &str = "x-amz-object-lock-mode";
/// The header with the end of a retention.
pub const UNTIL: &str = "x-amz-object-lock-retain-until-date";
/// The header with the status of a legal hold.
pub const HOLD: &str = "x-amz-object-lock-legal-hold";
