//! A bucket's settings as its source sends them.

use client::{
    Container, Error,
    types::{DocumentKind, Frozen},
};
use gateway::objects::cluster_access::ClusterAccess;
use model::sites::{ContainerSettings, SourceSettings, StatementId};
use s3::settings::{
    BucketSettings,
    mirror::{self, RESTRICTING, StoredConfigs, statements},
};

/// The settings of a source at one moment.
pub struct CurrentSettings {
    /// What the replica gets.
    pub message: SourceSettings,
    /// The same, parsed.
    pub parsed: BucketSettings,
    /// Identifies all settings. The source of an account mirror records it once the replica has them.
    pub id: StatementId,
}

impl CurrentSettings {
    /// Reads all settings for the mirror of a whole account, and else those that can restrict.
    pub async fn read(
        access: &ClusterAccess,
        container: Container,
        is_whole: bool,
    ) -> Result<Self, Error> {
        let is_wanted = |kind: DocumentKind| {
            is_whole || kind == DocumentKind::Acl || RESTRICTING.contains(&kind)
        };
        let documents = access.stored_configs(&container, is_wanted).await?;
        Self::new(container, documents, is_whole)
    }

    /// The settings of a container with these configurations.
    pub fn new(
        container: Container,
        mut documents: StoredConfigs,
        is_whole: bool,
    ) -> Result<Self, Error> {
        let parsed = mirror::load(&documents).map_err(model::Error::invalid)?;
        documents.retain(|kind, _| is_whole || RESTRICTING.contains(kind));
        let message = SourceSettings {
            bucket: container.name,
            documents,
            is_public: parsed.is_public() || mirror::is_public_in_swift(&container.properties),
            container: is_whole.then(|| ContainerSettings {
                properties: container.properties,
                policy: container.policy,
                quota: container.quota,
                is_frozen: container.frozen == Frozen::Forever,
            }),
        };
        let digest = blake3::hash(&replication::wire::encode(&(
            &message,
            container.versioning,
            container.lock,
        )));
        let id = statements::id(&serde_json::json!(["settings", digest.to_hex().as_str()]));
        Ok(Self { message, parsed, id })
    }
}
