//! Reads a bucket's settings at the source.

use crate::{
    report::BucketReport,
    rights::policy,
    source::{Attributes, Bucket, Dialect, documents, swift::INTERNAL},
    witness::Checksum,
};
use bytes::Bytes;
use http::Method;
use model::{ContainerLock, Properties, Versioning};
use provider::api::{ApiError, ApiErrorKind, ApiRequest, ApiResult, MAX_XML_BYTES};
use s3::xml::XmlElement;
use std::cell::RefCell;

/// The subresources that are copied. A replica runs no lifecycle rule. The policy comes late, because it may deny the
/// others, and the public access block after it, because it may reject the policy.
pub const DOCUMENTS: [&str; 7] =
    ["cors", "website", "tagging", "encryption", "lifecycle", "policy", "publicAccessBlock"];

const SSE_S3: &str = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
    <SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";

/// The note for a source with a default KMS key.
pub const BECOMES_SSE_S3: &str = "the default encryption becomes SSE-S3, in place of SSE-KMS";

/// The settings of a bucket.
pub struct Settings {
    pub versioning: Versioning,
    pub lock: Option<ContainerLock>,
    /// Those of [`DOCUMENTS`] that could be read, with their content if they are set.
    pub documents: Vec<(&'static str, Option<Bytes>)>,
    /// A Swift container's metadata.
    pub properties: Properties,
    /// The quotas, which could obstruct the import and are therefore set last: MinIO's, and Swift's properties.
    pub quotas: (Option<u64>, Properties),
    /// A checksum of all these, as the source has them.
    pub checksum: Checksum,
}

impl Settings {
    /// Reads the settings, and reports those that cannot be copied.
    pub async fn read(bucket: &mut Bucket, report: &RefCell<BucketReport>) -> ApiResult<Self> {
        let mut settings = Self {
            versioning: Versioning::OFF,
            lock: None,
            documents: Vec::new(),
            properties: Properties::new(),
            quotas: Default::default(),
            checksum: Checksum::default(),
        };
        let response = bucket.head().await?;
        if bucket.store.dialect == Dialect::Swift {
            settings.read_swift(&response, &mut report.borrow_mut())?;
        } else {
            settings.read_versioning(bucket, report).await?;
            settings.read_lock(bucket, report).await?;
            settings.read_documents(bucket, report).await?;
            report_unsupported(bucket, report).await;
        }
        bucket.has_versions = settings.versioning.has_ids();
        let Self { versioning, lock, properties, quotas, documents, checksum } = &mut settings;
        checksum.add((versioning, lock, properties, quotas));
        for (name, content) in documents {
            checksum.add((name, content.as_deref().map(canonical)));
        }
        Ok(settings)
    }

    async fn read_versioning(
        &mut self,
        bucket: &Bucket,
        report: &RefCell<BucketReport>,
    ) -> ApiResult<()> {
        let read = document(bucket, "versioning").await.map_err(|error| ApiError {
            message: format!("{} (GetBucketVersioning)", error.message.trim_end_matches('.')),
            ..error
        });
        if let Some(xml) = read? {
            let root = XmlElement::parse(&xml)?;
            self.versioning = match root
                .named("VersioningConfiguration")?
                .text_of("Status")?
                .unwrap_or_default()
                .trim()
            {
                "Enabled" => Versioning::Unlimited,
                "Suspended" => Versioning::Paused,
                "" => Versioning::OFF,
                other => return Err(ApiError::malformed(format!("versioning is {other}"))),
            };
            let is_off = |option: &&XmlElement| {
                option.name == "Status" || ["Disabled", "false"].contains(&option.text.trim())
            };
            if let Some(option) = root.children.iter().find(|option| !is_off(option)) {
                report
                    .borrow_mut()
                    .bucket_differs(format!("versioning: {} is not supported", option.name));
            }
        }
        Ok(())
    }

