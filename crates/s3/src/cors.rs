//! The rules by which pages of other origins may use a bucket.

use crate::{
    Code, Result,
    xml::{Element, Writer, malformed},
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use serde::{Deserialize, Serialize};

const MOST_RULES: usize = 100;
const MOST_ID_CHARACTERS: usize = 255;
const METHODS: [&str; 5] = ["GET", "PUT", "POST", "DELETE", "HEAD"];

/// Each header that a preflight names is compared with each of the rules', and anybody can send one.
const MOST_REQUESTED_HEADERS: usize = 128;

/// The headers of a request that decide about those of its answer.
const VARY: &str = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method";

/// The CORS rules of a bucket. The first that matches a request is used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    rules: Vec<Rule>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Rule {
    id: Option<String>,
    origins: Vec<String>,
    methods: Vec<String>,
    headers: Vec<String>,
    exposed: Vec<String>,
    max_age_seconds: Option<u32>,
}

impl Configuration {
    /// Reads the body of PutBucketCors.
    pub fn from_xml(root: &Element) -> Result<Self> {
        let rules = &root.named("CORSConfiguration")?.only(&["CORSRule"])?.children;
        if !(1..=MOST_RULES).contains(&rules.len()) {
            return Err(malformed(format_args!("it must have 1 to {MOST_RULES} <CORSRule>")));
        }
        Ok(Self { rules: rules.iter().map(Rule::read).collect::<Result<_>>()? })
    }

    /// The answer of GetBucketCors.
    pub fn to_xml(&self) -> String {
        let mut xml = Writer::new("CORSConfiguration");
        for rule in &self.rules {
            xml.element("CORSRule", |xml| rule.write(xml));
        }
        xml.finish()
    }

    /// Sets the headers of CORS in the answer to a request, and tells whether a rule allows it.
    pub fn apply(&self, method: &Method, request: &HeaderMap, answer: &mut HeaderMap) -> bool {
        // Also without an origin: a cache would give this answer to a later request that has one.
        answer.insert(header::VARY, HeaderValue::from_static(VARY));
        let Some(asked) = Asked::of(method, request) else { return false };
        let rule = self.rules.iter().find(|rule| rule.allows(&asked));
        rule.inspect(|rule| rule.grant(&asked, answer)).is_some()
    }
}

/// The headers of the answer to a preflight.
pub fn preflight(rules: Option<&Configuration>, request: &HeaderMap) -> Result<HeaderMap> {
    let needed = [header::ORIGIN, header::ACCESS_CONTROL_REQUEST_METHOD];
    if let Some(name) = needed.iter().find(|name| !request.contains_key(*name)) {
        return Err(Code::BadRequest.because(format!("A preflight needs the header {name}.")));
    }
    let mut answer = HeaderMap::new();
    let why = match rules {
        Some(rules) if rules.apply(&Method::OPTIONS, request, &mut answer) => return Ok(answer),
        Some(_) => "No CORS rule of the bucket allows this origin, method and headers.",
        None => "CORS is not enabled for this bucket. Set rules with PutBucketCors.",
    };
    Err(Code::AccessForbidden.because(why))
}

/// The request of a page.
struct Asked<'a> {
    origin: &'a str,
    method: &'a str,
    headers: Vec<&'a str>,
}

impl<'a> Asked<'a> {
    /// `None` of a request that no rule can allow.
    fn of(method: &'a Method, request: &'a HeaderMap) -> Option<Self> {
        let origin = request.get(header::ORIGIN)?.to_str().ok()?;
        let method = match request.get(header::ACCESS_CONTROL_REQUEST_METHOD) {
            Some(named) => named.to_str().ok()?,
            None => method.as_str(),
        };
        let mut headers = Vec::new();
        for list in request.get_all(header::ACCESS_CONTROL_REQUEST_HEADERS) {
            headers
                .extend(list.to_str().ok()?.split(',').map(str::trim).filter(|it| !it.is_empty()));
        }
        (headers.len() <= MOST_REQUESTED_HEADERS).then_some(Self { origin, method, headers })
    }
}

impl Rule {
    fn read(element: &Element) -> Result<Self> {
        element.only(&[
            "ID",
            "AllowedOrigin",
            "AllowedMethod",
            "AllowedHeader",
            "ExposeHeader",
            "MaxAgeSeconds",
        ])?;
        let texts = |name| -> Result<Vec<String>> {
            element.all(name).map(|child| Ok(child.only(&[])?.text.trim().to_owned())).collect()
        };
        let rule = Self {
            id: element.text_of("ID")?.map(str::to_owned),
            origins: texts("AllowedOrigin")?,
            methods: texts("AllowedMethod")?,
            headers: texts("AllowedHeader")?,
            exposed: texts("ExposeHeader")?,
            max_age_seconds: element.value_of("MaxAgeSeconds")?,
        };
        rule.check().map(|()| rule)
    }

