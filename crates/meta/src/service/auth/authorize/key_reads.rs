//! Hides from an access key what S3 would not tell it: that an object is missing, and the metadata of uploads.

use super::{CallResource, UserCall, bucket::BucketDecider};
use crate::{
    consensus::partition::RequestError,
    service::auth::{
        caller::{AuthorizedUser, denial},
        needs::{Need, Scope},
        rights_cache::MAX_AGE,
    },
};
use model::{Action, Error, ErrorKind, Protocol, Subject, Which};
use proto::{
    RawResponse,
    v1::{self, listed_upload},
};
use s3::access::{AccessRequest, ConditionContext, Decision, ObjectFacts, follows_minio};
use std::any::Any;
use tonic::Status;

/// The one error for an object that is missing, and for one whose tags or owner forbid the call.
fn missing_or_denied(name: &str) -> Error {
    let message = format!(
        "the access key may not access the object {name}, or that does not exist: to tell which, \
         the key needs s3:ListBucket"
    );
    Error::new(ErrorKind::Denied, Subject::Request, message)
}

/// Whether a handler reports that its object is missing, by an error or with a delete marker.
fn reports_missing(result: &Result<RawResponse, Status>) -> bool {
    let response: &dyn Any = match result {
        Ok(response) => &**response.get_ref(),
        Err(status) => {
            let Error { kind, subject, .. } = proto::from_status(status);
            return (kind, subject) == (ErrorKind::NotFound, Subject::Object);
        }
    };
    let located = || response.downcast_ref::<v1::LocateResponse>()?.object.as_ref();
    let object = response.downcast_ref::<v1::Object>().or_else(located);
    object.and_then(|object| object.entry.as_ref()).is_some_and(|entry| entry.marker)
}

/// The multipart uploads in a response.
fn uploads_in(response: &mut dyn Any) -> Vec<&mut v1::Upload> {
    if response.is::<v1::ListPartsResponse>() {
        let page = response.downcast_mut::<v1::ListPartsResponse>();
        return Vec::from_iter(page.and_then(|page| page.upload.as_mut()));
    }
    let Some(page) = response.downcast_mut::<v1::ListUploadsResponse>() else { return Vec::new() };
    let uploads = page.items.iter_mut().filter_map(|listed| match &mut listed.item {
        Some(listed_upload::Item::Entry(upload)) => Some(upload),
        _ => None,
    });
    uploads.collect()
}

impl UserCall<'_> {
    /// The object whose absence the call must not reveal to a key that cannot list it. A read that has begun must learn
    /// that its version is gone. S3's conditional writes and deletions reveal an absence too.
    fn looked_up_object(&self) -> Option<&str> {
        let Scope::Object(name, which) = self.needs.actions.first()?.scope else { return None };
        let looks_up = match self.call.rpc.name {
            "GetDataKey" => which.number().is_none(),
            "ShowObject" | "ShowRevision" | "Locate" | "LocateRevision" => true,
            "UpdateObject" | "DescribeObject" | "LockObject" | "CreateShareLink" => true,
            _ => false,
        };
        looks_up.then_some(name)
    }

    /// Rejects or filters the result of a call with an access key.
    pub(in crate::service::auth) async fn filter_for_key(
        &self,
        user: &AuthorizedUser,
        resource: Option<&CallResource>,
        result: &mut Result<RawResponse, Status>,
    ) -> Result<(), RequestError> {
        let Some(CallResource { account, bucket: Some(name) }) = resource else { return Ok(()) };
        let missing = self.looked_up_object().filter(|_| reports_missing(result));
        let uploads = match result {
            Ok(response) => uploads_in(&mut **response.get_mut()),
            Err(_) => Vec::new(),
        };
        if missing.is_none() && uploads.is_empty() {
            return Ok(());
        }
        let bucket = self.bucket_in_any_set(account, name.clone(), MAX_AGE).await?;
        let decider = self.decider(user, account, &bucket);
        if let Some(name) = missing.filter(|name| decider.hides_missing(name)) {
            return Err(missing_or_denied(name).into());
        }
        uploads.into_iter().for_each(|upload| decider.hide_metadata(upload));
        Ok(())
    }
}

impl BucketDecider<'_> {
    /// As in S3, only a key that may list a name learns that it is missing, or under MinIO's rules one that may read.
    fn hides_missing(&self, name: &str) -> bool {
        let context = ConditionContext { protocol: Protocol::S3, ..self.user.context() };
        self.has_access_key()
            && !follows_minio(&context, self.account, &self.bucket.settings)
            && self.check(&Need::new(Action::ListBucket, Scope::Listing(name))).is_err()
    }

    /// The error for a denied request. If the caller must not learn whether the object exists, this is the error that a
    /// missing object would cause.
    pub(super) fn denial(&self, request: &AccessRequest<'_>, decision: Decision<'_>) -> Error {
        let Some(key) = request.key.filter(|key| self.hides_missing(key.as_str())) else {
            return denial(request.action, decision);
        };
        let if_missing = self.explain(&AccessRequest { facts: ObjectFacts::missing(), ..*request });
        if if_missing.is_allowed() {
            missing_or_denied(key.as_str())
        } else {
            denial(request.action, if_missing)
        }
    }

    /// S3 shows the metadata of an upload only after its completion, to those who may read the object.
    fn hide_metadata(&self, upload: &mut v1::Upload) {
        let read = Need::new(Action::GetObject, Scope::Object(&upload.object, Which::Current));
        let is_foreign = upload.protection.as_ref().is_some_and(|stored| stored.owner.is_some());
        if (is_foreign || self.check(&read).is_err())
            && let Some(description) = &mut upload.description
        {
            description.media_type.clear();
            description.headers.clear();
            description.properties.clear();
        }
    }
}
