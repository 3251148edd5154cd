//! CORS rules and their evaluation.

use crate::{
    Code, Result,
    xml::{XmlElement, XmlWriter, malformed},
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use serde::{Deserialize, Serialize};

const MAX_RULES: usize = 100;
const MAX_ID_CHARACTERS: usize = 255;
const METHODS: [&str; 5] = ["GET", "PUT", "POST", "DELETE", "HEAD"];

/// Bounds the work of an unauthenticated preflight, which compares each header with all allowed headers.
const MAX_REQUESTED_HEADERS: usize = 128;

/// The request headers that the CORS response headers depend on.
const VARY: &str = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method";

/// The CORS rules of a bucket. The first that matches a request is used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CorsConfig {
    rules: Vec<CorsRule>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct CorsRule {
    id: Option<String>,
    origins: Vec<String>,
    methods: Vec<String>,
    headers: Vec<String>,
    exposed: Vec<String>,
    max_age_seconds: Option<u32>,
}

impl CorsConfig {
    /// Reads the body of PutBucketCors.
    pub fn from_xml(root: &XmlElement) -> Result<Self> {
        let rules = &root.named("CORSConfiguration")?.only(&["CORSRule"])?.children;
        if !(1..=MAX_RULES).contains(&rules.len()) {
            return Err(malformed(format_args!(
                "it must have 1 to {MAX_RULES} <CORSRule> elements"
            )));
        }
        Ok(Self { rules: rules.iter().map(CorsRule::read).collect::<Result<_>>()? })
    }

    /// The response to GetBucketCors.
    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new("CORSConfiguration");
        for rule in &self.rules {
            xml.element("CORSRule", |xml| rule.write(xml));
        }
        xml.finish()
    }

    /// A sentence for each origin and request header that no browser sends. S3 accepts these, so a request may set them.
    pub fn unmatchable_values(&self) -> Vec<String> {
        let origins = self.rules.iter().flat_map(|rule| &rule.origins);
        let headers = self.rules.iter().flat_map(|rule| &rule.headers);
        let headers = headers.filter(|name| name.parse::<HeaderName>().is_err());
        origins
            .filter_map(|origin| unmatchable_origin(origin))
            .chain(headers.map(|name| {
                format!("the request header {name:?} never matches: write only its name")
            }))
            .collect()
    }

    /// Sets the CORS headers of a response, and returns whether a rule allows the request.
    pub fn apply(&self, method: &Method, request: &HeaderMap, response: &mut HeaderMap) -> bool {
        // Set `Vary` even if the request has no Origin: a cache would otherwise serve this response to a later request
        // that has one.
        response.insert(header::VARY, HeaderValue::from_static(VARY));
        let Some(cors) = CorsRequest::of(method, request) else { return false };
        let rule = self.rules.iter().find(|rule| rule.allows(&cors));
        rule.inspect(|rule| rule.grant(&cors, response)).is_some()
    }
}

/// The headers of the response to a preflight.
pub fn preflight(rules: Option<&CorsConfig>, request: &HeaderMap) -> Result<HeaderMap> {
    check_preflight(request)?;
    let mut response = HeaderMap::new();
    let reason = match rules {
        Some(rules) if rules.apply(&Method::OPTIONS, request, &mut response) => {
            return Ok(response);
        }
        Some(_) => "No CORS rule of the bucket allows this origin, method and headers.",
        None => "CORS is not enabled for this bucket. Set rules with PutBucketCors.",
    };
    Err(Code::AccessForbidden.because(reason))
}

fn check_preflight(request: &HeaderMap) -> Result<()> {
    let needed = [header::ORIGIN, header::ACCESS_CONTROL_REQUEST_METHOD];
    if let Some(name) = needed.iter().find(|name| !request.contains_key(*name)) {
        return Err(Code::BadRequest.because(format!("A preflight needs the header {name}.")));
    }
    Ok(())
}

