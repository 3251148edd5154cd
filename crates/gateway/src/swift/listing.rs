//! Listings of accounts and containers: their parameters and formats. `rows` reads a container's entries.

pub(crate) mod rows;

use crate::{
    http::{path::escape, query::Query, time},
    objects::{
        attributes::entry::{self, DELETE_MARKER_TYPE},
        large::symlink::SwiftSymlink,
    },
    swift::{
        error::SwiftError,
        limits,
        path::SwiftAccount,
        versions::{format_id, was_configured},
    },
};
use client::{Container, ContainerEntry, ObjectEntry, types::VersionId};
use http::{HeaderMap, HeaderValue, StatusCode, header};
use serde_json::{Map, Value, json};
use std::fmt::Write;

/// The format of a listing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListingFormat {
    /// One name per line.
    Text,
    Json,
    Xml,
}

impl ListingFormat {
    /// The requested format, from the `format` parameter or else from `Accept`.
    ///
    /// # Errors
    /// 406 if the client accepts no supported format.
    pub fn negotiate(query: &Query, headers: &HeaderMap) -> Result<Self, SwiftError> {
        if let Some(format) = query.get("format") {
            return Ok(match format.to_ascii_lowercase().as_str() {
                "json" => Self::Json,
                "xml" => Self::Xml,
                _ => Self::Text,
            });
        }
        let Some(accept) = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()) else {
            return Ok(Self::Text);
        };
        if accept.trim().is_empty() { Ok(Self::Text) } else { Self::accepted(accept) }
    }

    /// The preferred format in an `Accept` header.
    ///
    /// # Errors
    /// 400 if the header is malformed, 406 if it lists no supported type.
    pub fn accepted(accept: &str) -> Result<Self, SwiftError> {
        best_format(accept)
    }

    /// The format of a version listing, which is always JSON.
    ///
    /// # Errors
    /// 406 if the client requests another.
    pub fn negotiate_for_versions(query: &Query, headers: &HeaderMap) -> Result<Self, SwiftError> {
        let text = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
        if !query.has("format") && text.is_none_or(|accept| accept.trim() == "*/*") {
            return Ok(Self::Json);
        }
        match Self::negotiate(query, headers) {
            Ok(Self::Json) => Ok(Self::Json),
            _ => Err(SwiftError::new(StatusCode::NOT_ACCEPTABLE)),
        }
    }

    /// Sets `Content-Type` and `Vary`.
    pub fn write_headers(self, headers: &mut HeaderMap) {
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(self.content_type()));
        headers.insert(header::VARY, HeaderValue::from_static("Accept"));
    }

    fn content_type(self) -> &'static str {
        match self {
            Self::Text => "text/plain; charset=utf-8",
            Self::Json => "application/json; charset=utf-8",
            Self::Xml => "application/xml; charset=utf-8",
        }
    }
}

fn best_format(accept: &str) -> Result<ListingFormat, SwiftError> {
    let malformed = || SwiftError::bad_request("Invalid Accept header");
    let known = [
        ("text/plain", ListingFormat::Text),
        ("application/json", ListingFormat::Json),
        ("application/xml", ListingFormat::Xml),
        ("text/xml", ListingFormat::Xml),
    ];
    let mut preferred: Option<(u32, usize, ListingFormat)> = None;
    for part in accept.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let mut fields = part.split(';').map(str::trim);
        let range = fields.next().unwrap_or_default();
        let (main, sub) = range.split_once('/').ok_or_else(malformed)?;
        let mut weight = 1000;
        for field in fields {
            let Some((name, value)) = field.split_once('=') else { continue };
            if name.trim() == "q" {
                let value: f32 = value.trim().parse().map_err(|_| malformed())?;
                weight = (value.clamp(0.0, 1.0) * 1000.0) as u32;
            }
        }
        let specificity = usize::from(main != "*") + usize::from(sub != "*");
        for (kind, format) in known {
            let (known_main, known_sub) = kind.split_once('/').unwrap_or_default();
            let fits = (main == "*" || main == known_main) && (sub == "*" || sub == known_sub);
            let better = preferred.is_none_or(|(w, e, _)| (weight, specificity) > (w, e));
            if fits && weight > 0 && better {
                preferred = Some((weight, specificity, format));
            }
        }
    }
    preferred
        .map(|(_, _, format)| format)
        .ok_or_else(|| SwiftError::new(StatusCode::NOT_ACCEPTABLE))
}

