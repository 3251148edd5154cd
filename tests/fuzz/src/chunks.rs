//! Fuzzes `aws-chunked` bodies. The result must not depend on how the input is split, and signed chunks must yield only
//! the data that was signed.

use crate::{NOW, accepted, constant, pieces};
use http::HeaderMap;
use s3::{
    body::BodyDecoder,
    signature::{BodyFraming, SignatureChain, sign},
};
use std::sync::LazyLock;

/// The seeds contain chunks with the data `abc`, signed for this request.
static CHAIN: LazyLock<SignatureChain> = LazyLock::new(|| {
    let mut head = http::Request::new(()).into_parts().0;
    head.headers.insert("host", constant("localhost"));
    sign(&mut head, &constant("access"), &constant("secret-key"), NOW).expect("the URL is /")
});

pub fn run(input: &[u8]) -> bool {
    let mut is_accepted = false;
    for (signed, trailers) in [(false, false), (false, true), (true, false), (true, true)] {
        let data = decode(input, signed, trailers, true);
        assert_eq!(data, decode(input, signed, trailers, false));
        assert!(!signed || data.as_ref().is_none_or(|data| data == b"abc"));
        is_accepted |= data.is_some();
    }
    is_accepted
}

fn decode(input: &[u8], signed: bool, trailers: bool, in_one_piece: bool) -> Option<Vec<u8>> {
    let mut headers = HeaderMap::new();
    if trailers {
        headers.insert("x-amz-trailer", constant("x-amz-checksum-crc32"));
        headers.insert("x-amz-decoded-content-length", constant("3"));
    }
    let framing = BodyFraming::Chunks { chain: signed.then(|| Box::new(CHAIN.clone())), trailers };
    let mut decoder = accepted(BodyDecoder::for_object(framing, &headers, 0..=1000, None))?;
    let mut decoded = Vec::new();
    for mut piece in pieces(input, in_one_piece) {
        while let Some(data) = accepted(decoder.decode(&mut piece))? {
            decoded.extend_from_slice(&data);
        }
    }
    accepted(decoder.end()).map(|_| decoded)
}
