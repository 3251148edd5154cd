//! Bodies in `aws-chunked`: the pieces in which one comes change nothing, and signed chunks give no
//! other data than was signed.

use crate::{NOW, accepted, known, pieces};
use http::HeaderMap;
use s3::{
    body::Decoder,
    signature::{Chain, Framing, sign},
};
use std::sync::LazyLock;

/// The seeds have signed chunks with the data `abc` for this request.
static CHAIN: LazyLock<Chain> = LazyLock::new(|| {
    let mut head = http::Request::new(()).into_parts().0;
    head.headers.insert("host", known("localhost"));
    sign(&mut head, &known("access"), &known("secret-key"), NOW).expect("the URL is /")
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

fn decode(input: &[u8], signed: bool, trailers: bool, whole: bool) -> Option<Vec<u8>> {
    let mut headers = HeaderMap::new();
    if trailers {
        headers.insert("x-amz-trailer", known("x-amz-checksum-crc32"));
        headers.insert("x-amz-decoded-content-length", known("3"));
    }
    let framing = Framing::Chunks { chain: signed.then(|| Box::new(CHAIN.clone())), trailers };
    let mut decoder = accepted(Decoder::of_content(framing, &headers, 0..=1000, None))?;
    let mut all = Vec::new();
    for mut piece in pieces(input, whole) {
        while let Some(data) = accepted(decoder.decode(&mut piece))? {
            all.extend_from_slice(&data);
        }
    }
    accepted(decoder.end()).map(|_| all)
}