/// The parameters of a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SwiftListParams {
    /// List names with this prefix.
    pub prefix: String,
    /// The delimiter that groups names into common prefixes.
    pub delimiter: String,
    /// List names after this one.
    pub marker: String,
    /// List names before this one.
    pub end_marker: String,
    /// The maximum number of entries.
    pub limit: u32,
    /// List in descending order.
    pub reverse: bool,
    /// List only the objects directly below the prefix, without common prefixes.
    pub path: bool,
}

impl SwiftListParams {
    /// Parses the query.
    ///
    /// # Errors
    /// 412 if the limit is too high.
    pub fn parse(query: &Query) -> Result<Self, SwiftError> {
        let text = |name| query.get(name).unwrap_or_default().to_owned();
        let digits = query.non_empty("limit").filter(|l| l.bytes().all(|b| b.is_ascii_digit()));
        let limit = match digits {
            None => limits::LISTING,
            Some(digits) => match digits.parse::<u32>() {
                Ok(limit) if limit <= limits::LISTING => limit,
                _ => {
                    let max = limits::LISTING;
                    let text = format!("Maximum limit is {max}");
                    return Err(SwiftError::with_message(StatusCode::PRECONDITION_FAILED, text));
                }
            },
        };
        let mut params = Self {
            prefix: text("prefix"),
            delimiter: text("delimiter"),
            marker: text("marker"),
            end_marker: text("end_marker"),
            limit,
            reverse: query.is_true("reverse"),
            path: false,
        };
        if let Some(value) = query.get("path") {
            let path = value.trim_end_matches('/');
            params.prefix = if value.is_empty() { String::new() } else { format!("{path}/") };
            params.delimiter = "/".to_owned();
            params.path = true;
        }
        Ok(params)
    }

    /// Whether a name is between the markers.
    pub fn is_between(&self, name: &str) -> bool {
        let (first, last) = match self.reverse {
            false => (&self.marker, &self.end_marker),
            true => (&self.end_marker, &self.marker),
        };
        name > first.as_str() && (last.is_empty() || name < last.as_str())
    }
}

/// The XML layout of an entry. Clients locate elements by position, so other JSON fields are omitted.
pub struct XmlLayout {
    /// The name of the element of an entry.
    pub element: &'static str,
    /// The names of the elements inside it, in their order.
    pub children: &'static [&'static str],
}

/// A container in the listing of its account.
const CONTAINER: XmlLayout =
    XmlLayout { element: "container", children: &["name", "count", "bytes", "last_modified"] };

/// An object in the listing of its container.
pub const OBJECT: XmlLayout = XmlLayout {
    element: "object",
    children: &["name", "hash", "bytes", "content_type", "last_modified"],
};

