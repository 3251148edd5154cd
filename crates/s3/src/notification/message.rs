//! The JSON that a webhook gets, in AWS's structure.

use super::{configuration::NotificationRule, name};
use crate::{signature::scope::new_hmac, time, version};
use hmac::{Hmac, Mac};
use model::{AccountName, ContainerName, Event, EventKind, Via};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use sha2::Sha256;

/// Keys are encoded as in a form, except for their slashes.
const ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_').remove(b' ');

/// The bucket that messages are about.
#[derive(Debug, Clone, Copy)]
pub struct EventSource<'a> {
    pub region: &'a str,
    pub account: &'a AccountName,
    pub bucket: &'a ContainerName,
}

impl EventSource<'_> {
    /// The message of an event, with the `alias` of an imported version. It is identical on every retry.
    pub fn message(&self, rule: &NotificationRule, event: &Event, alias: Option<&str>) -> String {
        let user = event.cause.user.as_ref().map(ToString::to_string);
        // AWS's parsers accept only an address, or the name that AWS uses for its own actions.
        let address = match event.cause.address {
            Some(address) => address.to_canonical().to_string(),
            None if event.cause.via == Via::Lifecycle => "s3.amazonaws.com".to_owned(),
            None => "0.0.0.0".to_owned(),
        };
        let record = json!({
            "eventVersion": "2.1",
            "eventSource": "aws:s3",
            "awsRegion": self.region,
            "eventTime": time::iso(time::seconds(event.time)),
            "eventName": name::of(event),
            "userIdentity": { "principalId": user.unwrap_or_default() },
            "requestParameters": { "sourceIPAddress": address },
            // Cairn records no request ids, but parsers of these messages require the fields.
            "responseElements": { "x-amz-request-id": "", "x-amz-id-2": "" },
            "s3": {
                "s3SchemaVersion": "1.0",
                "configurationId": rule.id,
                "bucket": {
                    "name": self.bucket,
                    "ownerIdentity": { "principalId": self.account },
                    "arn": format!("arn:aws:s3:::{}", self.bucket),
                },
                "object": object(event, alias),
            },
        });
        json!({ "Records": [record] }).to_string()
    }

    /// The message that tests a webhook, at a time in seconds since 1970.
    pub fn test_message(&self, now: u64) -> String {
        let (time, bucket) = (time::iso(now), self.bucket);
        json!({ "Service": "Amazon S3", "Event": "s3:TestEvent", "Time": time, "Bucket": bucket })
            .to_string()
    }

    /// The message that `touch_container` sends, with a bucket's version count and bytes. AWS has no such event, so the
    /// name is OpenIO's. The empty `Records` keeps consumers that iterate over it working.
    pub fn state_message(&self, now: u64, objects: u64, bytes: u64) -> String {
        let message = json!({
            "Service": "Cairn",
            "Event": "storage.container.state",
            "Time": time::iso(now),
            "Account": self.account,
            "Bucket": self.bucket,
            "Objects": objects,
            "Bytes": bytes,
            "Records": [],
        });
        message.to_string()
    }
}

fn object(event: &Event, alias: Option<&str>) -> Value {
    let key = utf8_percent_encode(event.object.as_str(), ESCAPED).to_string().replace(' ', "+");
    let sequencer = format!("{:016X}{:04X}", event.id.sequence, event.id.number);
    let mut object = json!({ "key": key, "sequencer": sequencer });
    if matches!(event.kind, EventKind::Stored | EventKind::Completed) {
        object["size"] = event.size.into();
        // Parsers require the field, but an object has no ETag after an append.
        object["eTag"] = "".into();
    }
    if let Some(etag) = &event.etag {
        object["eTag"] = etag.as_str().into();
    }
    if let Some(id) = event.version {
        object["versionId"] = alias.map_or_else(|| version::text(id), str::to_owned).into();
    }
    object
}

/// The value of `X-Cairn-Signature`: the HMAC of a message under the webhook's secret.
pub fn signature(secret: &str, message: &str) -> String {
    let mac = new_hmac::<Hmac<Sha256>>(secret.as_bytes());
    format!("sha256={}", hex::encode(mac.chain_update(message).finalize().into_bytes()))
}
