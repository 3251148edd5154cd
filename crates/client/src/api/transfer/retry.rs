//! Recognizes the retry of a rename that has succeeded, although its source is gone or is a new object.
//!
//! A partition records rejections too, so all attempts derive a sequence of keys from one, and commit under the first
//! that has no recorded response. Concurrent attempts choose the same key, and only one of them is applied.

use super::Copied;
use crate::{
    Changed, Client, Error,
    rpc::{
        metadata::call,
        request_ids::{CallerAttempt, RequestIds},
    },
};
use boxed::boxed;
use model::{AccountName, ContainerName, ObjectName};
use proto::v1::{self, metadata_client::MetadataClient};

/// After this many recorded rejections, a retry is no longer recognized.
const MAX_KEYS: u8 = 16;

/// What became of the earlier attempts of a rename.
#[doc(hidden)]
pub enum EarlierRename {
    /// One of them has stored this version.
    Applied(Copied),
    /// None was applied. The next attempt is recorded under this key, unless all keys are used up.
    NotApplied(Option<[u8; 32]>),
}

impl Client {
    /// Looks up the attempts of the last minutes to rename an object to `to`. `key` identifies the caller's request.
    /// Only for gateways, from feature level 15 on.
    #[doc(hidden)]
    #[boxed]
    pub async fn earlier_rename(
        &self,
        account: &AccountName,
        container: &ContainerName,
        to: &ObjectName,
        key: [u8; 32],
    ) -> Result<EarlierRename, Error> {
        let handle = self.handle(account, container);
        let derive = |number: u8| *blake3::keyed_hash(&key, &[number]).as_bytes();
        let keys = Vec::from_iter((0..MAX_KEYS).map(derive));
        let request_id = |key: &[u8; 32]| {
            let attempt = CallerAttempt { key: *key, attempt: 1 };
            RequestIds::new(&handle, to, Some(attempt), &[]).into_own()
        };
        let request = v1::FindCommitRequest {
            account: account.to_string(),
            container: container.to_string(),
            request_ids: keys.iter().map(request_id).collect(),
        };
        let (metadata, route) = (&handle.metadata, handle.route());
        let found = call!(metadata, route, Read, MetadataClient::find_commit, request).await?;
        let Some(commit) = found.commit else {
            let unused = found.unused.and_then(|position| keys.get(position as usize));
            return Ok(EarlierRename::NotApplied(unused.copied()));
        };
        let Changed { version, id, time, .. } = Changed::from_response(commit)?;
        Ok(EarlierRename::Applied(Copied { version, id, time, failures: Vec::new() }))
    }
}
