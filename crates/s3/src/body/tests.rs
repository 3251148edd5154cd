use super::*;
use crate::signature::tests::signed;
use proptest::{collection::vec, prelude::*, sample::Index};

const UNSIGNED: Framing = Framing::Chunks { chain: None, trailers: true };
const ANNOUNCED: &str = "x-amz-trailer:x-amz-checksum-crc32";

pub(crate) fn headers(lines: &[&str]) -> HeaderMap {
    let pairs = lines.iter().map(|line| line.split_once(':').unwrap());
    pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
}

/// The data of a body that comes in pieces of `piece` bytes.
pub(crate) fn decoded(
    framing: Framing,
    headers: &HeaderMap,
    body: &[u8],
    piece: usize,
) -> Result<Vec<u8>, Code> {
    let read = || -> Result<_> {
        let mut decoder = Decoder::of_content(framing, headers, 0..=100_000, None)?;
        let mut all = Vec::new();
        for mut input in body.chunks(piece).map(Bytes::copy_from_slice) {
            while let Some(data) = decoder.decode(&mut input)? {
                all.extend_from_slice(&data);
            }
        }
        decoder.end()?.finish(|| md5::Md5::digest(&all).into())?;
        Ok(all)
    };
    read().map_err(|error| error.code)
}

/// A body of signed chunks. No length is announced, so that the framing alone must notice damage.
fn framed(chunks: &[Vec<u8>], trailers: bool) -> (Framing, HeaderMap, Vec<u8>) {
    let (head, chain) = signed("PUT /abc/k", if trailers { &[ANNOUNCED] } else { &[] });
    let crc = checksum::encode(&checksum::sum(ChecksumAlgorithm::Crc32, &chunks.concat()));
    let trailer = trailers.then(|| format!("x-amz-checksum-crc32:{crc}"));
    let body = chain.clone().encode(chunks.iter().map(Vec::as_slice), trailer.as_deref());
    (Framing::Chunks { chain: Some(Box::new(chain)), trailers }, head.headers, body)
}

#[test]
fn trailers_are_read_as_clients_write_them() {
    for trailer in
        ["x-amz-checksum-crc32:NSRBwg==\r\n\r\n", "X-Amz-Checksum-Crc32: NSRBwg==\n\r\n\r\n"]
    {
        let body = format!("1\r\na\r\n02\r\nbc\r\n0\r\n{trailer}");
        assert_eq!(decoded(UNSIGNED, &headers(&[ANNOUNCED]), body.as_bytes(), 5).unwrap(), b"abc");
    }
}

#[test]
fn bad_framing_is_refused() {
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
        assert_eq!(decoded(UNSIGNED, &headers(&[]), body.as_bytes(), 700), Err(code), "{body:.30}");
    }
}

#[test]
fn data_of_a_chunk_comes_out_at_once_and_without_a_copy() {
    let mut decoder = Decoder::of_content(UNSIGNED, &headers(&[]), 0..=u64::MAX, None).unwrap();
    let sent = Bytes::from_static(b"40000000\r\nfirst");
    let data = decoder.decode(&mut sent.clone()).unwrap().unwrap();
    assert_eq!(data.as_ptr_range(), sent[10..].as_ptr_range());
}

#[test]
fn a_part_keeps_the_checksum_of_its_upload_and_verifies_its_own() {
    use ChecksumAlgorithm::{Crc32, Sha1};
    let sums = |data: &'static str| {
        let headers = headers(&["x-amz-checksum-crc32:NSRBwg=="]);
        let mut decoder = Decoder::of_content(Framing::Unsigned, &headers, 0..=9, Some(Sha1))?;
        decoder.decode(&mut data.into())?;
        decoder.end()?.finish(|| unreachable!("no MD5 is announced"))
    };
    let (kept, announced) = (checksum::sum(Sha1, b"abc"), Some(checksum::sum(Crc32, b"abc")));
    assert_eq!(sums("abc"), Ok(Sums { kept, announced }));
    assert_eq!(sums("abd").unwrap_err().code, Code::BadDigest);
}

fn chunks() -> impl Strategy<Value = Vec<Vec<u8>>> {
    vec(vec(prop_oneof![any::<u8>(), Just(b'\r'), Just(b'\n'), Just(b'0')], 1..40), 0..4)
}

proptest! {
    #[test]
    fn chunks_come_back_in_any_pieces(chunks in chunks(), trailers: bool, piece in 1..200_usize) {
        let (framing, headers, body) = framed(&chunks, trailers);
        prop_assert_eq!(decoded(framing, &headers, &body, piece), Ok(chunks.concat()));
    }

    #[test]
    fn a_body_that_is_cut_is_refused(chunks in chunks(), trailers: bool, at: Index) {
        let (framing, headers, body) = framed(&chunks, trailers);
        // Some clients leave out the empty line behind a trailer.
        let cut = &body[..at.index(body.len() - if trailers { 2 } else { 0 })];
        prop_assert!(decoded(framing, &headers, cut, 64).is_err());
    }

    #[test]
    fn no_changed_byte_changes_the_data(chunks in chunks(), trailers: bool, at: Index, byte: u8) {
        let (framing, headers, mut body) = framed(&chunks, trailers);
        *at.get_mut(&mut body) = byte;
        match decoded(framing, &headers, &body, 64) {
            Ok(data) => prop_assert_eq!(data, chunks.concat()),
            Err(code) => prop_assert!(code.status().is_client_error()),
        }
    }

    #[test]
    fn pieces_do_not_change_the_verdict(body in "([0-2]\r\n|a{1,2}\r\n|\r\n|[a:;\r\n]){0,8}") {
        let read = |piece| decoded(UNSIGNED, &headers(&[]), body.as_bytes(), piece);
        prop_assert_eq!(read(1), read(100));
    }
}
