//! An authorized call in a replica's session.

use super::error::{ReplicaError, Result};
use client::{ObjectName, admin::Replication};
use gateway::{
    objects::cluster_access::ClusterAccess,
    s3::{bucket_lookup::S3Bucket, call::S3Call},
};
use model::{Action, JobId, ReplicaStatus};
use replication::ErrorKind;

/// A call whose sender holds the session. The metadata nodes check the session again in each read and write.
pub struct SessionCall<'a> {
    /// The request.
    pub call: &'a S3Call,
    /// The replica.
    pub bucket: &'a S3Bucket,
    pub access: ClusterAccess,
    /// The library's handle of the replica.
    pub replica: Replication,
    pub id: JobId,
}

impl SessionCall<'_> {
    /// Rejects a name that a policy exempts from replication.
    pub fn authorize(&self, name: &ObjectName) -> Result<()> {
        let outcome = self.call.require(self.bucket, Action::ReplicateObject, Some(name), None);
        Ok(outcome.inspect_err(|_| self.call.gateway.audit_denial())?)
    }
}

/// Rejects every sender but the accepted user.
pub fn check_user(call: &S3Call, status: &ReplicaStatus) -> Result<()> {
    if call.caller.user() == Some(&status.user) {
        return Ok(());
    }
    let ReplicaStatus { container, user, .. } = status;
    let message = format!(
        "the replica {container} accepts only the user {user}: use a key of that user, or name \
         another user with `cairn replication accept {container} -a ACCOUNT --user USER`"
    );
    Err(ReplicaError::new(ErrorKind::Denied, message))
}