    async fn read_lock(
        &mut self,
        bucket: &Bucket,
        report: &RefCell<BucketReport>,
    ) -> ApiResult<()> {
        let differs = |reason: String| report.borrow_mut().bucket_differs(reason);
        let root = match document(bucket, "object-lock").await {
            Ok(Some(xml)) => XmlElement::parse(&xml).map_err(ApiError::from),
            Ok(None) => return Ok(()),
            Err(error) if error.kind == ApiErrorKind::Unreachable => return Err(error),
            Err(error) => Err(error),
        };
        let root = match root {
            Ok(root) => root,
            Err(error) => {
                differs(format!("object-lock cannot be read: {error}"));
                return Ok(());
            }
        };
        let is_off = |child: &XmlElement| {
            child.children.is_empty() && ["", "Disabled"].contains(&child.text.trim())
        };
        if root.children.iter().all(is_off) {
            return Ok(());
        }
        self.lock = Some(s3::settings::lock::from_xml(&root).unwrap_or_else(|error| {
            differs(format!("object-lock is copied only in part: {}", error.message));
            documents::known_lock(root.clone())
        }));
        Ok(())
    }

    async fn read_documents(
        &mut self,
        bucket: &Bucket,
        report: &RefCell<BucketReport>,
    ) -> ApiResult<()> {
        let note = |text: &str| report.borrow_mut().notes.push(text.to_owned());
        let unreadable = |name: &str, error: ApiError| {
            report.borrow_mut().bucket_differs(format!("{name} cannot be read: {error}"))
        };
        for name in DOCUMENTS {
            let content = document(bucket, name).await;
            match content.map(|content| in_cairns_form(name, content?, &note)) {
                Ok(Some(xml))
                    if name == "encryption"
                        && String::from_utf8_lossy(&xml).contains(">aws:kms") =>
                {
                    note(BECOMES_SSE_S3);
                    self.documents.push((name, Some(SSE_S3.into())));
                }
                Ok(content) => self.documents.push((name, content)),
                Err(error) if error.kind == ApiErrorKind::Unreachable => return Err(error),
                Err(error) => unreadable(name, error),
            }
        }
        let mut unread = Vec::new();
        for name in ["notification", "replication", "acl"] {
            let content = document(bucket, name).await;
            unread.extend(content.as_ref().is_err_and(may_hide_setting).then_some(name));
            let Ok(Some(xml)) = content else { continue };
            let root = XmlElement::parse(&xml).unwrap_or_default();
            let is_set = root
                .all("AccessControlList")
                .next()
                .map_or(!root.children.is_empty(), |grants| grants.children.len() > 1);
            if is_set {
                note(&format!("the {name} configuration is not copied"));
            }
        }
        report_unread(&unread, report);
        if bucket.store.dialect == Dialect::Minio {
            match bucket.quota().await {
                Ok(quota) => self.quotas.0 = quota,
                Err(error) if error.status == 403 => {
                    note("the key may not read the quota, so none is copied")
                }
                Err(error) => unreadable("the quota", error),
            }
        }
        Ok(())
    }

