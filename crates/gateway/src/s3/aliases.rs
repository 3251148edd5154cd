//! The version IDs that imported versions had in another store. S3 shows and accepts only such an *alias*, never the
//! number behind it, so that policies compare one spelling. Handlers work with numbers.
//!
//! The look-ups precede authorization. So an unknown ID is no error here, but selects a version that does not exist.

use crate::{
    http::headers,
    objects::{cluster_access::ClusterAccess, gateway::Gateway},
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error, S3Result},
        response,
    },
};
use client::{ObjectName, Version, Which, admin::Replication, types::VersionId};
use model::Action;
use s3::{operation::Operation, version};

/// Above the number of every version.
const NO_VERSION: Version = Version(u64::MAX / 2);

const MAX_ALIAS_BYTES: usize = 1024;

/// Marks a listing's marker as a number, since an alias can look like one.
const POSITION: &str = "position-";

const HEADER: &str = "x-amz-version-id";

/// The aliases of a bucket.
pub struct Aliases(Replication);

impl Aliases {
    /// `None` if the bucket has no aliases.
    pub fn of(gateway: &Gateway, bucket: &S3Bucket) -> Option<Self> {
        bucket.may_have_aliases().then(|| {
            let access = ClusterAccess::of_gateway(gateway);
            Self(access.client().replication(bucket.account(), bucket.name()))
        })
    }

    /// The version that each ID selects. The IDs must pass [`may_be_alias`].
    pub async fn select_all(&self, ids: &[(ObjectName, String)]) -> Result<Vec<Which>> {
        let mut versions = self.0.resolve_aliases(ids).await?;
        let (mut indexes, mut numbered) = (Vec::new(), Vec::new());
        for (index, (key, id)) in ids.iter().enumerate() {
            if let (None, Some(number)) = (versions[index], version::number(id)) {
                indexes.push(index);
                numbered.push((key.clone(), number));
            }
        }
        let aliases = self.0.aliases(&numbered).await?;
        for ((index, (_, number)), alias) in indexes.into_iter().zip(numbered).zip(aliases) {
            versions[index] = alias.is_none().then_some(number);
        }
        Ok(versions.into_iter().map(|found| Which::Number(found.unwrap_or(NO_VERSION))).collect())
    }

    /// The alias of each version that has one.
    pub async fn of_versions(&self, all: &[(ObjectName, Version)]) -> Result<Vec<Option<String>>> {
        Ok(self.0.aliases(all).await?)
    }
}

/// Whether an ID needs a look-up in a bucket with aliases.
pub fn may_be_alias(id: &str) -> bool {
    id != "null" && (1..=MAX_ALIAS_BYTES).contains(&id.len()) && !id.contains(char::is_control)
}

/// The version that an ID selects, or the current one without an ID.
pub async fn select(
    gateway: &Gateway,
    bucket: &S3Bucket,
    key: &ObjectName,
    id: Option<&str>,
) -> Result<Which> {
    let Some((id, aliases)) = id.filter(|id| may_be_alias(id)).zip(Aliases::of(gateway, bucket))
    else {
        return Ok(version::parse(id)?);
    };
    Ok(Box::pin(aliases.select_all(&[(key.clone(), id.to_owned())])).await?[0])
}

/// A version's ID as clients see it.
pub async fn shown_id(
    gateway: &Gateway,
    bucket: &S3Bucket,
    key: &ObjectName,
    number: Version,
) -> Result<String> {
    let alias = match Aliases::of(gateway, bucket) {
        Some(aliases) => aliases.of_versions(&[(key.clone(), number)]).await?.pop().flatten(),
        None => None,
    };
    Ok(alias.unwrap_or_else(|| version::text(VersionId::Number(number))))
}

/// Replaces the number in a response's version ID header by its alias.
pub async fn show(call: &S3Call, bucket: &S3Bucket, mut outcome: S3Result) -> S3Result {
    let reported = match &outcome {
        Ok(response) => response::version(response.headers()),
        Err(S3Error(error)) => {
            error.headers.iter().find(|(name, _)| *name == HEADER).map(|(_, id)| id.as_str())
        }
    };
    // A write reports a new version, and a delete a new marker or the requested ID.
    let is_final =
        call.action() == Action::PutObject || call.route.operation == Operation::DeleteObject;
    let Some(number) = reported.and_then(version::number).filter(|_| !is_final) else {
        return outcome;
    };
    let id = match call.query.get("versionId") {
        Some(id) => id.to_owned(),
        None => shown_id(&call.gateway, bucket, call.key()?, number).await?,
    };
    match &mut outcome {
        Ok(response) => headers::set(response.headers_mut(), HEADER, &id),
        Err(S3Error(error)) => {
            error.headers.retain(|(name, _)| *name != HEADER);
            error.headers.push((HEADER, id));
        }
    }
    outcome
}

/// The `NextVersionIdMarker` after a version. It has the number even for an alias or the null version, and so still
/// marks the position if that version is deleted.
pub fn marker(number: Version, has_aliases: bool) -> String {
    let prefix = if has_aliases { POSITION } else { "" };
    format!("{prefix}{}", version::text(VersionId::Number(number)))
}

/// Parses `version-id-marker`. After an alias that no longer exists, the object is listed again from its start.
pub async fn parse_marker(
    gateway: &Gateway,
    bucket: &S3Bucket,
    key: &str,
    id: &str,
) -> Result<Which> {
    if let Some(number) = id.strip_prefix(POSITION).and_then(version::number) {
        return Ok(Which::Number(number));
    }
    let aliases = Aliases::of(gateway, bucket).filter(|_| may_be_alias(id));
    let Some((aliases, key)) = aliases.zip(key.parse().ok()) else {
        return Ok(version::parse(Some(id))?);
    };
    let found = aliases.0.resolve_aliases(&[(key, id.to_owned())]).await?.pop().flatten();
    Ok(Which::Number(found.or(version::number(id)).unwrap_or(NO_VERSION)))
}
