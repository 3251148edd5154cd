//! The encoding of Raft messages. It is that of openraft 0.9, and neighbouring releases must agree on it.

use super::{LogId, TypeConfig, Vote};
use bytes::Bytes;
use openraft::raft::{AppendError, AppendResult, VoteRequest};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::convert::Infallible;

pub type EncodeError = postcard::SerializerError<Infallible, Infallible>;
pub type DecodeError = postcard::DeserializerError<postcard::UnexpectedEnd, Infallible>;

/// A follower's response to log entries or a heartbeat.
#[derive(Debug, Serialize, Deserialize)]
pub enum AppendResponse {
    /// The follower has all entries of the request.
    Success,
    /// The follower has the entries up to this one.
    PartialSuccess(Option<LogId>),
    /// The follower lacks the entry before those of the request.
    Conflict,
    /// The follower knows a later leader or candidate.
    HigherVote(Vote),
}

impl AppendResponse {
    /// The response to a request whose last entry is `last`.
    pub fn new(result: AppendResult<TypeConfig>, last: Option<LogId>) -> Self {
        match result {
            Ok(accepted) if accepted == last => Self::Success,
            Ok(accepted) => Self::PartialSuccess(accepted),
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }

    /// The result of a request with the entries after `previous` up to `last`. `None` if the response is impossible.
    pub fn into_result(
        self,
        previous: Option<LogId>,
        last: Option<LogId>,
    ) -> Option<AppendResult<TypeConfig>> {
        Some(match self {
            Self::Success => Ok(last),
            Self::PartialSuccess(accepted) => Ok(accepted),
            Self::Conflict => Err(AppendError::Conflict { log_id: previous?, hint: None }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }
}

/// Decodes a request for a vote. The leader that has asked for the election follows the fields of openraft 0.9.
pub fn decode_vote_request(bytes: &[u8]) -> Result<VoteRequest<TypeConfig>, DecodeError> {
    let ((vote, last_log_id), rest) = postcard::take_from_bytes(bytes)?;
    let leadership_transfer_from = if rest.is_empty() { None } else { postcard::from_bytes(rest)? };
    Ok(VoteRequest { vote, last_log_id, leadership_transfer_from })
}

/// Encodes a response as the `Ok` of a result, as openraft 0.9 does.
pub fn encode_response(response: &impl Serialize) -> Result<Bytes, EncodeError> {
    super::encode(&Ok::<_, ()>(response))
}

/// Decodes a response. `None` stands for an `Err`.
pub fn decode_response<T: DeserializeOwned>(bytes: &[u8]) -> Result<Option<T>, DecodeError> {
    postcard::from_bytes::<Result<T, ()>>(bytes).map(Result::ok)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::raft::log_id;

    /// The bytes are those of openraft 0.9.25.
    #[test]
    fn messages_of_older_releases_are_understood() {
        let old_request = [7, 3, 0, 1, 6, 2, 100];
        let mut request = VoteRequest::new(Vote::new(7, 3), Some(log_id(6, 2, 100)));
        assert_eq!(decode_vote_request(&old_request).unwrap(), request);
        request.leadership_transfer_from = Some(Vote::new_committed(6, 2));
        let encoded = postcard::to_vec(&request).unwrap();
        assert!(encoded.starts_with(&old_request));
        assert_eq!(decode_vote_request(&encoded).unwrap(), request);

        assert_eq!(encode_response(&AppendResponse::Success).unwrap()[..], [0, 0]);
        assert_eq!(encode_response(&AppendResponse::Conflict).unwrap()[..], [0, 2]);
        let higher = AppendResponse::HigherVote(Vote::new_committed(7, 3));
        assert_eq!(encode_response(&higher).unwrap()[..], [0, 3, 7, 3, 1]);
        assert!(decode_response::<AppendResponse>(&[1, 1, 2]).unwrap().is_none());
    }
}
