use super::*;
use crate::signature::tests::signed_request;
use md5::Digest;
use proptest::{collection::vec, prelude::*, sample::Index};

const UNSIGNED: BodyFraming = BodyFraming::Chunks { chain: None, trailers: true };
const DECLARED_TRAILER: &str = "x-amz-trailer:x-amz-checksum-crc32";

pub(crate) fn headers(lines: &[&str]) -> HeaderMap {
    let pairs = lines.iter().map(|line| line.split_once(':').unwrap());
    pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
}

/// Decodes a body that arrives in pieces of `piece` bytes.
pub(crate) fn decode_body(
    framing: BodyFraming,
    headers: &HeaderMap,
    body: &[u8],
    piece: usize,
) -> Result<Vec<u8>, Code> {
    let read = || -> Result<_> {
        let mut decoder = BodyDecoder::for_object(framing, headers, 0..=100_000, None)?;
        let mut received = Vec::new();
        for mut input in body.chunks(piece).map(Bytes::copy_from_slice) {
            while let Some(data) = decoder.decode(&mut input)? {
                received.extend_from_slice(&data);
            }
        }
        decoder.end()?.finish(|| md5::Md5::digest(&received).into())?;
        Ok(received)
    };
    read().map_err(|error| error.code)
}

/// A body of signed chunks. No length is declared, so that the framing alone must detect damage.
fn signed_chunked_body(chunks: &[Vec<u8>], trailers: bool) -> (BodyFraming, HeaderMap, Vec<u8>) {
    let (head, chain) =
        signed_request("PUT /abc/k", if trailers { &[DECLARED_TRAILER] } else { &[] });
    let crc = checksum::encode(&checksum::sum(ChecksumAlgorithm::Crc32, &chunks.concat()));
    let trailer = trailers.then(|| format!("x-amz-checksum-crc32:{crc}"));
    let body = chain.clone().encode(chunks.iter().map(Vec::as_slice), trailer.as_deref());
    (BodyFraming::Chunks { chain: Some(Box::new(chain)), trailers }, head.headers, body)
}

#[test]
fn trailers_are_read_as_clients_write_them() {
    for trailer in
        ["x-amz-checksum-crc32:NSRBwg==\r\n\r\n", "X-Amz-Checksum-Crc32: NSRBwg==\n\r\n\r\n"]
    {
        let body = format!("1\r\na\r\n02\r\nbc\r\n0\r\n{trailer}");
        assert_eq!(
            decode_body(UNSIGNED, &headers(&[DECLARED_TRAILER]), body.as_bytes(), 5).unwrap(),
            b"abc"
        );
    }
}

#[test]
fn bad_framing_is_rejected() {
    for (body, code) in [
        ("", Code::IncompleteBody),
        ("0\r\n", Code::IncompleteBody),
        ("+1\r\na\r\n0\r\n\r\n", Code::IncompleteBody),
        ("1\na\n0\n\n", Code::IncompleteBody),
        ("1\r\nab\r\n0\r\n\r\n", Code::IncompleteBody),
        ("10000000000000000\r\n\r\n", Code::IncompleteBody),
        (&format!("{}\r\n\r\n", "0".repeat(1024)), Code::IncompleteBody),
        (&format!("0{}", "\r\n".repeat(9000)), Code::MalformedTrailerError),
        ("0\r\n\r\n1\r\na\r\n", Code::MalformedTrailerError),
        ("0\r\nx-amz-acl:private\r\n\r\n", Code::MalformedTrailerError),
        (&format!("ffffff\r\n{}", "a".repeat(100_001)), Code::EntityTooLarge),
    ] {
        assert_eq!(
            decode_body(UNSIGNED, &headers(&[]), body.as_bytes(), 700),
            Err(code),
            "{body:.30}"
        );
    }
}

#[test]
fn chunk_data_is_returned_immediately_and_without_copying() {
    let mut decoder = BodyDecoder::for_object(UNSIGNED, &headers(&[]), 0..=u64::MAX, None).unwrap();
    let sent = Bytes::from_static(b"40000000\r\nfirst");
    let data = decoder.decode(&mut sent.clone()).unwrap().unwrap();
    assert_eq!(data.as_ptr_range(), sent[10..].as_ptr_range());
}

#[test]
fn a_part_keeps_the_checksum_of_its_upload_and_verifies_its_own() {
    use ChecksumAlgorithm::{Crc32, Sha1};
    let sums = |data: &'static str| {
        let headers = headers(&["x-amz-checksum-crc32:NSRBwg=="]);
        let mut decoder =
            BodyDecoder::for_object(BodyFraming::Unsigned, &headers, 0..=9, Some(Sha1))?;
        decoder.decode(&mut data.into())?;
        decoder.end()?.finish(|| unreachable!("no MD5 is declared"))
    };
    let (stored, declared) = (checksum::sum(Sha1, b"abc"), Some(checksum::sum(Crc32, b"abc")));
    assert_eq!(sums("abc"), Ok(BodyChecksums { stored, declared }));
    assert_eq!(sums("abd").unwrap_err().code, Code::BadDigest);
}

fn chunks() -> impl Strategy<Value = Vec<Vec<u8>>> {
    vec(vec(prop_oneof![any::<u8>(), Just(b'\r'), Just(b'\n'), Just(b'0')], 1..40), 0..4)
}

proptest! {
    #[test]
    fn chunks_round_trip_in_any_pieces(chunks in chunks(), trailers: bool, piece in 1..200_usize) {
        let (framing, headers, body) = signed_chunked_body(&chunks, trailers);
        prop_assert_eq!(decode_body(framing, &headers, &body, piece), Ok(chunks.concat()));
    }

    #[test]
    fn truncated_body_is_rejected(chunks in chunks(), trailers: bool, at: Index) {
        let (framing, headers, body) = signed_chunked_body(&chunks, trailers);
        // Some clients omit the empty line after a trailer.
        let truncated = &body[..at.index(body.len() - if trailers { 2 } else { 0 })];
        prop_assert!(decode_body(framing, &headers, truncated, 64).is_err());
    }

    #[test]
    fn no_changed_byte_changes_the_data(chunks in chunks(), trailers: bool, at: Index, byte: u8) {
        let (framing, headers, mut body) = signed_chunked_body(&chunks, trailers);
        *at.get_mut(&mut body) = byte;
        match decode_body(framing, &headers, &body, 64) {
            Ok(data) => prop_assert_eq!(data, chunks.concat()),
            Err(code) => prop_assert!(code.status().is_client_error()),
        }
    }

    #[test]
    fn pieces_do_not_change_the_verdict(body in "([0-2]\r\n|a{1,2}\r\n|\r\n|[a:;\r\n]){0,8}") {
        let read = |piece| decode_body(UNSIGNED, &headers(&[]), body.as_bytes(), piece);
        prop_assert_eq!(read(1), read(100));
    }
}
