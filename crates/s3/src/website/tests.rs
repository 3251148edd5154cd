use super::*;
use crate::{Code, Result, xml::XmlElement};

const INDEX: &str = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>";
const REQUEST: WebsiteRequest =
    WebsiteRequest { protocol: "http", host: "a.test:81", key: "old/a b", query: Some("q") };

fn read(inner: &str) -> Result<WebsiteConfig> {
    let text = format!("<WebsiteConfiguration>{inner}</WebsiteConfiguration>");
    WebsiteConfig::from_xml(&XmlElement::parse(text.as_bytes())?)
}

fn with_redirect(element: &str, text: &str) -> Result<WebsiteConfig> {
    read(&format!(
        "{INDEX}<RoutingRules><RoutingRule><Condition><KeyPrefixEquals>old</KeyPrefixEquals>\
         </Condition><Redirect><{element}>{text}</{element}></Redirect></RoutingRule></RoutingRules>"
    ))
}

#[test]
fn a_rule_replaces_parts_of_the_url() {
    for (element, text, location) in [
        ("Protocol", "https", "https://a.test:81/old/a%20b?q"),
        ("HostName", "b.test", "http://b.test/old/a%20b?q"),
        ("ReplaceKeyWith", "new?a&#10;", "/new?a%0A"),
        ("ReplaceKeyPrefixWith", "#!", "/#!/a%20b?q"),
        ("ReplaceKeyPrefixWith", "", "/%2Fa%20b?q"),
    ] {
        let site = with_redirect(element, text).unwrap();
        assert_eq!(site.redirect(&REQUEST, None).unwrap().location, location);
        assert_eq!(site.redirect(&WebsiteRequest { key: "other", ..REQUEST }, None), None);
    }
}

#[test]
fn a_visitor_cannot_choose_the_host_of_a_redirect() {
    for (key, location) in [("/b.test", "/%2Fb.test/?q"), ("\\b.test", "/%5Cb.test/?q")] {
        assert_eq!(WebsiteRequest { key, ..REQUEST }.to_directory().location, location);
    }
}

#[test]
fn bad_websites_are_rejected() {
    let elsewhere = "<RedirectAllRequestsTo><HostName>b.test</HostName></RedirectAllRequestsTo>";
    let index_and_redirect = format!("{INDEX}{elsewhere}");
    for inner in
        ["", &index_and_redirect, &INDEX.replace('.', "/"), &INDEX.replace("index.html", "")]
    {
        assert_eq!(read(inner).unwrap_err().code, Code::InvalidArgument, "{inner}");
    }
    for (element, text) in [
        ("Protocol", "ftp"),
        ("HostName", ""),
        ("HostName", "https://b.test"),
        ("HostName", "a&#10;b"),
        ("HostName", "a#&#10;b"),
        ("HttpRedirectCode", "200"),
    ] {
        assert_eq!(with_redirect(element, text).unwrap_err().code, Code::InvalidRequest, "{text}");
    }
}
