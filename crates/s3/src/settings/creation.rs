//! The settings that CreateBucket asks for.

use super::{BucketSettings, ObjectOwnership, PublicAccess, S3BucketConfig, ownership, tags};
use crate::{Code, Error, Result, access::acl, xml::XmlElement};
use http::HeaderMap;
use model::{AccountName, Action, Container, Grant, Tags};

/// The defaults that AWS has had since 2023, and that `--private-buckets` gives to a new bucket: public access is
/// blocked, and ACLs are disabled.
pub const PRIVATE_DEFAULTS: [S3BucketConfig; 2] = [
    S3BucketConfig::PublicAccess(PublicAccess::BLOCKED),
    S3BucketConfig::Ownership(ObjectOwnership::BucketOwnerEnforced),
];

/// Why a bucket with these defaults cannot be created with a public ACL of Swift.
pub const PUBLIC_SWIFT_ACL: &str = "new buckets block public access: create the bucket without a \
    public ACL, then lift the block with aws s3api delete-public-access-block";

/// The settings that CreateBucket asks for.
#[derive(Debug)]
pub struct CreateBucketParams {
    /// The ACL, unless it is private.
    pub acl: Option<Vec<Grant>>,
    /// Whether object lock is on.
    pub lock: bool,
    ownership: Option<ObjectOwnership>,
    tags: Option<Tags>,
}

impl CreateBucketParams {
    /// Parses a request of `owner`. If `region` is `None`, any location constraint is accepted.
    pub fn parse(
        headers: &HeaderMap,
        body: &[u8],
        owner: &AccountName,
        region: Option<&str>,
    ) -> Result<Self> {
        if headers.get("x-amz-bucket-namespace").is_some_and(|name| name != "global") {
            return Err(Error::not_implemented("per-account bucket namespaces"));
        }
        let parse_bool = |text: &str| text.to_ascii_lowercase().parse().ok();
        let lock =
            header(headers, "x-amz-bucket-object-lock-enabled", parse_bool, "true or false")?;
        Ok(Self {
            acl: acl::from_headers(headers, owner, owner)?
                .and_then(|grants| acl::to_stored_form(grants, owner)),
            lock: lock.unwrap_or(false),
            ownership: header(
                headers,
                "x-amz-object-ownership",
                ObjectOwnership::named,
                ownership::CHOICE,
            )?,
            tags: read_body(body, region)?.filter(|tags| !tags.is_empty()),
        })
    }

    /// The location that a body names. A malformed body names none, and [`parse`](Self::parse) rejects it.
    pub fn location(body: &[u8]) -> Option<String> {
        let root = XmlElement::parse(body).ok()?;
        let location = root.text_of("LocationConstraint").ok()??.trim();
        (!location.is_empty()).then(|| location.to_owned())
    }

    /// The actions that the caller needs besides `s3:CreateBucket`.
    pub fn actions(&self) -> impl Iterator<Item = Action> {
        let actions = [
            (self.acl.is_some(), Action::PutBucketAcl),
            (self.lock, Action::PutBucketObjectLockConfiguration),
            (self.lock, Action::PutBucketVersioning),
            (self.ownership.is_some(), Action::PutBucketOwnershipControls),
            (self.tags.is_some(), Action::TagResource),
        ];
        actions.into_iter().filter_map(|(is_needed, action)| is_needed.then_some(action))
    }

    /// The configurations of the new bucket, restrictive ones first. A `private` bucket gets [`PRIVATE_DEFAULTS`], unless
    /// the request names another ownership.
    pub fn configs(&self, owner: &AccountName, private: bool) -> Result<Vec<S3BucketConfig>> {
        let ownership = self.ownership.or(private.then_some(ObjectOwnership::BucketOwnerEnforced));
        ownership.unwrap_or_default().check_acl(self.acl.as_deref(), owner)?;
        if private && self.acl.as_deref().is_some_and(acl::is_public) {
            return Err(public_acl_error());
        }
        let configs = [
            private.then_some(S3BucketConfig::PublicAccess(PublicAccess::BLOCKED)),
            ownership.map(S3BucketConfig::Ownership),
            self.tags.clone().map(S3BucketConfig::Tags),
            self.acl.clone().map(S3BucketConfig::Acl),
        ];
        Ok(configs.into_iter().flatten().collect())
    }

    /// Rejects a repeated CreateBucket if the existing bucket has other settings.
    pub fn check_existing(&self, container: &Container, settings: &BucketSettings) -> Result<()> {
        if self.acl != settings.acl {
            let message = "Your account already has this bucket, with a different ACL.";
            return Err(Code::BucketAlreadyOwnedByYou.because(message));
        }
        if (self.lock && container.lock.is_none())
            || self
                .ownership
                .is_some_and(|ownership| ownership != settings.ownership.unwrap_or_default())
            || (self.tags.is_some() && self.tags != settings.tags)
        {
            let message = "Your account already has this bucket, with different settings.";
            return Err(Code::BucketAlreadyOwnedByYou.because(message));
        }
        Ok(())
    }
}

/// The rejection of a new bucket with a public ACL.
pub fn public_acl_error() -> Error {
    Code::InvalidBucketAclWithBlockPublicAccessError.because(
        "New buckets block public ACLs. Create the bucket without one, then delete its public access \
         block.",
    )
}

fn header<T>(
    headers: &HeaderMap,
    name: &str,
    read: impl Fn(&str) -> Option<T>,
    choice: &str,
) -> Result<Option<T>> {
    let invalid = || Code::InvalidArgument.because(format!("{name} must be {choice}."));
    headers
        .get(name)
        .map(|value| value.to_str().ok().and_then(read).ok_or_else(invalid))
        .transpose()
}

/// Checks the region, and returns the tags.
fn read_body(body: &[u8], region: Option<&str>) -> Result<Option<Tags>> {
    if body.trim_ascii().is_empty() {
        return Ok(None);
    }
    let root = XmlElement::parse(body)?;
    if root.child("Location")?.or(root.child("Bucket")?).is_some() {
        return Err(Error::not_implemented("directory buckets"));
    }
    root.named("CreateBucketConfiguration")?.only(&["LocationConstraint", "Tags"])?;
    if let (Some(named), Some(region)) = (root.text_of("LocationConstraint")?, region)
        && !["", region].contains(&named.trim())
    {
        let message = format!("The only region is {region}. Specify that region, or none.");
        return Err(Code::InvalidLocationConstraint.because(message));
    }
    root.child("Tags")?.map(|set| tags::from_set(set, tags::MAX_PER_BUCKET)).transpose()
}
