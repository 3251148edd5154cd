//! Two accounts create and delete a bucket of the same name.

use super::signer::{Draft, Signer};
use crate::{observer::Observer, versions::request::Status};
use http::Method;

/// The accounts.
pub const RIVALS: [&str; 2] = ["east", "west"];

/// The name.
pub const CONTESTED: &str = "contested";

/// A CreateBucket or DeleteBucket that has ended.
#[derive(Debug, Clone, Copy)]
pub struct Attempt {
    /// The account that sent it.
    pub account: &'static str,
    /// Whether it is a CreateBucket.
    pub creates: bool,
    /// How it ended.
    pub status: Status,
    /// When it was sent and answered, in microseconds. An unknown outcome never ends.
    pub span: (u64, u64),
}

/// Sends one of these requests, and notes it in the ledger.
pub async fn attempt(signer: &Signer, observer: &Observer) {
    let (account, creates) = (RIVALS[signer.below(2) as usize], signer.below(5) < 3);
    let (method, sent) = (if creates { Method::PUT } else { Method::DELETE }, observer.now());
    let answered = signer.send(account, Draft::new(method, format!("/{CONTESTED}"))).await;
    let status = match (answered.map(|response| response.status().as_u16()), creates) {
        (Ok(200), true) | (Ok(204), false) => Status::Done,
        (Ok(409), true) => Status::Exists,
        (Ok(403 | 404), false) => Status::Missing,
        (Ok(_), _) => Status::Nonsense,
        (Err((status, _)), _) => status,
    };
    let span = (sent, if status == Status::Unknown { u64::MAX } else { observer.now() });
    let attempt = Attempt { account, creates, status, span };
    observer.note(format_args!("{attempt:?}"));
    observer.ledger().attempts.push(attempt);
}