/// The origins that a gateway allows where no bucket has rules. They may use all methods and headers.
#[derive(Debug, Clone)]
pub struct DefaultCors {
    rule: CorsRule,
}

impl DefaultCors {
    /// Fails for an origin that no browser sends.
    pub fn new(origins: Vec<String>) -> Result<Self> {
        if let Some(origin) = origins.iter().find(|origin| !is_origin_pattern(origin)) {
            return Err(Code::InvalidArgument.because(format!(
                "{origin:?} is not an origin: write * or https://HOST[:PORT], with at most one * \
                 and no final slash"
            )));
        }
        let rule = CorsRule {
            id: None,
            origins,
            methods: METHODS.map(str::to_owned).to_vec(),
            headers: vec!["*".to_owned()],
            exposed: Vec::new(),
            max_age_seconds: None,
        };
        Ok(Self { rule })
    }

    /// A sentence for each origin that has the right form, and yet never matches.
    pub fn unmatchable_values(&self) -> Vec<String> {
        self.rule.origins.iter().filter_map(|origin| unmatchable_origin(origin)).collect()
    }

    /// The headers of the response to a preflight, which [`apply`](Self::apply) completes.
    pub fn preflight(&self, request: &HeaderMap) -> Result<HeaderMap> {
        check_preflight(request)?;
        let method = Method::OPTIONS;
        let cors = CorsRequest::of(&method, request);
        let Some(cors) = cors.filter(|cors| self.rule.allows(cors)) else {
            return Err(Code::AccessForbidden.because(
                "The gateway's cors_origins do not allow this origin and method. Add the origin, or \
                 set rules with PutBucketCors.",
            ));
        };
        let mut response = HeaderMap::new();
        self.rule.grant(&cors, &mut response);
        Ok(response)
    }

    /// Lets an allowed origin read a response with all its headers. The origin and the headers are named, because
    /// browsers reject `*` if a request has `withCredentials`.
    pub fn apply(&self, origin: Option<&HeaderValue>, response: &mut HeaderMap) {
        response.insert(header::VARY, HeaderValue::from_static(VARY));
        let Some(origin) = origin else { return };
        let Ok(text) = origin.to_str() else { return };
        if !self.rule.origins.iter().any(|pattern| matches_pattern(pattern, text)) {
            return;
        }
        // The server adds the date later. SDKs correct their clock by it.
        let names = Vec::from_iter(response.keys().map(HeaderName::as_str).chain(["date"]));
        let exposed = names.join(", ");
        if let Ok(exposed) = HeaderValue::from_str(&exposed) {
            response.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
        }
        response.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
        response.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    }
}

fn unmatchable_origin(origin: &str) -> Option<String> {
    let without_default_port = match origin.split_once("://") {
        Some(("http", _)) => origin.strip_suffix(":80"),
        Some(("https", _)) => origin.strip_suffix(":443"),
        _ => None,
    };
    // Sandboxed pages send `null`. A wildcard can stand for the scheme, as in `http*`.
    let has_origin_form = is_origin_pattern(origin)
        || origin == "null"
        || origin.to_ascii_lowercase().starts_with("http*");
    let advice = match without_default_port {
        Some(meant) => format!("browsers leave out the default port: write {meant:?}"),
        None if has_origin_form => mistyped_part(origin)?.to_owned(),
        None => "write * or https://HOST[:PORT], with the host in ASCII".to_owned(),
    };
    Some(format!("the origin {origin:?} never matches; {advice}"))
}

