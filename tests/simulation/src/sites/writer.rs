//! An application that changes the bucket in every way that replication must notice. It ignores errors, because most
//! checkers take the outcomes from the state stores.

use super::{BUCKET, NAMES, bucket::BucketState};
use crate::{
    buckets::signer::{Signer, UnsignedRequest},
    gateway_http::header,
    small::DATA_MARKER,
    versions::swift::format_id,
    workload::ACCOUNT,
};
use bytes::Bytes;
use client::{Client, InContainer};
use http::{Method, Response};
use model::{DescriptionChanges, LockMode, ObjectName, Retention, Rules, Versioning, Which};
use s3::xml::XmlElement;
use transport::BoxError;

/// Adds the headers of SSE-C, and that of a proxy which has ended TLS.
pub fn with_customer_key(request: UnsignedRequest) -> UnsignedRequest {
    let (key, md5) = ("YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE=", "Xsqb0+sHwAbNQ65I395/0w==");
    request
        .header("x-forwarded-proto", Some("https"))
        .header("x-amz-server-side-encryption-customer-algorithm", Some("AES256"))
        .header("x-amz-server-side-encryption-customer-key", Some(key))
        .header("x-amz-server-side-encryption-customer-key-md5", Some(md5))
}

/// A way to change the bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Write {
    Put,
    PutThroughS3,
    Multipart,
    Link,
    Delete,
    CustomerKey,
    Remove,
    Tag,
    Describe,
    Acl,
    Append,
    Truncate,
    Drain,
    MakeCurrent,
    Expiring,
    Hold,
    Retain,
    Purge,
    Flush,
    SetVersioning,
}

use Write::*;

/// The writes that only add to a versioned bucket. Those that are listed twice are more frequent.
pub const ADDING: &[Write] =
    &[Put, Put, Put, PutThroughS3, PutThroughS3, Multipart, Link, Delete, Delete, CustomerKey];

/// The writes that change or remove versions.
pub const CHANGING: &[Write] = &[
    Remove,
    Remove,
    Tag,
    Describe,
    Acl,
    Append,
    Truncate,
    Drain,
    MakeCurrent,
    Expiring,
    Purge,
    Flush,
    SetVersioning,
];

/// The writes that need object lock.
pub const LOCKING: &[Write] = &[Hold, Hold, Retain, Retain, Retain];

/// The clients of one site.
pub struct Writer {
    pub client: Client,
    pub bucket: InContainer,
    pub signer: Signer,
}

impl Writer {
    /// Changes a random object, or a random version among those in `state`.
    pub async fn write(&self, write: Write, state: &BucketState) -> Result<(), BoxError> {
        let below = |bound: usize| self.signer.below(bound as u64) as usize;
        let (account, container) = (&ACCOUNT.parse()?, &BUCKET.parse()?);
        let rules = [Rules::S3, Rules::Swift][below(2)];
        let bucket = self.client.with_rules(rules).container(account, container);
        // The first names are the busiest.
        let name = &NAMES[below(NAMES.len()).min(below(NAMES.len()))].parse()?;
        let Some(entry) = state.entries.get(below(state.entries.len())).filter(|_| write != Put)
        else {
            return Ok(bucket.put_object(name, self.data()).md5(below(2) == 0).await.map(drop)?);
        };
        let (object, which) = (&entry.name, Which::Number(entry.version));
        let soon = state.time / 1_000_000 + 2 + self.signer.below(2);
        let note = below(1000).to_string();
        match write {
            Put | PutThroughS3 | Multipart | CustomerKey => {
                _ = self.upload(write, name.as_str()).await?
            }
            Link => _ = bucket.link_object(object).to(account, container, name).await?,
            Delete => _ = bucket.remove_object(object).await?,
            Remove => _ = bucket.remove_object(object).which(which).bypass_governance().await?,
            Tag | Describe => {
                let mut changes = DescriptionChanges::default();
                let field = if write == Tag { &mut changes.tags } else { &mut changes.properties };
                *field = Some([("note".to_owned(), note)].into());
                bucket.set_object_metadata(object, changes).which(which).await?;
            }
            Acl => {
                let request = UnsignedRequest::new(Method::PUT, format!("/{BUCKET}/{object}?acl="));
                self.send(request.header("x-amz-acl", Some("public-read"))).await?;
            }
            Append => _ = self.bucket.append_object(object, self.data()).await?,
            Truncate => _ = self.bucket.truncate_object(object, entry.size / 2).await?,
            Drain => self.bucket.drain_object(object).await?,
            MakeCurrent if below(3) == 0 => {
                _ = bucket.make_current(object, entry.version).until(soon).await?
            }
            MakeCurrent => _ = bucket.make_current(object, entry.version).await?,
            Expiring => _ = bucket.put_object(name, self.data()).delete_at(soon).await?,
            Hold => _ = bucket.lock_object(object).which(which).hold(!entry.lock.hold).await?,
            Retain => {
                let mode = [LockMode::Governance, LockMode::Compliance][below(2)];
                let lock = bucket.lock_object(object).which(which).bypass_governance();
                lock.retention(Some(Retention { mode, until: soon })).await?;
            }
            Purge => _ = self.client.purge_container(account, container).keep(1).await?,
            Flush => {
                _ = self.client.flush_container(account, container).fast(below(2) == 0).await?
            }
            SetVersioning => {
                let modes = [
                    Versioning::Unlimited,
                    Versioning::Paused,
                    Versioning::Newest(2),
                    Versioning::OFF,
                ];
                bucket.update_container().versioning(modes[below(4)]).await?;
            }
        }
        Ok(())
    }

