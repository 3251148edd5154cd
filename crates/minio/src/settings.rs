//! The settings of the server and of its buckets, which are objects in `.minio.sys`.

use crate::{Drives, MasterKey, SYSTEM_BUCKET, data, invalid, meta::decode};
use serde::Deserialize;
use serde_bytes::ByteBuf;
use std::{collections::BTreeMap, io};

const MAX_OBJECT_BYTES: u64 = 16 << 20;

const LOCK_ENABLED: &str = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
const VERSIONING_ENABLED: &str =
    "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

/// The settings of a bucket.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct BucketSettings {
    /// Releases before 2020 had this in place of two documents.
    #[serde(rename = "LockEnabled")]
    has_old_lock: bool,
    #[serde(rename = "PolicyConfigJSON")]
    policy: Option<ByteBuf>,
    #[serde(rename = "NotificationConfigXML")]
    notification: Option<ByteBuf>,
    #[serde(rename = "LifecycleConfigXML")]
    lifecycle: Option<ByteBuf>,
    #[serde(rename = "ObjectLockConfigXML")]
    lock: Option<ByteBuf>,
    #[serde(rename = "VersioningConfigXML")]
    versioning: Option<ByteBuf>,
    #[serde(rename = "EncryptionConfigXML")]
    encryption: Option<ByteBuf>,
    #[serde(rename = "TaggingConfigXML")]
    tagging: Option<ByteBuf>,
    #[serde(rename = "QuotaConfigJSON")]
    quota: Option<ByteBuf>,
    #[serde(rename = "ReplicationConfigXML")]
    replication: Option<ByteBuf>,
}

impl BucketSettings {
    /// MinIO stores the time of a lifecycle's last change in it, and does not show that to S3's clients.
    fn without_private_elements(mut self) -> Self {
        if let Some(Ok(text)) = self.lifecycle.as_ref().map(|bytes| str::from_utf8(bytes))
            && let Some((before, rest)) = text.split_once("<ExpiryUpdatedAt>")
            && let Some((_, after)) = rest.split_once("</ExpiryUpdatedAt>")
        {
            self.lifecycle = Some(ByteBuf::from([before, after].concat()));
        }
        self
    }

    /// The XML or JSON of one of S3's subresources, or of `quota`; `None` if it is not set.
    pub fn document(&self, name: &str) -> Option<&[u8]> {
        let (stored, if_locked) = match name {
            "policy" => (&self.policy, None),
            "notification" => (&self.notification, None),
            "lifecycle" => (&self.lifecycle, None),
            "object-lock" => (&self.lock, Some(LOCK_ENABLED)),
            "versioning" => (&self.versioning, Some(VERSIONING_ENABLED)),
            "encryption" => (&self.encryption, None),
            "tagging" => (&self.tagging, None),
            "quota" => (&self.quota, None),
            "replication" => (&self.replication, None),
            _ => return None,
        };
        let stored = stored.as_ref().map(|it| &it[..]).filter(|it| !it.is_empty());
        stored.or(if_locked.filter(|_| self.has_old_lock).map(str::as_bytes))
    }
}

/// By subsystem and target.
type ServerSettings = BTreeMap<String, BTreeMap<String, Option<Vec<Setting>>>>;

#[derive(Deserialize)]
struct Setting {
    key: String,
    value: String,
}

pub(crate) fn settings_object(bucket: &str) -> String {
    format!("buckets/{bucket}/.metadata.bin")
}

/// Names the object of an error.
pub(crate) fn in_object(name: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| invalid(format!("cannot read {SYSTEM_BUCKET}/{}: {error}", name.escape_debug()))
}

impl Drives {
    /// The stored bytes of one of MinIO's own objects.
    pub(crate) fn read_system_object(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        let Some(object) = self.object(SYSTEM_BUCKET, name) else { return Ok(None) };
        let read = || {
            let current = &object.versions[0];
            let content = current.content.as_ref().map_err(invalid)?;
            let Some(content) = content else { return Ok(None) };
            // It may be a user or a policy that was removed.
            if current.elected.is_tied && name.starts_with("config/iam/") {
                return Err(invalid("as many drives lack it as have it"));
            }
            if content.size > MAX_OBJECT_BYTES {
                return Err(invalid("it has more than 16 MiB"));
            }
            let mut bytes = Vec::new();
            for (part, size) in content.part_sizes.iter().enumerate() {
                for piece in data::read_part(self, &object, 0, part, 0..*size)? {
                    bytes.extend(piece?);
                }
            }
            Ok(Some(bytes))
        };
        read().map_err(in_object(name))
    }

    /// The JSON of an object below `config`, which is encrypted if MinIO has a key. No error quotes it.
    pub(crate) fn read_json<T: serde::de::DeserializeOwned>(
        &self,
        name: &str,
    ) -> io::Result<Option<T>> {
        let Some(stored) = self.read_system_object(name)? else { return Ok(None) };
        MasterKey::open_file(self.master_key.as_ref(), name, stored)
            .and_then(|json| {
                serde_json::from_slice(&json).map_err(|_| invalid("it has an unknown form"))
            })
            .map_err(in_object(name))
    }

    /// The settings of a bucket. One that was made with `mkdir` has none.
    ///
    /// # Errors
    /// The drives do not prove them.
    pub fn bucket_settings(&self, bucket: &str) -> io::Result<BucketSettings> {
        let name = settings_object(bucket);
        match self.read_system_object(&name)? {
            Some(bytes) => decode(bytes.get(4..).unwrap_or_default())
                .map(BucketSettings::without_private_elements)
                .map_err(in_object(&name)),
            None => Ok(BucketSettings::default()),
        }
    }

    /// What `mc admin config set` has stored, under the names of MinIO's variables. Empty values are left out.
    ///
    /// # Errors
    /// The settings cannot be read or decrypted.
    pub fn server_settings(&self) -> io::Result<BTreeMap<String, String>> {
        let stored: ServerSettings = self.read_json("config/config.json")?.unwrap_or_default();
        let mut variables = BTreeMap::new();
        for (subsystem, targets) in stored {
            for (target, settings) in targets {
                let suffix = if target == "_" { String::new() } else { format!("_{target}") };
                for Setting { key, value } in settings.into_iter().flatten() {
                    let name = format!("MINIO_{subsystem}_{key}").to_ascii_uppercase() + &suffix;
                    variables.extend((!value.is_empty()).then_some((name, value)));
                }
            }
        }
        Ok(variables)
    }
}
