//! Decides one action in a bucket, and looks up the facts that policy conditions test.
//!
//! A `Need` is one action on its `Scope`, such as an object or a prefix. `Needs` has what else the call says, such as
//! the tags of new data. The call is decided as the S3 request with the same effect would be. The user's *base role*,
//! such as reader or admin, allows an action if it has the need's `right` and no policy denies the action.

use crate::{
    consensus::partition::RequestError,
    node::Node,
    service::auth::{
        caller::AuthorizedUser,
        encryption,
        needs::{Need, Needs, NewData, Scope},
        properties::require,
    },
};
use http::{HeaderMap, HeaderValue};
use kvstore::Read;
use model::{
    AccountName, Action, ContainerId, ContainerName, Error, Lookup, Object, ObjectName, PolicyName,
    Right, UploadId, Which,
};
use s3::{
    access::{AccessRequest, Keys, ObjectFacts, has_policies, needs_object_tags},
    operation::Operation,
    query::escape_path,
    settings::BucketSettings,
    storage_class::{STANDARD, StorageClasses},
};
use state::{Failure, read};
use std::sync::Arc;

/// A bucket in a snapshot of its local replica.
pub(super) struct BucketView {
    /// `None` for an action on the account.
    pub(super) name: Option<(ContainerId, ContainerName)>,
    pub(super) settings: Arc<BucketSettings>,
    pub(super) view: Box<dyn Read>,
}

/// Decides the actions of a call in one bucket.
pub(super) struct BucketDecider<'a> {
    pub(super) node: &'a Node,
    pub(super) user: &'a AuthorizedUser,
    /// The highest right of the caller's base role.
    pub(super) reach: Right,
    pub(super) needs: &'a Needs<'a>,
    pub(super) account: &'a AccountName,
    pub(super) bucket: &'a BucketView,
}

