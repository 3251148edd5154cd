//! A PUT as a multipart upload. It takes effect with its completion, which an abort, a part or a
//! repetition may race. An upload that fails stays open.

use super::{
    Place, content,
    request::{Put, Status},
};
use crate::{
    buckets::signer::{Draft, Signer, is_error},
    exchange::{Failure, failure, header},
    workload::ACCOUNT,
};
use bytes::Bytes;
use futures::future::{join, join_all};
use http::{Method, Response};
use s3::xml::Element;
use std::time::Duration;
use tokio::time::sleep;

/// Uploads a content. Returns the answer to the completion.
pub async fn upload(signer: &Signer, place: Place, put: Put) -> Result<Response<Bytes>, Failure> {
    let created = prepare(signer, Draft::new(Method::POST, format!("/{place}?uploads="))).await?;
    let id =
        Element::parse(created.body()).and_then(|it| Ok(it.required_text("UploadId")?.to_owned()));
    let upload = Upload { signer, place, id: id.map_err(|_| failure(Status::Nonsense, &created))? };
    let bytes = content(put.size);
    let pieces =
        bytes.chunks(bytes.len().div_ceil(put.parts as usize)).map(|it| bytes.slice_ref(it));
    let parts: Vec<_> = [2, 3, 10_000].into_iter().zip(pieces).collect();
    if signer.below(3) == 0 {
        // It is replaced or left out.
        upload.store(&(1 + signer.below(4), "stray".into())).await?;
    }
    let listed = join_all(parts.iter().map(|part| upload.store(part))).await;
    let listed: String = listed.into_iter().collect::<Result<_, _>>()?;
    let completion = upload
        .draft(Method::POST)
        .header("if-none-match", put.if_absent.then_some("*"))
        .body(format!("<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>"));
    upload.complete(completion, &parts[0]).await
}

/// Sends a request before the completion: whatever becomes of it, the object stays as it is.
async fn prepare(signer: &Signer, draft: Draft) -> Result<Response<Bytes>, Failure> {
    match signer.send(ACCOUNT, draft).await.map_err(|(_, why)| (Status::Refused, why))? {
        response if response.status().is_success() => Ok(response),
        // A flush aborts uploads.
        gone if is_error(&gone, "NoSuchUpload") => Err(failure(Status::Refused, &gone)),
        other => Err(failure(Status::Nonsense, &other)),
    }
}

struct Upload<'a> {
    signer: &'a Signer,
    place: Place,
    id: String,
}

impl Upload<'_> {
    fn draft(&self, method: Method) -> Draft {
        Draft::new(method, format!("/{}?uploadId={}", self.place, self.id))
    }

    /// Stores a part. Returns its element for the completion.
    async fn store(&self, (number, bytes): &(u64, Bytes)) -> Result<String, Failure> {
        let target = format!("/{}?partNumber={number}&uploadId={}", self.place, self.id);
        let stored =
            prepare(self.signer, Draft::new(Method::PUT, target).body(bytes.clone())).await?;
        let etag = header(&stored, "etag").unwrap_or_default();
        Ok(format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"))
    }

    async fn complete(
        &self,
        completion: Draft,
        part: &(u64, Bytes),
    ) -> Result<Response<Bytes>, Failure> {
        let signer = self.signer;
        let completing = async {
            sleep(Duration::from_millis(signer.below(60))).await;
            signer.invoke(ACCOUNT, completion.clone()).await
        };
        let (response, aborted) = join(completing, self.interfere(part)).await;
        match response? {
            gone if is_error(&gone, "NoSuchUpload") => Err(failure(Status::Refused, &gone)),
            refusal if !refusal.status().is_success() => Ok(refusal),
            _ if aborted => Err((Status::Nonsense, "it was both aborted and completed".to_owned())),
            response => {
                if signer.below(6) == 0 {
                    // Later requests would find a second version.
                    let _ = signer.send(ACCOUNT, completion).await;
                }
                Ok(response)
            }
        }
    }

    /// Now and then aborts the upload, or sends a part again. Whether an abort succeeded.
    async fn interfere(&self, part: &(u64, Bytes)) -> bool {
        let choice = self.signer.below(4);
        if choice == 0 {
            sleep(Duration::from_millis(self.signer.below(120))).await;
            return prepare(self.signer, self.draft(Method::DELETE)).await.is_ok();
        }
        if choice == 1 {
            let _ = self.store(part).await;
        }
        false
    }
}
