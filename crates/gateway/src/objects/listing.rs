//! The place at which a listing of versions goes on.

use crate::objects::{authority::Authority, error::Error};
use client::{Container, Version, Which};

impl Authority {
    /// The number that the marker `null` stands for. If the null revision is gone, the listing goes
    /// on with the newest revision of the object.
    pub async fn null_marker(&self, container: &Container, name: &str) -> Result<Version, Error> {
        let above_all = Version(u64::MAX);
        let Ok(object) = name.parse() else { return Ok(above_all) };
        let show = self.client().show_object(&container.account, &container.name, &object);
        match show.which(Which::Null).await {
            Err(client::Error::NoSuchObject(_)) => Ok(above_all),
            shown => Ok(shown?.entry.version),
        }
    }
}
