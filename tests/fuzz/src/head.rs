//! Fuzzes request lines and headers: routing, signatures and declared checksums. No signature may verify by accident.

use crate::{NOW, accepted, constant};
use http::request::Parts;
use s3::{
    body::BodyDecoder,
    query::Query,
    route::route,
    signature::{self, BodyFraming},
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

fn open(mut head: Parts) -> Option<BodyDecoder> {
    let query = accepted(Query::parse(head.uri.query().unwrap_or_default()))?;
    let host = head.headers.get("host").and_then(|host| str::from_utf8(host.as_bytes()).ok());
    let (host, path, domains) = (host.unwrap_or_default(), head.uri.path(), [constant("s3.test")]);
    let route = accepted(route(&head.method, host, path, &query, &head.headers, &domains))?;
    if let Some(proof) = accepted(signature::read(&mut head, &query, &route, NOW))? {
        assert!(proof.verify(&constant("secret-key")).is_err());
    }
    let framing = accepted(BodyFraming::of(&head.headers, None))?;
    accepted(BodyDecoder::for_xml_or_json(framing, &head.headers, route.operation))
}
