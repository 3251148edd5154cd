//! The properties of a container whose old versions Swift moves into an archive.

use model::{Properties, UserName};

/// The properties that name the archive.
pub const LOCATION_KEYS: [&str; 2] = ["swift:x-versions-location", "swift:x-history-location"];

/// The property that names the user who set the archive. A later Deny for that user stops the archiving.
pub const SETTER_KEY: &str = "swift:archive-user";

/// Records the `user` who sets these properties, if they name an archive. Only a daemon may name the user itself.
pub fn record_setter(properties: &mut Properties, user: Option<&UserName>) {
    let Some(user) = user else { return };
    properties.remove(SETTER_KEY);
    if LOCATION_KEYS.iter().any(|key| properties.contains_key(*key)) {
        properties.insert(SETTER_KEY.to_owned(), user.to_string());
    }
}
