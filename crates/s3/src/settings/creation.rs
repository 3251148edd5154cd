//! The settings that CreateBucket asks for.

use super::{Document, Ownership, PublicAccess, Settings, ownership, tags};
use crate::{Code, Error, Result, access::acl, xml::Element};
use http::HeaderMap;
use model::{AccountName, Container, Grant, Tags};

/// The settings that CreateBucket asks for.
#[derive(Debug)]
pub struct Creation {
    /// The access list, unless it is private.
    pub acl: Option<Vec<Grant>>,
    /// Whether object lock is on.
    pub lock: bool,
    ownership: Option<Ownership>,
    tags: Option<Tags>,
}

impl Creation {
    /// Reads a request of `owner` to a gateway in `region`.
    pub fn parse(
        headers: &HeaderMap,
        body: &[u8],
        owner: &AccountName,
        region: &str,
    ) -> Result<Self> {
        if headers.get("x-amz-bucket-namespace").is_some_and(|name| name != "global") {
            return Err(Error::not_implemented("bucket namespaces of accounts"));
        }
        let truth = |text: &str| text.to_ascii_lowercase().parse().ok();
        let lock = header(headers, "x-amz-bucket-object-lock-enabled", truth, "true or false")?;
        Ok(Self {
            acl: acl::from_headers(headers, owner, owner)?.and_then(|it| acl::stored(it, owner)),
            lock: lock.unwrap_or(false),
            ownership: header(
                headers,
                "x-amz-object-ownership",
                Ownership::named,
                ownership::CHOICE,
            )?,
            tags: read_body(body, region)?.filter(|tags| !tags.is_empty()),
        })
    }

    /// The actions that the caller needs besides `s3:CreateBucket`.
    pub fn actions(&self) -> impl Iterator<Item = &'static str> {
        let actions = [
            (self.acl.is_some(), "s3:PutBucketAcl"),
            (self.lock, "s3:PutBucketObjectLockConfiguration"),
            (self.lock, "s3:PutBucketVersioning"),
            (self.ownership.is_some(), "s3:PutBucketOwnershipControls"),
            (self.tags.is_some(), "s3:TagResource"),
        ];
        actions.into_iter().filter_map(|(is_needed, action)| is_needed.then_some(action))
    }

    /// The documents of the new bucket, those that restrict first. A `private` bucket has AWS's
    /// defaults of 2023.
    pub fn documents(&self, owner: &AccountName, private: bool) -> Result<Vec<Document>> {
        let ownership = self.ownership.or(private.then_some(Ownership::BucketOwnerEnforced));
        ownership.unwrap_or_default().check_acl(self.acl.as_deref(), owner)?;
        if private && self.acl.as_deref().is_some_and(acl::is_public) {
            return Err(Code::InvalidBucketAclWithBlockPublicAccessError.because(
                "New buckets block public access. Create the bucket, then delete that block.",
            ));
        }
        let documents = [
            private.then_some(Document::PublicAccess(PublicAccess::BLOCKED)),
            ownership.map(Document::Ownership),
            self.tags.clone().map(Document::Tags),
            self.acl.clone().map(Document::Acl),
        ];
        Ok(documents.into_iter().flatten().collect())
    }

    /// Refuses to confirm a bucket of the caller that has other settings than these.
    pub fn check_existing(&self, container: &Container, settings: &Settings) -> Result<()> {
        if self.acl != settings.acl {
            let message = "Your account has this bucket already, with another access list.";
            return Err(Code::BucketAlreadyExists.because(message));
        }
        if (self.lock && container.lock.is_none())
            || self.ownership.is_some_and(|it| it != settings.ownership.unwrap_or_default())
            || (self.tags.is_some() && self.tags != settings.tags)
        {
            let message = "Your account has this bucket already, with other settings.";
            return Err(Code::BucketAlreadyOwnedByYou.because(message));
        }
        Ok(())
    }
}

fn header<T>(
    headers: &HeaderMap,
    name: &str,
    read: impl Fn(&str) -> Option<T>,
    choice: &str,
) -> Result<Option<T>> {
    let odd = || Code::InvalidArgument.because(format!("{name} must be {choice}."));
    headers.get(name).map(|value| value.to_str().ok().and_then(read).ok_or_else(odd)).transpose()
}

/// Checks the region, and gives the tags.
fn read_body(body: &[u8], region: &str) -> Result<Option<Tags>> {
    if body.trim_ascii().is_empty() {
        return Ok(None);
    }
    let root = Element::parse(body)?;
    if root.child("Location")?.or(root.child("Bucket")?).is_some() {
        return Err(Error::not_implemented("directory buckets"));
    }
    root.named("CreateBucketConfiguration")?.only(&["LocationConstraint", "Tags"])?;
    if root.text_of("LocationConstraint")?.is_some_and(|it| !["", region].contains(&it.trim())) {
        let message = format!("The only region is {region}. Name it, or name none.");
        return Err(Code::InvalidLocationConstraint.because(message));
    }
    root.child("Tags")?.map(|set| tags::from_set(set, tags::MOST_OF_BUCKET)).transpose()
}
