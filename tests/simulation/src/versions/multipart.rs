//! A PUT as a multipart upload. It takes effect on completion, which may race with an abort, a part or a retry. A
//! failed upload stays open.

use super::{
    ObjectPath, data_of_size,
    request::{Put, Status},
};
use crate::{
    buckets::signer::{Signer, UnsignedRequest, is_error},
    gateway_http::{Failure, failure, header},
    workload::ACCOUNT,
};
use bytes::Bytes;
use futures::future::{join, join_all};
use http::{Method, Response};
use s3::xml::XmlElement;
use std::time::Duration;
use tokio::time::sleep;

/// Uploads an object. Returns the response to CompleteMultipartUpload.
pub async fn upload(
    signer: &Signer,
    path: ObjectPath,
    put: Put,
) -> Result<Response<Bytes>, Failure> {
    let created =
        prepare(signer, UnsignedRequest::new(Method::POST, format!("/{path}?uploads="))).await?;
    let id = XmlElement::parse(created.body())
        .and_then(|root| Ok(root.required_text("UploadId")?.to_owned()));
    let upload =
        Upload { signer, path, id: id.map_err(|_| failure(Status::Unexpected, &created))? };
    let bytes = data_of_size(put.size);
    let pieces =
        bytes.chunks(bytes.len().div_ceil(put.parts as usize)).map(|piece| bytes.slice_ref(piece));
    let parts: Vec<_> = [2, 3, 10_000].into_iter().zip(pieces).collect();
    if signer.below(3) == 0 {
        // The upload later replaces or omits this part.
        upload.store(&(1 + signer.below(4), "stray".into())).await?;
    }
    let part_elements = join_all(parts.iter().map(|part| upload.store(part))).await;
    let part_elements: String = part_elements.into_iter().collect::<Result<_, _>>()?;
    let completion = upload
        .request(Method::POST)
        .header("if-none-match", put.if_absent.then_some("*"))
        .body(format!("<CompleteMultipartUpload>{part_elements}</CompleteMultipartUpload>"));
    upload.complete(completion, &parts[0]).await
}

/// Sends a request that precedes the completion, and so cannot change the object.
async fn prepare(signer: &Signer, request: UnsignedRequest) -> Result<Response<Bytes>, Failure> {
    match signer.send(ACCOUNT, request).await.map_err(|(_, reason)| (Status::Rejected, reason))? {
        response if response.status().is_success() => Ok(response),
        // A `Request::Flush`, which empties the container, also aborts its uploads.
        no_upload if is_error(&no_upload, "NoSuchUpload") => {
            Err(failure(Status::Rejected, &no_upload))
        }
        other => Err(failure(Status::Unexpected, &other)),
    }
}

struct Upload<'a> {
    signer: &'a Signer,
    path: ObjectPath,
    id: String,
}

impl Upload<'_> {
    fn request(&self, method: Method) -> UnsignedRequest {
        UnsignedRequest::new(method, format!("/{}?uploadId={}", self.path, self.id))
    }

    /// Uploads a part. Returns its XML element for the completion.
    async fn store(&self, (number, bytes): &(u64, Bytes)) -> Result<String, Failure> {
        let target = format!("/{}?partNumber={number}&uploadId={}", self.path, self.id);
        let stored =
            prepare(self.signer, UnsignedRequest::new(Method::PUT, target).body(bytes.clone()))
                .await?;
        let etag = header(&stored, "etag").unwrap_or_default();
        Ok(format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"))
    }

    async fn complete(
        &self,
        completion: UnsignedRequest,
        part: &(u64, Bytes),
    ) -> Result<Response<Bytes>, Failure> {
        let signer = self.signer;
        let completing = async {
            sleep(Duration::from_millis(signer.below(60))).await;
            signer.invoke(ACCOUNT, completion.clone()).await
        };
        let (response, aborted) = join(completing, self.interfere(part)).await;
        match response? {
            no_upload if is_error(&no_upload, "NoSuchUpload") => {
                Err(failure(Status::Rejected, &no_upload))
            }
            rejection if !rejection.status().is_success() => Ok(rejection),
            _ if aborted => {
                Err((Status::Unexpected, "the upload was both aborted and completed".to_owned()))
            }
            response => {
                if signer.below(6) == 0 {
                    // Repeat the completion. If that created a second version, later requests would find it.
                    let _ = signer.send(ACCOUNT, completion).await;
                }
                Ok(response)
            }
        }
    }

    /// Occasionally aborts the upload, or uploads a part again. Returns whether an abort succeeded.
    async fn interfere(&self, part: &(u64, Bytes)) -> bool {
        let choice = self.signer.below(4);
        if choice == 0 {
            sleep(Duration::from_millis(self.signer.below(120))).await;
            return prepare(self.signer, self.request(Method::DELETE)).await.is_ok();
        }
        if choice == 1 {
            let _ = self.store(part).await;
        }
        false
    }
}
