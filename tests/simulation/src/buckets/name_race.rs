//! Two accounts race to create and delete a bucket with the same name.

use super::signer::{Signer, UnsignedRequest};
use crate::{observer::Observer, versions::request::Status};
use http::Method;

/// The competing accounts.
pub const RIVALS: [&str; 2] = ["east", "west"];

/// The bucket name that they compete for.
pub const CONTESTED: &str = "contested";

/// A finished CreateBucket or DeleteBucket request.
#[derive(Debug, Clone, Copy)]
pub struct Attempt {
    /// The account that sent the request.
    pub account: &'static str,
    /// Whether the request is a CreateBucket.
    pub creates: bool,
    /// The result.
    pub status: Status,
    /// The times of the request and its response, in microseconds. An unknown outcome ends at `u64::MAX`.
    pub span: (u64, u64),
}

/// Sends a random CreateBucket or DeleteBucket, and records it in the ledger.
pub async fn attempt(signer: &Signer, observer: &Observer) {
    let (account, creates) = (RIVALS[signer.below(2) as usize], signer.below(5) < 3);
    let (method, sent) = (if creates { Method::PUT } else { Method::DELETE }, observer.now());
    let completed =
        signer.send(account, UnsignedRequest::new(method, format!("/{CONTESTED}"))).await;
    let status = match (completed.map(|response| response.status().as_u16()), creates) {
        (Ok(200), true) | (Ok(204), false) => Status::Done,
        (Ok(409), true) => Status::Exists,
        (Ok(403 | 404), false) => Status::Missing,
        (Ok(_), _) => Status::Unexpected,
        (Err((status, _)), _) => status,
    };
    let span = (sent, if status == Status::Unknown { u64::MAX } else { observer.now() });
    let attempt = Attempt { account, creates, status, span };
    observer.note(format_args!("{attempt:?}"));
    observer.ledger().attempts.push(attempt);
}
