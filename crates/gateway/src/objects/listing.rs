//! The marker at which a version listing resumes.

use crate::objects::{cluster_access::ClusterAccess, error::Error};
use client::{Container, Version, Which};

impl ClusterAccess {
    /// Resolves the version marker `null`. If the null version no longer exists, the listing resumes at the
    /// object's newest version.
    pub async fn resolve_null_marker(
        &self,
        container: &Container,
        name: &str,
    ) -> Result<Version, Error> {
        let above_all = Version(u64::MAX);
        let Ok(object) = name.parse() else { return Ok(above_all) };
        let show = self.client().show_object(&container.account, &container.name, &object);
        match show.which(Which::Null).await {
            Err(client::Error::NoSuchObject(_)) => Ok(above_all),
            result => Ok(result?.entry.version),
        }
    }
}
