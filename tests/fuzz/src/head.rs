//! Heads of requests, through route, signature and announced checksums: no signature is right by
//! accident.

use crate::{NOW, accepted, known};
use http::request::Parts;
use s3::{
    body::Decoder,
    query::Query,
    route::route,
    signature::{self, Framing},
};

pub fn run(input: &[u8]) -> bool {
    parse(&String::from_utf8_lossy(input)).and_then(open).is_some()
}

fn parse(text: &str) -> Option<Parts> {
    let mut lines = text.lines();
    let (method, uri) = lines.next()?.split_once(' ')?;
    let mut request = http::Request::builder().method(method).uri(uri);
    for (name, value) in lines.filter_map(|line| line.split_once(':')) {
        request = request.header(name, value);
    }
    Some(request.body(()).ok()?.into_parts().0)
}

fn open(mut head: Parts) -> Option<Decoder> {
    let query = accepted(Query::parse(head.uri.query().unwrap_or_default()))?;
    let host = head.headers.get("host").and_then(|host| str::from_utf8(host.as_bytes()).ok());
    let (host, path, domains) = (host.unwrap_or_default(), head.uri.path(), [known("s3.test")]);
    let route = accepted(route(&head.method, host, path, &query, &head.headers, &domains))?;
    if let Some(proof) = accepted(signature::read(&mut head, &query, &route, NOW))? {
        assert!(proof.verify(&known("secret-key")).is_err());
    }
    let framing = accepted(Framing::of(&head.headers, None))?;
    accepted(Decoder::of_document(framing, &head.headers, route.operation))
}
