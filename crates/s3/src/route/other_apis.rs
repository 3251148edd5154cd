//! Non-S3 requests on the S3 port: health checks, and other APIs of MinIO and AWS. Their paths are valid
//! object paths too, so they must not shadow a bucket's objects.

use super::names::hosted_bucket;
use crate::query::Query;
use http::{HeaderMap, Method, Uri, header};

/// Begins the paths of the admin API. No bucket's name begins with an underscore.
pub const ADMIN_API_PATH: &str = "/_cairn/admin/v1/";

const ADMIN: &str = "this call of MinIO's admin API: use `cairn user --help`, `cairn key --help`, `cairn bucket set --help` and `cairn cluster \
 status`";
const METRICS: &str = "MinIO's metrics API: scrape /metrics on each daemon's own port";

/// The path prefixes of other APIs.
const APIS: [(&str, &str); 6] = [
    ("/minio/admin/v", ADMIN),
    ("/minio/kms/v", "KMS"),
    ("/minio/metrics/v3", METRICS),
    ("/minio/prometheus/metrics", METRICS),
    ("/minio/v2/metrics/", METRICS),
    ("/v20180820/", "the S3 Control API"),
];

/// Words in the paths of MinIO's admin API, with the commands that do the same. The first match counts.
const ADMIN_COMMANDS: [(&str, &str); 15] = [
    (
        "service-account",
        "this call of MinIO's admin API: use `cairn key create USER`, `list`, `set` or `delete`",
    ),
    ("access-key", "this call of MinIO's admin API: use `cairn key list`"),
    (
        "group",
        "this call of MinIO's admin API: use `cairn iam group create NAME`, and `cairn iam user set NAME --join GROUP`",
    ),
    (
        "user",
        "this call of MinIO's admin API: use `cairn user create USER --role ROLE`, `list`, `show`, `set` or `delete`",
    ),
    (
        "quota",
        "this call of MinIO's admin API: use `cairn bucket set BUCKET --quota SIZE` or `cairn bucket show BUCKET`",
    ),
    ("usage", "this call of MinIO's admin API: use `cairn usage`"),
    ("import-iam", "this call of MinIO's admin API: use `cairn import --help`"),
    ("heal", "this call of MinIO's admin API: use `cairn cluster health`"),
    ("trace", "this call of MinIO's admin API: use `cairn trace`"),
    ("rebalance", "this call of MinIO's admin API: use `cairn rebalance`"),
    ("decommission", "this call of MinIO's admin API: use `cairn host drain HOST`"),
    ("replication", "this call of MinIO's admin API: use `cairn replication --help`"),
    ("remote-target", "this call of MinIO's admin API: use `cairn remote --help`"),
    ("kms", "this call of MinIO's admin API: use `cairn kms --help`"),
    ("info", "this call of MinIO's admin API: use `cairn cluster status`"),
];

/// A call of MinIO's admin API that Cairn serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the paths below name the calls")]
pub enum MinioCall {
    AddUser,
    UserInfo,
    ListUsers,
    SetUserStatus,
    RemoveUser,
    AddPolicy,
    PolicyInfo,
    ListPolicies,
    RemovePolicy,
    AttachPolicy,
    DetachPolicy,
    SetPolicy,
    AddServiceAccount,
    ServiceAccountInfo,
    ListServiceAccounts,
    DeleteServiceAccount,
    Info,
}

impl MinioCall {
    fn of(method: &Method, path: &str) -> Option<Self> {
        Some(match (method.as_str(), path.strip_prefix("/minio/admin/v3/")?) {
            ("PUT", "add-user") => Self::AddUser,
            ("GET", "user-info") => Self::UserInfo,
            ("GET", "list-users") => Self::ListUsers,
            ("PUT", "set-user-status") => Self::SetUserStatus,
            ("DELETE", "remove-user") => Self::RemoveUser,
            ("PUT", "add-canned-policy") => Self::AddPolicy,
            ("GET", "info-canned-policy") => Self::PolicyInfo,
            ("GET", "list-canned-policies") => Self::ListPolicies,
            ("DELETE", "remove-canned-policy") => Self::RemovePolicy,
            ("POST", "idp/builtin/policy/attach") => Self::AttachPolicy,
            ("POST", "idp/builtin/policy/detach") => Self::DetachPolicy,
            ("PUT", "set-user-or-group-policy") => Self::SetPolicy,
            ("PUT", "add-service-account") => Self::AddServiceAccount,
            ("GET", "info-service-account" | "info-access-key") => Self::ServiceAccountInfo,
            ("GET", "list-service-accounts") => Self::ListServiceAccounts,
            ("DELETE", "delete-service-account") => Self::DeleteServiceAccount,
            ("GET", "info") => Self::Info,
            _ => return None,
        })
    }
}

