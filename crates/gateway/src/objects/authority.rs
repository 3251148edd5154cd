//! The store, for a caller whose rights were checked.

use crate::objects::{
    error::Error,
    gateway::Gateway,
    reader::Reader,
    rights::{Action, Privileges, Rights},
};
use client::{Client, Rules};
use std::sync::Arc;

/// The store, for a caller who may do what it asked to do. Only [`Authority::check`] makes one.
#[derive(Clone)]
pub struct Authority {
    /// Reads for the caller, also the objects that links and manifests name.
    pub reader: Reader,
    pub(super) gateway: Gateway,
    pub(super) privileges: Privileges,
}

impl Authority {
    /// Checks the right to an action. The store then follows the `rules` of the caller's protocol.
    ///
    /// # Errors
    /// The caller lacks the right.
    pub async fn check(
        gateway: &Gateway,
        rights: Arc<dyn Rights>,
        action: Action<'_>,
        rules: Rules,
    ) -> Result<Self, Error> {
        let privileges = rights.permit(action).await?;
        let reader =
            Reader::new(gateway.client.with_rules(rules), Some(rights), gateway.seams.clone());
        Ok(Self { reader, gateway: gateway.clone(), privileges })
    }

    /// Whether settings that are the owner's business may be seen and changed.
    pub fn is_owner(&self) -> bool {
        self.privileges.owner
    }

    /// The store.
    pub fn client(&self) -> &Client {
        &self.reader.client
    }
}