    /// Adds a version or a delete marker to a random object. Returns its name, the acknowledged version id, and the data.
    pub async fn add(&self, write: Write) -> Result<(ObjectName, String, Option<Bytes>), BoxError> {
        let name: ObjectName = NAMES[self.signer.below(NAMES.len() as u64) as usize].parse()?;
        let id_in = |response| header(&response, "x-amz-version-id").map(str::to_owned);
        let (id, data) = match write {
            PutThroughS3 | Multipart | CustomerKey => {
                let (response, data) = self.upload(write, name.as_str()).await?;
                (id_in(response), Some(data))
            }
            Delete => {
                let request = UnsignedRequest::new(Method::DELETE, format!("/{BUCKET}/{name}"));
                (id_in(self.send(request).await?), None)
            }
            _ => {
                let data = self.data();
                let stored = self.bucket.put_object(&name, data.clone()).await?;
                (format_id(Which::Number(stored.version)), Some(data))
            }
        };
        Ok((name, id.unwrap_or_default(), data))
    }

    /// Generates object data. Many objects have the same size, so that sizes do not tell them apart.
    pub fn data(&self) -> Bytes {
        let size = match self.signer.below(40) {
            0 | 1 => 0,
            2 => 140_000,
            3..12 => 1000 + self.signer.below(3000),
            _ => 100,
        };
        let pattern = [&self.signer.below(u64::MAX).to_le_bytes()[..], DATA_MARKER].concat();
        pattern.into_iter().cycle().take(size as usize).collect()
    }

    /// Returns the last response, and the data.
    async fn upload(&self, write: Write, name: &str) -> Result<(Response<Bytes>, Bytes), BoxError> {
        let request = |method, query: &str| {
            let request = UnsignedRequest::new(method, format!("/{BUCKET}/{name}{query}"));
            if write == CustomerKey { with_customer_key(request) } else { request }
        };
        let sometimes = |value| (self.signer.below(2) == 0).then_some(value);
        let first = |method, query| {
            request(method, query)
                .header("x-amz-meta-note", Some(self.signer.below(1000)))
                .header("x-amz-tagging", sometimes("a=b&c=d"))
                .header(
                    "x-amz-server-side-encryption",
                    sometimes("AES256").filter(|_| write != CustomerKey),
                )
        };
        if write == PutThroughS3 || write == CustomerKey && self.signer.below(4) > 0 {
            let data = self.data();
            return Ok((self.send(first(Method::PUT, "").body(data.clone())).await?, data));
        }
        let created = XmlElement::parse(self.send(first(Method::POST, "?uploads=")).await?.body())?;
        let (id, mut parts) = (created.required_text("UploadId")?, String::new());
        let data = [self.data(), self.data()];
        for (number, data) in [1, 3].into_iter().zip(data.clone()) {
            let part = request(Method::PUT, &format!("?partNumber={number}&uploadId={id}"));
            let stored = self.send(part.body(data)).await?;
            let etag = header(&stored, "etag").unwrap_or_default();
            parts += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
        }
        let body = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
        let complete = request(Method::POST, &format!("?uploadId={id}"));
        let response = self.send(complete.body(body)).await?;
        // A slow completion reports its error after the status.
        XmlElement::parse(response.body())?.required_text("ETag")?;
        Ok((response, data.concat().into()))
    }

    async fn send(&self, request: UnsignedRequest) -> Result<Response<Bytes>, BoxError> {
        match self.signer.send(ACCOUNT, request).await.map_err(|(_, reason)| reason)? {
            response if response.status().is_success() => Ok(response),
            response => Err(String::from_utf8_lossy(response.body()).into()),
        }
    }
}