/// What is wrong with the scheme or the port of an origin. Apps and browser extensions have schemes of their own, so
/// only one that resembles `http` or `https` counts as a mistake.
fn mistyped_part(origin: &str) -> Option<&'static str> {
    let origin = origin.to_ascii_lowercase();
    let (scheme, host) = origin.split_once("://").unwrap_or(("*", &origin));
    let is_right = ["http", "https"].contains(&scheme) || scheme.contains('*');
    let is_near = |known| model::text::edit_distance(scheme, known) <= 2;
    if !is_right && (scheme.is_empty() || is_near("http") || is_near("https")) {
        return Some("begin it with https:// or http://");
    }
    let after_address = host.rsplit(']').next().unwrap_or_default();
    let (_, port) = after_address.split_once(':')?;
    let is_port = port.contains('*') || (port.parse::<u16>().is_ok() && !port.starts_with('0'));
    (!is_port).then_some("its port must be 1 to 65535")
}

fn is_origin_pattern(pattern: &str) -> bool {
    let host = match pattern.split_once("://") {
        Some((_, host)) => host,
        None if pattern.starts_with('*') => pattern,
        None => return false,
    };
    let is_host_character = |c: char| c.is_ascii_alphanumeric() || "*.-_:[]".contains(c);
    !host.is_empty() && host.chars().all(is_host_character) && pattern.matches('*').count() <= 1
}

/// The origin, method and headers of a cross-origin request.
struct CorsRequest<'a> {
    origin: &'a str,
    method: &'a str,
    headers: Vec<&'a str>,
}

impl<'a> CorsRequest<'a> {
    /// Returns `None` for a request that no rule can allow.
    fn of(method: &'a Method, request: &'a HeaderMap) -> Option<Self> {
        let origin = request.get(header::ORIGIN)?.to_str().ok()?;
        let method = match request.get(header::ACCESS_CONTROL_REQUEST_METHOD) {
            Some(requested) => requested.to_str().ok()?,
            None => method.as_str(),
        };
        let mut headers = Vec::new();
        for list in request.get_all(header::ACCESS_CONTROL_REQUEST_HEADERS) {
            headers.extend(
                list.to_str().ok()?.split(',').map(str::trim).filter(|name| !name.is_empty()),
            );
        }
        (headers.len() <= MAX_REQUESTED_HEADERS).then_some(Self { origin, method, headers })
    }
}

impl CorsRule {
    fn read(element: &XmlElement) -> Result<Self> {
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
        let reject = |text: &str, reason: &str| {
            Err(Code::InvalidRequest.because(format!("\"{text:.80}\" in a CORS rule {reason}.")))
        };
        if self.origins.is_empty() || self.methods.is_empty() {
            return Err(malformed("a <CORSRule> needs an <AllowedOrigin> and an <AllowedMethod>"));
        }
        if let Some(id) = self.id.as_ref().filter(|id| id.chars().count() > MAX_ID_CHARACTERS) {
            return reject(id, &format!("has more than {MAX_ID_CHARACTERS} characters"));
        }
        if let Some(method) = self.methods.iter().find(|method| !METHODS.contains(&method.as_str()))
        {
            return reject(method, &format!("is not one of the methods {}", METHODS.join(", ")));
        }
        let mut patterns = self.origins.iter().chain(&self.headers);
        if let Some(pattern) = patterns.find(|pattern| pattern.matches('*').count() > 1) {
            return reject(pattern, "has more than one wildcard");
        }
        match self
            .exposed
            .iter()
            .find(|name| name.contains('*') || name.parse::<HeaderName>().is_err())
        {
            Some(name) => reject(name, "cannot be exposed: name each header, without wildcards"),
            None => Ok(()),
        }
    }