impl BucketDecider<'_> {
    /// Rejects a denied action. If no policy applies, the base role alone decides. It must then have both the RPC's
    /// right, which authentication leaves unchecked if a policy could allow the call, and the action's right.
    pub(super) fn check(&self, need: &Need<'_>) -> Result<(), Error> {
        self.check_is_of_s3(need)?;
        if self.goes_beyond_role() {
            self.evaluate_policies(need).map_err(|failure| RequestError::from(failure).into())
        } else if self.reach < self.user.call.rpc.right {
            Err(transport::denied())
        } else {
            require(need.right, self.reach, "this request")
        }
    }

    /// Whether more than the base role decides: a policy, or S3's rules for an access key.
    pub(super) fn goes_beyond_role(&self) -> bool {
        self.has_access_key() || has_policies(&self.user.context(), &self.bucket.settings)
    }

    fn evaluate_policies(&self, need: &Need<'_>) -> Result<(), Failure> {
        // Some actions are needed only in a bucket with versioning.
        if need.if_versioned && !self.is_versioned()? {
            return Ok(());
        }
        let settings = &*self.bucket.settings;
        // Conditions test the tags, lock and encryption of the new data. A rewrite takes them from the object, a part
        // from its upload, and any other write from the request.
        let inherited =
            if need.rewrites { self.object_data(need.scope)? } else { self.upload_data()? };
        let data = inherited.as_ref().unwrap_or(&self.needs.data);
        let headers = self.headers(data)?;
        // `request` borrows these two if the scope is one object.
        let key: ObjectName;
        let object: Option<Object>;

        let bucket = self.bucket.name.as_ref().map(|(_, name)| name);
        let mut request =
            AccessRequest::new(self.user.context(), need.action, self.account, bucket);
        request.context.headers = &headers;
        request.context.operation = match self.user.call.rpc.name {
            "CreateUpload" => Operation::CreateMultipartUpload,
            "StorePart" => Operation::UploadPart,
            _ if self.needs.renamed_from.is_some() => Operation::RenameObject,
            _ => request.context.operation,
        };
        request.grant = (self.reach >= need.right).into();
        request.tags = data.tags.as_ref();
        request.lock = data.lock;
        let is_on_account_acl =
            bucket.is_none() && matches!(need.action, Action::GetBucketAcl | Action::PutBucketAcl);
        match need.scope {
            // An account's grants open all its buckets.
            Scope::Bucket if is_on_account_acl => request.keys = Keys::All(""),
            Scope::Bucket => {}
            Scope::Listing(prefix) => request.prefix = Some(prefix),
            Scope::All(prefix) => request.keys = Keys::All(prefix),
            Scope::Any => request.keys = Keys::Any,
            Scope::Object(name, which) => {
                key = name.parse()?;
                let which = self.version(&key, which)?;
                request.key = Some(&key);
                request.which = which.unwrap_or_default();
                if let Some(which) = which
                    && (needs_object_tags(&request.context, settings)
                        || self.needs_object_owner(need.action))
                {
                    object = self.object(&key, which)?;
                    request.facts = object.as_ref().map_or(ObjectFacts::missing(), Into::into);
                }
            }
        }
        let decision = self.explain(&request);
        if decision.is_allowed() || self.may_read_as_current(&request)? {
            return Ok(());
        }
        Err(self.denial(&request, decision).into())
    }

    fn is_versioned(&self) -> Result<bool, Failure> {
        let Some((id, _)) = &self.bucket.name else { return Ok(false) };
        let container = read::find_container(&*self.bucket.view, id)?;
        Ok(container.is_some_and(|container| container.versioning.has_ids()))
    }

    /// Whether GetObject allows a read that lacks GetObjectVersion, because the named version is the current one. Once
    /// a read has begun, the client library names the current version by its number.
    fn may_read_as_current(&self, request: &AccessRequest<'_>) -> Result<bool, Failure> {
        let (Action::GetObjectVersion, Some(key), Which::Number(version)) =
            (request.action, request.key, request.which)
        else {
            return Ok(false);
        };
        let allows = |request: AccessRequest<'_>| self.explain(&request).is_allowed();
        // Only the library makes these two calls. In the others, the application may have named the version, so an
        // explicit Deny of GetObjectVersion holds.
        let continues_read = matches!(self.user.call.rpc.name, "GetDataKey" | "LocateParts");
        if !continues_read && self.denies(request) {
            return Ok(false);
        }
        let as_current =
            AccessRequest { action: Action::GetObject, which: Which::Current, ..*request };
        if !allows(as_current) {
            return Ok(false);
        }
        let current = self.object(key, Which::Current)?;
        Ok(current.is_some_and(|current| current.entry.version == version))
    }

    /// The version that the call concerns; `None` if the call reads the parts of a version that is gone.
    fn version(&self, key: &ObjectName, named: Which) -> Result<Option<Which>, Failure> {
        let (Some(upload), Some((id, _))) = (self.needs.read_upload, &self.bucket.name) else {
            return Ok(Some(named));
        };
        let upload = UploadId::try_from(&upload.id[..])?;
        Ok(read::completed_version(&*self.bucket.view, id, key, &upload)?.map(Which::Number))
    }

    pub(super) fn object(&self, key: &ObjectName, which: Which) -> Result<Option<Object>, Failure> {
        let Some((id, _)) = &self.bucket.name else { return Ok(None) };
        let lookup = Lookup { which, rules: self.needs.rules, markers: false };
        if_found(read::show_object(&*self.bucket.view, id, key, lookup))
    }

    /// The tags, lock and encryption of the stored object in `scope`.
    fn object_data(&self, scope: Scope<'_>) -> Result<Option<NewData>, Failure> {
        let Scope::Object(name, which) = scope else { return Ok(None) };
        Ok(self.object(&name.parse()?, which)?.map(|object| NewData {
            tags: Some(object.description.tags),
            lock: Some(object.entry.lock).filter(|lock| !lock.is_empty()),
            encryption: object.encryption,
        }))
    }

    /// The storage class of the new data, or `None` for the bucket's standard class.
    fn storage_class(&self) -> Result<Option<HeaderValue>, Failure> {
        let Some((id, _)) = &self.bucket.name else { return Ok(None) };
        let Some(Ok(policy)) = self.needs.policy.map(str::parse::<PolicyName>) else {
            return Ok(None);
        };
        let standard_policy =
            read::find_container(&*self.bucket.view, id)?.and_then(|bucket| bucket.policy);
        let (map, goals) = self.node.registry.map_and_goals()?;
        let classes = StorageClasses { map, goals };
        // A former default policy counts as standard only for older data, so new data passes the latest creation time.
        Ok(match classes.class_of(&policy, u64::MAX, standard_policy.as_ref()) {
            STANDARD => None,
            class => HeaderValue::from_str(class).ok(),
        })
    }

    /// The tags, lock and encryption of the multipart upload that the call continues.
    fn upload_data(&self) -> Result<Option<NewData>, Failure> {
        let (Some(upload), Some((id, _))) = (self.needs.continued_upload, &self.bucket.name) else {
            return Ok(None);
        };
        let key = upload.object.parse()?;
        let upload_id = UploadId::try_from(&upload.id[..])?;
        // Every page of parts has the upload's record.
        let page = if_found(read::list_parts(&*self.bucket.view, id, &key, &upload_id, 0, 0))?;
        Ok(page.map(|page| NewData {
            tags: Some(page.upload.description.tags),
            lock: Some(page.upload.lock).filter(|lock| !lock.is_empty()),
            encryption: page.upload.protection.encryption,
        }))
    }

    /// The headers of an S3 request with the same effect.
    fn headers(&self, data: &NewData) -> Result<HeaderMap, Failure> {
        let mut headers = HeaderMap::new();
        let redirect = self.needs.key.redirect.map(|to| (model::Header::Redirect.name(), to));
        for &(name, value) in self.needs.preconditions.iter().chain(&redirect) {
            if let Ok(value) = HeaderValue::from_str(value) {
                headers.insert(name, value);
            }
        }
        if let (Some(source), Some((_, bucket))) = (self.needs.renamed_from, &self.bucket.name)
            && let Ok(value) = HeaderValue::from_str(&escape_path(&format!("{bucket}/{source}")))
        {
            headers.insert("x-amz-copy-source", value);
        }
        if let Some(class) = self.storage_class()? {
            headers.insert("x-amz-storage-class", class);
        }
        if let Some(encryption) = &data.encryption {
            let directory = self.node.directory().local_view();
            encryption::add_headers(&mut headers, &*directory, self.account, encryption)?;
        }
        Ok(headers)
    }
}

fn if_found<T>(result: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match result {
        Err(Failure::Rejected(error)) if error.kind == model::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
