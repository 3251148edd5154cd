//! The actions of policies, and the rules of each API for them. One table has them all.
//!
//! An action exists only through its row, so it cannot be misspelt or lack its rights:
//!
//! ```
//! assert_eq!(model::Action::GetObject.name(), "s3:GetObject");
//! ```
//!
//! ```compile_fail,E0599
//! assert_eq!(model::Action::GetObjects.name(), "s3:GetObject");
//! ```

mod identity;
mod rules;
mod table;

pub use identity::IdentityVerb;
pub use rules::{NativeRule, Owner, Resource, Rules, Service, Spelling, Verb};
pub use table::Action;

use std::{cmp::Ordering, fmt};

static ROWS: &[(Action, &str, Rules)] = table::ROWS;

impl Action {
    /// Every action, those of S3 first.
    pub fn all() -> impl Iterator<Item = Self> {
        ROWS.iter().map(|(action, ..)| *action)
    }

    /// The name in policies, like `s3:GetObject`.
    pub fn name(self) -> &'static str {
        ROWS[self as usize].1
    }

    /// The name without its service, like `GetObject`.
    pub fn short_name(self) -> &'static str {
        self.name().split_once(':').map_or("", |(_, name)| name)
    }

    /// The action's row of the table.
    pub fn rules(self) -> &'static Rules {
        &ROWS[self as usize].2
    }

    /// Whether the action belongs to a service.
    pub fn is_of(self, service: Service) -> bool {
        self.rules().service == service
    }

    /// Whether the resource is an object.
    pub fn is_on_object(self) -> bool {
        self.rules().resource == Resource::Object
    }

    /// Whether the action does `verb` to an object or to one of its settings.
    pub fn does_to_object(self, verb: Verb) -> bool {
        self.is_on_object() && self.rules().verb == verb
    }

    /// Whether a bucket policy can name the action: it is one of S3, or its resource is a bucket or an object.
    pub fn fits_bucket_policy(self) -> bool {
        self.is_of(Service::S3)
            || matches!(self.rules().resource, Resource::Bucket | Resource::Object)
    }

    /// Whether the action lists a prefix of a bucket.
    pub fn is_listing(self) -> bool {
        matches!(
            self,
            Self::ListBucket | Self::ListBucketVersions | Self::ListBucketMultipartUploads
        )
    }

    /// Whether the action is decided without looking up the existing object, as on AWS.
    pub fn ignores_existing_object(self) -> bool {
        matches!(self, Self::PutObject | Self::DeleteObject | Self::DeleteObjectVersion)
    }
}

/// Actions sort by name, so the order of the table decides nothing.
impl Ord for Action {
    fn cmp(&self, other: &Self) -> Ordering {
        self.name().cmp(other.name())
    }
}

impl PartialOrd for Action {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl serde::Serialize for Action {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_the_name_and_the_service_of_its_variant() {
        for action in Action::all() {
            let service = format!("{:?}", action.rules().service);
            let prefix = if action.is_of(Service::S3) { "" } else { &service };
            assert_eq!(format!("{action:?}"), format!("{prefix}{}", action.short_name()));
            assert_eq!(
                action.name(),
                format!("{}:{}", service.to_lowercase(), action.short_name())
            );
        }
    }
}