/// An entry of a listing, ready for rendering.
pub enum ListingRow {
    /// An object or a container: the kind, its name, and its fields.
    Entry(&'static XmlLayout, String, Map<String, Value>),
    /// A common prefix.
    Prefix(String),
}

/// A container in its account's listing.
pub fn container_row(entry: &ContainerEntry) -> ListingRow {
    let mut fields = Map::new();
    fields.insert("name".into(), entry.name.as_str().into());
    fields.insert("count".into(), entry.live_objects.into());
    fields.insert("bytes".into(), entry.bytes.into());
    fields.insert("last_modified".into(), time::format_iso(entry.modified).into());
    ListingRow::Entry(&CONTAINER, entry.name.to_string(), fields)
}

/// Whether an object's properties matter to a listing.
pub fn needs_properties(entry: &ObjectEntry) -> bool {
    entry.properties.is_none() && entry.notes.link
}

/// An object in the listing of its container.
pub fn object_row(
    entry: &ObjectEntry,
    account: &SwiftAccount,
    container: &Container,
) -> ListingRow {
    let mut fields = object_fields(entry, account);
    if let Some(since) = entry.current_since.filter(|since| *since > entry.modified) {
        fields.insert("last_modified".into(), time::format_iso(since).into());
    }
    // Swift lists a current version as a link to it. Only clients that asked for versions expect that.
    if let Some(VersionId::Number(version)) = entry.id
        && was_configured(container)
    {
        let (account, id) = (escape(&account.to_string()), time::format_swift(version.0));
        let (container, object) = (escape(container.name.as_str()), escape(entry.name.as_str()));
        let path = format!("/v1/{account}/{container}/{object}?version-id={id}");
        fields.insert("symlink_path".into(), path.into());
        fields.insert("version_symlink".into(), true.into());
    }
    ListingRow::Entry(&OBJECT, entry.name.to_string(), fields)
}

fn object_fields(entry: &ObjectEntry, account: &SwiftAccount) -> Map<String, Value> {
    let mut fields = Map::new();
    fields.insert("name".into(), entry.name.as_str().into());
    fields.insert("hash".into(), entry::md5(entry).unwrap_or_default().into());
    fields.insert("bytes".into(), entry.notes.bytes.unwrap_or(entry.size).into());
    fields.insert("content_type".into(), entry.media_type().into());
    fields.insert("last_modified".into(), time::format_iso(entry.modified).into());
    if let Some(etag) = entry.notes.etag.as_ref().filter(|_| entry.parts.is_none()) {
        fields.insert("slo_etag".into(), format!("\"{etag}\"").into());
    }
    if let Some(link) = entry.properties.as_ref().and_then(SwiftSymlink::of) {
        fields.insert("symlink_path".into(), link.path(account).into());
        if let Some(etag) = link.etag {
            fields.insert("symlink_etag".into(), etag.into());
        }
        if let Some(bytes) = link.bytes {
            fields.insert("symlink_bytes".into(), bytes.into());
        }
        if let Some(etag) = link.slo_etag {
            fields.insert("slo_etag".into(), format!("\"{etag}\"").into());
        }
    }
    fields
}

/// A version of an object in its container's listing of versions.
pub fn version_row(entry: &ObjectEntry, account: &SwiftAccount) -> ListingRow {
    let mut fields = object_fields(entry, account);
    fields.insert("version_id".into(), format_id(entry.id.unwrap_or(VersionId::Null)).into());
    fields.insert("is_latest".into(), entry.latest.into());
    if entry.marker {
        fields.insert("content_type".into(), DELETE_MARKER_TYPE.into());
        fields.insert("hash".into(), entry::EMPTY_MD5.into());
    }
    ListingRow::Entry(&OBJECT, entry.name.to_string(), fields)
}

/// The rows of a listing as text, which takes a fraction of the memory of their fields.
#[derive(Default)]
pub struct RenderedRows {
    /// The rows that come before all others: a web page begins with the folders.
    pub leading: String,
    pub text: String,
    pub count: u32,
}

impl RenderedRows {
    /// The memory of the text.
    pub fn bytes(&self) -> u64 {
        (self.leading.len() + self.text.len()) as u64
    }

    /// Adds a row to the listing of an `account` or a `container`, as `kind` says.
    pub fn push(&mut self, format: ListingFormat, kind: &str, row: ListingRow) {
        let text = &mut self.text;
        match format {
            ListingFormat::Text => {
                let (ListingRow::Entry(_, name, _) | ListingRow::Prefix(name)) = row;
                text.extend([name.as_str(), "\n"]);
            }
            ListingFormat::Json => {
                let fields = match row {
                    ListingRow::Entry(_, _, fields) => Value::Object(fields),
                    ListingRow::Prefix(prefix) => json!({ "subdir": prefix }),
                };
                let separator = if self.count == 0 { "" } else { "," };
                text.extend([separator, &fields.to_string()]);
            }
            ListingFormat::Xml => write_xml_row(text, kind, row),
        }
        self.count += 1;
    }

    /// The whole listing. `name` is that of the account or container.
    pub fn finish(self, format: ListingFormat, kind: &str, name: &str) -> String {
        let (head, tail) = match format {
            ListingFormat::Text => return self.text,
            ListingFormat::Json => ("[".to_owned(), "]".to_owned()),
            ListingFormat::Xml => {
                let declaration = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>";
                let name = escape_xml(name);
                (format!("{declaration}\n<{kind} name=\"{name}\">"), format!("</{kind}>"))
            }
        };
        self.between(&head, &tail)
    }