/// The kind of a health check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthProbe {
    /// Whether the gateway runs.
    Live,
    /// Whether the gateway also reaches the metadata nodes.
    Ready,
    /// Like `Ready`, and whether enough volumes are up to serve reads.
    Read,
    /// Like `Ready`, and whether enough volumes accept chunks to serve writes.
    Write,
}

/// A request that is not, or may not be, an S3 request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtherApi {
    /// A health check. Signed requests never count as one.
    Health(HealthProbe),
    /// A call of STS or IAM, or of S3 Control's tags, whose errors have the same format.
    Sts,
    /// A call of the admin API.
    Admin,
    /// A call of MinIO's admin API, from one of its clients.
    Minio(MinioCall),
    /// A call of this unsupported feature.
    Unsupported(&'static str),
    /// Like `Unsupported`, unless the path is in an existing bucket.
    UnsupportedOrObject(&'static str),
}

impl OtherApi {
    /// Classifies a request to a gateway with these `domains`; `None` for an ordinary S3 request.
    pub fn of(method: &Method, uri: &Uri, headers: &HeaderMap, domains: &[String]) -> Option<Self> {
        let text =
            |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let query = || Query::parse(uri.query().unwrap_or_default()).unwrap_or_default();
        if let Some(&(_, api)) = APIS.iter().find(|(start, _)| uri.path().starts_with(start)) {
            if uri.path().starts_with("/v20180820/tags/")
                && headers.contains_key("x-amz-account-id")
            {
                return Some(Self::Sts);
            }
            let api = admin_command(uri.path()).unwrap_or(api);
            let is_admin_client = text(header::USER_AGENT).contains("madmin-go");
            if is_admin_client && let Some(call) = MinioCall::of(method, uri.path()) {
                return Some(Self::Minio(call));
            }
            return Some(if is_admin_client {
                Self::Unsupported(api)
            } else {
                Self::UnsupportedOrObject(api)
            });
        }
        let kind = match uri.path() {
            "/" if query().has("Action") => Self::Sts,
            "/" if method == Method::POST && text(header::CONTENT_TYPE).contains("urlencoded") => {
                Self::Sts
            }
            "/health/live" | "/minio/health/live" => Self::Health(HealthProbe::Live),
            "/health/ready" | "/minio/health/ready" => Self::Health(HealthProbe::Ready),
            "/minio/health/cluster" if query().get("maintenance") == Some("true") => {
                Self::Unsupported(
                    "MinIO's check for maintenance: use `cairn cluster health --may-stop HOST`",
                )
            }
            "/minio/health/cluster" => Self::Health(HealthProbe::Write),
            "/minio/health/cluster/read" => Self::Health(HealthProbe::Read),
            path if path.starts_with(ADMIN_API_PATH) => Self::Admin,
            _ => return None,
        };
        let is_check = matches!(*method, Method::GET | Method::HEAD)
            && text(header::AUTHORIZATION).is_empty()
            && !query().is_presigned();
        let is_hosted = hosted_bucket(text(header::HOST), domains).is_some();
        (!is_hosted && (matches!(kind, Self::Sts | Self::Admin) || is_check)).then_some(kind)
    }
}

fn admin_command(path: &str) -> Option<&'static str> {
    let call = path.strip_prefix("/minio/admin/")?;
    ADMIN_COMMANDS.iter().find(|(word, _)| call.contains(word)).map(|(_, advice)| *advice)
}