    fn write(&self, xml: &mut XmlWriter) {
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

    fn allows(&self, cors: &CorsRequest) -> bool {
        let matches_any = |patterns: &[String], text: &str| {
            patterns.iter().any(|pattern| matches_pattern(pattern, text))
        };
        self.methods.iter().any(|method| method == cors.method)
            && matches_any(&self.origins, cors.origin)
            && cors.headers.iter().all(|name| matches_any(&self.headers, name))
    }

    fn grant(&self, cors: &CorsRequest, response: &mut HeaderMap) {
        let mut set = |name, text: &str| {
            if let Some(value) = HeaderValue::from_str(text).ok().filter(|value| !value.is_empty())
            {
                response.insert(name, value);
            }
        };
        if self.origins.iter().any(|origin| origin != "*" && matches_pattern(origin, cors.origin)) {
            set(header::ACCESS_CONTROL_ALLOW_ORIGIN, cors.origin);
            set(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true");
        } else {
            set(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*");
        }
        set(header::ACCESS_CONTROL_ALLOW_METHODS, &self.methods.join(", "));
        set(header::ACCESS_CONTROL_ALLOW_HEADERS, &cors.headers.join(", ").to_ascii_lowercase());
        set(header::ACCESS_CONTROL_EXPOSE_HEADERS, &self.exposed.join(", "));
        if let Some(seconds) = self.max_age_seconds {
            set(header::ACCESS_CONTROL_MAX_AGE, &seconds.to_string());
        }
    }
}

/// Case-insensitive match against a pattern with at most one wildcard.
fn matches_pattern(pattern: &str, text: &str) -> bool {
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

    fn read(rule: &str) -> Result<CorsConfig> {
        let text = format!("<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>");
        CorsConfig::from_xml(&XmlElement::parse(text.as_bytes())?)
    }

    #[test]
    fn wildcard_matches_any_text_between_its_ends() {
        assert!(
            matches_pattern("https://*.a.test", "https://b.c.A.test")
                && matches_pattern("ab*ba", "abba")
        );
        assert!(
            !matches_pattern("https://*.a.test", "https://b.a.test.other")
                && !matches_pattern("ab*ba", "aba")
        );
    }

    #[test]
    fn preflight_headers_are_limited() {
        let rules = read(&format!("{ANY_GET}<AllowedHeader>*</AllowedHeader>")).unwrap();
        let send = |headers: usize| {
            let request = [
                (header::ORIGIN, "https://a.test"),
                (header::ACCESS_CONTROL_REQUEST_METHOD, "GET"),
                (header::ACCESS_CONTROL_REQUEST_HEADERS, &"a,".repeat(headers)),
            ];
            let request = request.map(|(name, text)| (name, text.parse().unwrap()));
            preflight(Some(&rules), &HeaderMap::from_iter(request))
        };
        assert_eq!(send(2).unwrap()[header::ACCESS_CONTROL_ALLOW_HEADERS], "a, a");
        assert_eq!(send(MAX_REQUESTED_HEADERS + 1).unwrap_err().code, Code::AccessForbidden);
    }

    #[test]
    fn origins_that_no_browser_sends_are_found() {
        for origin in
            ["*", "null", "*.a.test", "http*://a.test", "https://*", "app://a", "http://a:443"]
        {
            assert_eq!(unmatchable_origin(origin), None, "{origin}");
        }
        for origin in ["a.test", "localhost:3000", "https://a.test:443", "https://bücher.test", ""]
        {
            assert!(unmatchable_origin(origin).is_some(), "{origin}");
        }
        for origin in ["htps://a", "HTTTP://a", "://a", "https://a:99999", "http://a:", "*.a:0"] {
            assert!(unmatchable_origin(origin).is_some(), "{origin}");
        }
        for origin in ["http://[::1]", "http://[::1]:80*", "http://a:*", "tauri://localhost"] {
            assert_eq!(unmatchable_origin(origin), None, "{origin}");
        }
    }

    #[test]
    fn default_origins_must_be_able_to_match() {
        let is_valid = |origin: &str| DefaultCors::new(vec![origin.to_owned()]).is_ok();
        for origin in ["*", "*.a.test", "https://*.a.test", "http://[::1]:3000"] {
            assert!(is_valid(origin), "{origin}");
        }
        for origin in ["", "a.test", "https://a.test/", "https://*.*", "http://${HOST}"] {
            assert!(!is_valid(origin), "{origin}");
        }
    }

    #[test]
    fn bad_rules_are_rejected() {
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