    fn check(&self) -> Result<()> {
        let refuse = |text: &str, why: &str| {
            Err(Code::InvalidRequest.because(format!("\"{text:.80}\" in a CORS rule {why}.")))
        };
        if self.origins.is_empty() || self.methods.is_empty() {
            return Err(malformed("a <CORSRule> needs an <AllowedOrigin> and an <AllowedMethod>"));
        }
        if let Some(id) = self.id.as_ref().filter(|id| id.chars().count() > MOST_ID_CHARACTERS) {
            return refuse(id, &format!("has more than {MOST_ID_CHARACTERS} characters"));
        }
        if let Some(method) = self.methods.iter().find(|it| !METHODS.contains(&it.as_str())) {
            return refuse(method, &format!("is none of the methods {}", METHODS.join(", ")));
        }
        let mut patterns = self.origins.iter().chain(&self.headers);
        if let Some(pattern) = patterns.find(|it| it.matches('*').count() > 1) {
            return refuse(pattern, "has more than one wildcard");
        }
        match self.exposed.iter().find(|it| it.contains('*') || it.parse::<HeaderName>().is_err()) {
            Some(name) => refuse(name, "cannot be exposed: name each header, without wildcards"),
            None => Ok(()),
        }
    }

    fn write(&self, xml: &mut Writer) {
        xml.optional("ID", self.id.as_ref());
        for (name, texts) in [
            ("AllowedOrigin", &self.origins),
            ("AllowedMethod", &self.methods),
            ("AllowedHeader", &self.headers),
            ("ExposeHeader", &self.exposed),
        ] {
            for text in texts {
                xml.text(name, text);
            }
        }
        xml.optional("MaxAgeSeconds", self.max_age_seconds);
    }

    fn allows(&self, asked: &Asked) -> bool {
        let any = |patterns: &[String], text: &str| patterns.iter().any(|it| fits(it, text));
        self.methods.iter().any(|method| method == asked.method)
            && any(&self.origins, asked.origin)
            && asked.headers.iter().all(|name| any(&self.headers, name))
    }

    fn grant(&self, asked: &Asked, answer: &mut HeaderMap) {
        let mut set = |name, text: &str| {
            if let Some(value) = HeaderValue::from_str(text).ok().filter(|it| !it.is_empty()) {
                answer.insert(name, value);
            }
        };
        if self.origins.iter().any(|origin| origin != "*" && fits(origin, asked.origin)) {
            set(header::ACCESS_CONTROL_ALLOW_ORIGIN, asked.origin);
            set(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true");
        } else {
            set(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*");
        }
        set(header::ACCESS_CONTROL_ALLOW_METHODS, &self.methods.join(", "));
        set(header::ACCESS_CONTROL_ALLOW_HEADERS, &asked.headers.join(", ").to_ascii_lowercase());
        set(header::ACCESS_CONTROL_EXPOSE_HEADERS, &self.exposed.join(", "));
        if let Some(seconds) = self.max_age_seconds {
            set(header::ACCESS_CONTROL_MAX_AGE, &seconds.to_string());
        }
    }
}

/// Whether a text fits a pattern with one wildcard at most, whatever their case.
fn fits(pattern: &str, text: &str) -> bool {
    let Some((start, end)) = pattern.split_once('*') else {
        return pattern.eq_ignore_ascii_case(text);
    };
    let text = text.as_bytes();
    text.len() >= start.len() + end.len()
        && text[..start.len()].eq_ignore_ascii_case(start.as_bytes())
        && text[text.len() - end.len()..].eq_ignore_ascii_case(end.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY_GET: &str = "<AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>";

    fn read(rule: &str) -> Result<Configuration> {
        let text = format!("<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>");
        Configuration::from_xml(&Element::parse(text.as_bytes())?)
    }

    #[test]
    fn a_wildcard_stands_for_any_text_between_both_ends() {
        assert!(fits("https://*.a.test", "https://b.c.A.test") && fits("ab*ba", "abba"));
        assert!(!fits("https://*.a.test", "https://b.a.test.other") && !fits("ab*ba", "aba"));
    }

    #[test]
    fn a_preflight_names_a_bounded_number_of_headers() {
        let rules = read(&format!("{ANY_GET}<AllowedHeader>*</AllowedHeader>")).unwrap();
        let ask = |headers: usize| {
            let request = [
                (header::ORIGIN, "https://a.test"),
                (header::ACCESS_CONTROL_REQUEST_METHOD, "GET"),
                (header::ACCESS_CONTROL_REQUEST_HEADERS, &"a,".repeat(headers)),
            ];
            let request = request.map(|(name, text)| (name, text.parse().unwrap()));
            preflight(Some(&rules), &HeaderMap::from_iter(request))
        };
        assert_eq!(ask(2).unwrap()[header::ACCESS_CONTROL_ALLOW_HEADERS], "a, a");
        assert_eq!(ask(MOST_REQUESTED_HEADERS + 1).unwrap_err().code, Code::AccessForbidden);
    }

    #[test]
    fn bad_rules_are_refused() {
        assert_eq!(read("").unwrap_err().code, Code::MalformedXML);
        for (more, code) in [
            ("<Other/>", Code::MalformedXML),
            ("<MaxAgeSeconds>-1</MaxAgeSeconds>", Code::MalformedXML),
            ("<AllowedMethod>PATCH</AllowedMethod>", Code::InvalidRequest),
            ("<AllowedOrigin>*.*</AllowedOrigin>", Code::InvalidRequest),
            ("<ExposeHeader>x-*</ExposeHeader>", Code::InvalidRequest),
            ("<ExposeHeader>a&#10;b</ExposeHeader>", Code::InvalidRequest),
        ] {
            assert_eq!(read(&format!("{ANY_GET}{more}")).unwrap_err().code, code, "{more}");
        }
    }
}