    fn read_swift(
        &mut self,
        response: &provider::api::ApiResponse,
        report: &mut BucketReport,
    ) -> ApiResult<()> {
        let metadata = Attributes::with_metadata(&response.headers, "x-container-meta-")
            .description
            .properties;
        (self.quotas.1, self.properties) =
            metadata.into_iter().partition(|(name, _)| name.starts_with("quota-"));
        let headers = [
            "x-versions-enabled",
            "x-versions-location",
            "x-history-location",
            "x-container-read",
            "x-container-write",
            "x-container-sync-to",
        ];
        for (name, value) in
            headers.into_iter().filter_map(|name| Some((name, response.header(name)?)))
        {
            let value = match name {
                "x-versions-enabled" => {
                    let is_enabled = value.eq_ignore_ascii_case("true");
                    self.versioning =
                        if is_enabled { Versioning::Unlimited } else { Versioning::Paused };
                    is_enabled.to_string()
                }
                "x-versions-location" | "x-history-location" => {
                    s3::query::unescape(value)?.into_owned()
                }
                // The names in any other ACL may belong to other people here.
                "x-container-read"
                    if value
                        .split(',')
                        .all(|item| item.starts_with(".r:") || item == ".rlistings") =>
                {
                    value.to_owned()
                }
                _ => {
                    report.bucket_differs(format!("{name} is not copied: {value}"));
                    continue;
                }
            };
            self.properties.insert(format!("{INTERNAL}{name}"), value);
        }
        Ok(())
    }
}

/// A text that is the same for each order of a document's elements. MinIO writes tags and actions in a random one.
fn canonical(document: &[u8]) -> String {
    fn of_xml(element: &XmlElement) -> String {
        let mut children = Vec::from_iter(element.children.iter().map(of_xml));
        children.sort();
        format!("{}{:?}({})", element.name, element.text, children.concat())
    }
    match (serde_json::from_slice(document), XmlElement::parse(document)) {
        (Ok(json), _) => policy::sorted(&json).to_string(),
        (_, Ok(root)) => of_xml(&root),
        _ => String::from_utf8_lossy(document).into_owned(),
    }
}

/// A document as Cairn accepts it; `None` if it sets nothing.
fn in_cairns_form(name: &str, content: Bytes, note: &dyn Fn(&str)) -> Option<Bytes> {
    match name {
        "publicAccessBlock" => documents::public_access_block(content),
        "tagging" => {
            let mut root = XmlElement::parse(&content).unwrap_or_default();
            if !documents::remove_system_tags(&mut root) {
                return Some(content);
            }
            note("bucket tags that begin with aws: belong to AWS, and are not copied");
            Some(documents::render("Tagging", &root))
        }
        _ => Some(content),
    }
}

/// Reports the settings in use that Cairn lacks. MinIO lacks them too.
async fn report_unsupported(bucket: &Bucket, report: &RefCell<BucketReport>) {
    if bucket.store.dialect == Dialect::Minio {
        return;
    }
    let requests = documents::UNSUPPORTED.map(|name| document(bucket, name));
    let mut unread = Vec::new();
    for (name, content) in
        documents::UNSUPPORTED.into_iter().zip(futures::future::join_all(requests).await)
    {
        unread.extend(content.as_ref().is_err_and(may_hide_setting).then_some(name));
        // Stores reject the requests that they do not know with any status.
        let Ok(Some(xml)) = content else { continue };
        let root = XmlElement::parse(&xml).unwrap_or_default();
        if documents::is_in_use(&root) {
            report.borrow_mut().bucket_differs(format!("{name} is not supported"));
        }
    }
    report_unread(&unread, report);
}

/// Whether a setting may be in use although the request for it failed.
fn may_hide_setting(error: &ApiError) -> bool {
    error.status == 403 || error.is_transient()
}

fn report_unread(names: &[&str], report: &RefCell<BucketReport>) {
    const UNREAD: &str = "settings that could not be read";
    if names.is_empty() {
        return;
    }
    let mut report = report.borrow_mut();
    report.notes.push(format!("{UNREAD}, and are not copied: {}", names.join(", ")));
    if !report.not_compared.contains(&UNREAD) {
        report.not_compared.push(UNREAD);
    }
}

pub async fn encrypts_by_default(bucket: &Bucket) -> ApiResult<bool> {
    Ok(encryption(bucket).await?.contains("<SSEAlgorithm>"))
}

/// The encryption configuration of a bucket in the cluster; empty without one.
pub async fn encryption(bucket: &Bucket) -> ApiResult<String> {
    // A Swift container may have a name that S3 does not serve.
    if s3::route::check_bucket_name(&bucket.name).is_err() {
        return Ok(String::new());
    }
    let xml = document(bucket, "encryption").await?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&xml).into_owned())
}

/// A subresource of a bucket; `None` if it is not set, or if the store lacks the feature.
async fn document(bucket: &Bucket, name: &str) -> ApiResult<Option<Bytes>> {
    match bucket
        .store
        .fetch(&|| ApiRequest::object(Method::GET, &bucket.name, "").query(name, ""), MAX_XML_BYTES)
        .await
    {
        // Some stores ignore a parameter that they do not know, and list the bucket.
        Ok(body)
            if body.is_empty()
                || XmlElement::parse(&body).is_ok_and(|root| root.name == "ListBucketResult") =>
        {
            Ok(None)
        }
        Ok(body) => Ok(Some(body)),
        Err(error) if error.is_not_found() || matches!(error.status, 405 | 501) => Ok(None),
        Err(error) => Err(error),
    }
}