    /// The rows between a head and a tail, without a second copy of the text.
    pub fn between(mut self, head: &str, tail: &str) -> String {
        self.leading.insert_str(0, head);
        self.text.insert_str(0, &self.leading);
        self.text + tail
    }
}

fn write_xml_row(xml: &mut String, kind: &str, row: ListingRow) {
    match row {
        ListingRow::Entry(XmlLayout { element, children }, _, fields) => {
            let _ = write!(xml, "<{element}>");
            for name in *children {
                let text = match fields.get(*name) {
                    Some(Value::String(text)) => escape_xml(text),
                    Some(Value::Bool(true)) => "True".to_owned(),
                    Some(Value::Bool(false)) => "False".to_owned(),
                    Some(value) => value.to_string(),
                    None => String::new(),
                };
                let _ = write!(xml, "<{name}>{text}</{name}>");
            }
            let _ = write!(xml, "</{element}>");
        }
        ListingRow::Prefix(prefix) => {
            let prefix = escape_xml(&prefix);
            let _ = match kind {
                "account" => write!(xml, "<subdir name=\"{prefix}\"/>"),
                _ => write!(xml, "<subdir name=\"{prefix}\"><name>{prefix}</name></subdir>"),
            };
        }
    }
}

/// Escapes text for XML. Characters that XML cannot represent are replaced.
pub fn escape_xml(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\t' | '\n' | '\r' => {
                let _ = write!(escaped, "&#{};", u32::from(c));
            }
            '\0'..' ' | '\u{fffe}' | '\u{ffff}' => escaped.push('\u{fffd}'),
            c => escaped.push(c),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;
    use proptest::prelude::*;

    fn render(format: ListingFormat, kind: &str, name: &str, rows: Vec<ListingRow>) -> String {
        let mut rendered = RenderedRows::default();
        rows.into_iter().for_each(|row| rendered.push(format, kind, row));
        rendered.finish(format, kind, name)
    }

    fn form(query: &str, accept: Option<&'static str>) -> Result<ListingFormat, u16> {
        let mut headers = HeaderMap::new();
        if let Some(accept) = accept {
            headers.insert(header::ACCEPT, HeaderValue::from_static(accept));
        }
        ListingFormat::negotiate(&Query::parse(query).unwrap(), &headers)
            .map_err(|r| r.status.as_u16())
    }

    #[test]
    fn format_is_negotiated() {
        assert_eq!(form("", None), Ok(ListingFormat::Text));
        assert_eq!(form("format=json", Some("text/xml")), Ok(ListingFormat::Json));
        assert_eq!(form("format=XML", None), Ok(ListingFormat::Xml));
        assert_eq!(form("format=what", None), Ok(ListingFormat::Text));
        assert_eq!(form("", Some("application/json")), Ok(ListingFormat::Json));
        assert_eq!(form("", Some("application/json;q=0.2, text/xml")), Ok(ListingFormat::Xml));
        assert_eq!(form("", Some("*/*")), Ok(ListingFormat::Text));
        assert_eq!(form("", Some(" ")), Ok(ListingFormat::Text));
        assert_eq!(form("", Some("application/*")), Ok(ListingFormat::Json));
        assert_eq!(form("", Some("image/png")), Err(406));
        assert_eq!(form("", Some("nonsense")), Err(400));
    }

    #[test]
    fn parameters_are_parsed_as_in_swift() {
        let params = |query: &str| {
            SwiftListParams::parse(&Query::parse(query).unwrap()).map_err(|r| r.status.as_u16())
        };
        assert_eq!(params("").unwrap().limit, 10_000);
        assert_eq!(params("limit=7&marker=a&reverse=on").unwrap().limit, 7);
        assert_eq!(params("limit=10001"), Err(412));
        assert_eq!(params("limit=x").unwrap().limit, 10_000);
        let path = params("path=a/b/").unwrap();
        assert_eq!((path.prefix.as_str(), path.delimiter.as_str(), path.path), ("a/b/", "/", true));
        assert_eq!(params("path=").unwrap().prefix, "");
        assert_eq!(params("path=/").unwrap().prefix, "/");
        let between = |query: &str| params(query).unwrap().is_between("a/b/");
        for query in ["", "marker=a/b&end_marker=a/b/c", "reverse=on&marker=a/b/c&end_marker=a/b"] {
            assert!(between(query), "{query}");
        }
        for query in ["marker=a/b/c", "marker=a/b/", "reverse=on&end_marker=a/b/c", "end_marker=a"]
        {
            assert!(!between(query), "{query}");
        }
    }

    #[test]
    fn xml_has_its_elements_in_their_order() {
        let fields = |names: &[&str]| names.iter().map(|&n| (n.to_owned(), n.into())).collect();
        let object = ["bytes", "content_type", "hash", "last_modified", "name", "slo_etag"];
        let rows = vec![ListingRow::Entry(&OBJECT, "o".into(), fields(&object))];
        let xml = render(ListingFormat::Xml, "container", "c", rows);
        let expected = "<container name=\"c\"><object><name>name</name><hash>hash</hash>\
             <bytes>bytes</bytes><content_type>content_type</content_type>\
             <last_modified>last_modified</last_modified></object></container>";
        assert_eq!(xml.lines().last(), Some(expected));
        let container = fields(&["bytes", "count", "last_modified", "name"]);
        let rows = vec![
            ListingRow::Entry(&CONTAINER, "c".into(), container),
            ListingRow::Prefix("d".into()),
        ];
        let xml = render(ListingFormat::Xml, "account", "a", rows);
        let expected = "<account name=\"a\"><container><name>name</name><count>count</count>\
             <bytes>bytes</bytes><last_modified>last_modified</last_modified></container>\
             <subdir name=\"d\"/></account>";
        assert_eq!(xml.lines().last(), Some(expected));
    }

    #[test]
    fn names_are_escaped() {
        let rows = || vec![ListingRow::Prefix("a<&\"'>\u{1}\n\u{7f}\u{85}".into())];
        let xml = render(ListingFormat::Xml, "container", "c&d", rows());
        assert!(
            xml.contains(
                "<container name=\"c&amp;d\"><subdir name=\"a&lt;&amp;&quot;'&gt;\u{fffd}&#10;\u{7f}\u{85}\">"
            ),
            "{xml}"
        );
        assert_eq!(
            render(ListingFormat::Json, "container", "c", rows()),
            "[{\"subdir\":\"a<&\\\"'>\\u0001\\n\u{7f}\u{85}\"}]"
        );
        assert_eq!(render(ListingFormat::Text, "container", "c", vec![]), "");
    }

    proptest! {
        #[test]
        fn limit_never_exceeds_the_maximum(
            text in "(limit|path|prefix|delimiter|marker|format|reverse)=[0-9a-z/%+]{0,12}(&limit=[0-9]{0,25})?",
            accept in "[a-z*/;q=0-9., -]{0,40}|\\PC{0,20}",
        ) {
            if let Ok(query) = Query::parse(&text) {
                if let Ok(params) = SwiftListParams::parse(&query) {
                    prop_assert!(params.limit <= limits::LISTING);
                }
                let mut headers = HeaderMap::new();
                if let Ok(accept) = HeaderValue::from_str(&accept) {
                    headers.insert(header::ACCEPT, accept);
                }
                let _ = (ListingFormat::negotiate(&query, &headers), ListingFormat::negotiate_for_versions(&query, &headers));
            }
        }

        #[test]
        fn no_name_breaks_a_listing(name in any::<String>()) {
            let xml = render(ListingFormat::Xml, "container", &name, vec![ListingRow::Prefix(name.clone())]);
            prop_assert_eq!(xml.matches(['<', '>']).count(), 2 * 7, "{}", xml);
            prop_assert!(!xml[40..].contains(|c| c < ' ' && c != '\n'));
            let json = render(ListingFormat::Json, "container", &name, vec![ListingRow::Prefix(name.clone())]);
            let read: Value = serde_json::from_str(&json).unwrap();
            prop_assert_eq!(read[0]["subdir"].as_str(), Some(name.as_str()));
        }
    }
}
