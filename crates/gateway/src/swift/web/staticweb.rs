//! Static websites: index pages, HTML listings and error pages. Applies only to anonymous requests, and to
//! those with `X-Web-Mode`.

use crate::{
    http::{
        headers,
        path::escape,
        query::{Query, is_true},
    },
    objects::cluster_access::ClusterAccess,
    swift::{
        access::{action::SwiftAction, caller::SwiftCaller, tempurl::PrefixScope},
        call::SwiftCall,
        dispatch::handle_call,
        error::{SwiftError, SwiftResult},
        listing::{ListingRow, RenderedRows, SwiftListParams, escape_xml, rows::rows},
        path::SwiftTarget,
        response::{empty, remove_cache_headers},
    },
};
use client::{Object, ObjectName, Properties};
use http::{HeaderValue, Method, Response, StatusCode, header};
use model::Action;
use serde_json::{Map, Value};
use std::fmt::Write;
use transport::{Body, full_body};

/// An empty cell of a listing.
const BLANK: &str = "&nbsp;";

/// The default media type of directory marker objects.
const DIRECTORY: &str = "application/directory";

/// The default style of listings.
const STYLE: &str = "<style type=\"text/css\">h1 { font-size: 1em } \
    th, td { text-align: left; padding: 0 1em } a { text-decoration: none }</style>";

/// A container's website settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct StaticWebSettings {
    index: Option<String>,
    error: Option<String>,
    listings: Option<String>,
    label: Option<String>,
    css: Option<String>,
    directory: Option<String>,
}

impl StaticWebSettings {
    fn of(properties: &Properties) -> Self {
        let text = |name: &str| {
            let text = properties.get(name).map(|text| text.trim().to_owned());
            text.filter(|text| !text.is_empty())
        };
        Self {
            index: text("web-index"),
            error: text("web-error"),
            listings: text("web-listings"),
            label: text("web-listings-label"),
            css: text("web-listings-css"),
            directory: text("web-directory-type"),
        }
    }

    /// Whether the container is configured as a website.
    fn is_enabled(&self) -> bool {
        self.index.is_some() || self.listings.is_some()
    }

    /// Whether an object with this media type and length is a directory marker.
    fn is_directory(&self, kind: &str, length: u64) -> bool {
        kind == self.directory.as_deref().unwrap_or(DIRECTORY) && length <= 1
    }

    fn has_listings(&self) -> bool {
        self.listings.as_deref().is_some_and(is_true)
    }
}

/// Whether website handling applies to a request.
pub fn applies(call: &SwiftCall) -> bool {
    let reads = matches!(call.method, Method::GET | Method::HEAD);
    let is_web = matches!(call.caller, SwiftCaller::Anonymous) || web_mode(call);
    reads && is_web && call.target.container.is_some()
}

fn web_mode(call: &SwiftCall) -> bool {
    call.header("x-web-mode").is_some_and(is_true)
}

/// Handles a website request.
pub async fn handle(call: SwiftCall) -> SwiftResult {
    let record = call.gateway.container(call.account(), call.container()?).await?;
    let site = record.map(|record| StaticWebSettings::of(&record.properties)).unwrap_or_default();
    match call.target.object {
        Some(_) => Box::pin(serve_object(call, &site)).await,
        None => Box::pin(serve_container(call, &site)).await,
    }
}

async fn serve_container(call: SwiftCall, site: &StaticWebSettings) -> SwiftResult {
    // Policies apply to the page or listing that is served, so a Deny of listings leaves the index page readable.
    if let Err(error) = call.require(call.action().named(Action::CairnShowContainer)).await {
        return error_page(&call, site, error).await;
    }
    if !site.is_enabled() {
        return match web_mode(&call) {
            true => Err(SwiftError::not_found()),
            false => handle_call(call).await,
        };
    }
    if !call.path.ends_with('/') {
        return Ok(redirect_with_slash(&call));
    }
    let Some(index) = &site.index else {
        return list(&call, site, "", &PrefixScope::default()).await;
    };
    match serve_page(&call, index).await {
        Err(error) if error.status == StatusCode::NOT_FOUND => {
            list(&call, site, "", &PrefixScope::default()).await
        }
        Err(error) => error_page(&call, site, error).await,
        result => result,
    }
}

async fn serve_object(call: SwiftCall, site: &StaticWebSettings) -> SwiftResult {
    let mut request = call.subrequest(call.method.clone(), call.target.clone());
    request.query = call.query.clone();
    let not_found = match handle_call(request).await {
        Ok(response) if !is_directory(&response, site) => return Ok(response),
        Ok(_) => SwiftError::not_found(),
        Err(error) if error.status == StatusCode::NOT_FOUND => error,
        // Other errors get no error page: a caller without read access could not read that either.
        Err(error) => return Err(error),
    };
    if !site.is_enabled() {
        return Err(not_found);
    }
    let name = call.object()?.to_string();
    let has_slash = name.ends_with('/');
    if let Some(index) = &site.index {
        let index_name =
            if has_slash { format!("{name}{index}") } else { format!("{name}/{index}") };
        match serve_page(&call, &index_name).await {
            Ok(_) if !has_slash => return Ok(redirect_with_slash(&call)),
            Ok(response) => return Ok(response),
            Err(error) if error.status == StatusCode::NOT_FOUND => {}
            Err(error) => return Err(error),
        }
    }
    if has_slash {
        return list(&call, site, &name, &PrefixScope::default()).await;
    }
    let params = SwiftListParams {
        prefix: format!("{name}/"),
        delimiter: "/".to_owned(),
        limit: 1,
        ..SwiftListParams::parse(&Query::default())?
    };
    let listed = match authorize_list(&call, &params.prefix).await {
        Ok(access) => rows(&call, &access, &params, false, &|rows, _| rows.count += 1).await,
        Err(error) => Err(error),
    };
    match listed {
        Ok(rows) if rows.count > 0 => Ok(redirect_with_slash(&call)),
        _ => error_page(&call, site, SwiftError::not_found()).await,
    }
}

/// Whether a response is that of a directory marker object.
fn is_directory(response: &Response<Body>, site: &StaticWebSettings) -> bool {
    let text = |name| response.headers().get(name).and_then(|v: &HeaderValue| v.to_str().ok());
    let length = text(header::CONTENT_LENGTH).and_then(|text| text.parse::<u64>().ok());
    let is_marker = text(header::CONTENT_TYPE)
        .zip(length)
        .is_some_and(|(kind, length)| site.is_directory(kind, length));
    is_marker && response.status().is_success()
}

/// Serves another object of the same container, with the caller's method and headers.
async fn serve_page(call: &SwiftCall, object: &str) -> SwiftResult {
    let Ok(object) = object.parse() else { return Err(SwiftError::not_found()) };
    let target = SwiftTarget { object: Some(object), ..call.target.clone() };
    handle_call(call.subrequest(call.method.clone(), target)).await
}

/// Responds with the container's error page, if it has one that the caller may read.
async fn error_page(
    call: &SwiftCall,
    site: &StaticWebSettings,
    failure: SwiftError,
) -> SwiftResult {
    let status = failure.status;
    let Some(error) = &site.error else { return Err(failure) };
    let mut request = call.subrequest(call.method.clone(), call.target.clone());
    // Ranges and conditions do not apply to the error page.
    for name in [
        header::RANGE,
        header::IF_MATCH,
        header::IF_NONE_MATCH,
        header::IF_MODIFIED_SINCE,
        header::IF_UNMODIFIED_SINCE,
    ] {
        request.headers.remove(name);
    }
    match serve_page(&request, &format!("{}{error}", status.as_u16())).await {
        Ok(mut response) if response.status().is_success() => {
            *response.status_mut() = status;
            // With the page's own cache headers, browsers would cache the error.
            let headers = response.headers_mut();
            remove_cache_headers(headers);
            headers.remove(header::LAST_MODIFIED);
            headers.remove(header::ETAG);
            Ok(response)
        }
        _ => Err(failure),
    }
}

/// 301 to the same path with a slash.
fn redirect_with_slash(call: &SwiftCall) -> Response<Body> {
    let mut response = empty(StatusCode::MOVED_PERMANENTLY);
    let location = format!("{}{}/", call.base_url, call.path);
    headers::set(response.headers_mut(), "location", &location);
    response
}

/// The HTML listing for a prefix-based temporary URL, if the request is for a directory and listings are on.
///
/// # Errors
/// 404 for the container's root if listings are off.
pub async fn temp_url_listing(
    call: &SwiftCall,
    signed: &PrefixScope,
) -> SwiftResult<Option<Response<Body>>> {
    let name = call.target.object.as_ref().map_or("", ObjectName::as_str);
    if !name.is_empty() && !name.ends_with('/') {
        return Ok(None);
    }
    let record = call.gateway.container(call.account(), call.container()?).await?;
    let mut site =
        record.map(|record| StaticWebSettings::of(&record.properties)).unwrap_or_default();
    if name.is_empty() && !site.has_listings() {
        return Err(SwiftError::not_found());
    }
    let existing = match name {
        "" => None,
        _ => call.require(call.action()).await?.reader.head_if_exists(call.address()?).await?,
    };
    let is_regular_object =
        |object: Object| !site.is_directory(&object.description.media_type, object.entry.size);
    if !site.has_listings() || existing.is_some_and(is_regular_object) {
        return Ok(None);
    }
    // The signature does not cover the container's error pages and style sheets.
    site.error = None;
    site.css = site.css.filter(|css| is_absolute(css));
    list(call, &site, name, signed).await.map(Some)
}

async fn authorize_list(call: &SwiftCall, prefix: &str) -> Result<ClusterAccess, SwiftError> {
    call.authorize(SwiftAction::listing(call.account(), call.container()?, prefix)).await
}

/// An HTML listing of the names below a prefix. For a temporary URL, its links carry the `signed` query.
async fn list(
    call: &SwiftCall,
    site: &StaticWebSettings,
    prefix: &str,
    signed: &PrefixScope,
) -> SwiftResult {
    let label = label(call, site);
    if !site.has_listings() {
        let text = "<h1>Web Listing Disabled</h1><p>The owner of this web site has disabled web \
            listing.</p><p>If you are the owner of this web site, you can enable web listing by \
            setting X-Container-Meta-Web-Listings.</p>";
        let page = document(site, &label, prefix, text.to_owned());
        let error = SwiftError::page(StatusCode::NOT_FOUND, page);
        return error_page(call, site, error).await;
    }
    let access = match authorize_list(call, prefix).await {
        Ok(access) => access,
        Err(error) => return error_page(call, site, error).await,
    };
    let params = SwiftListParams {
        prefix: prefix.to_owned(),
        delimiter: "/".to_owned(),
        ..SwiftListParams::parse(&Query::default())?
    };
    let push = |rows: &mut RenderedRows, row| push_row(rows, prefix, signed, &row);
    let rows = rows(call, &access, &params, false, &push).await?;
    if !prefix.is_empty() && rows.count == 0 {
        return error_page(call, site, SwiftError::not_found()).await;
    }
    let page = document(site, &label, prefix, table(&label, prefix, rows, signed));
    let mut response = Response::new(full_body(page));
    let kind = HeaderValue::from_static("text/html; charset=UTF-8");
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    Ok(response)
}

/// The title of a listing.
fn label(call: &SwiftCall, site: &StaticWebSettings) -> String {
    let path = call.decoded_path();
    match &site.label {
        Some(label) => format!("{label}/{}", path.splitn(5, '/').nth(4).unwrap_or_default()),
        None => path,
    }
}

fn document(site: &StaticWebSettings, label: &str, prefix: &str, mut body: String) -> String {
    let style = match &site.css {
        Some(css) => {
            let absolute = is_absolute(css);
            let up = if absolute { 0 } else { prefix.matches('/').count() };
            let css = format!("{}{}", "../".repeat(up), link(css, absolute));
            format!("<link rel=\"stylesheet\" type=\"text/css\" href=\"{css}\" />")
        }
        None => STYLE.to_owned(),
    };
    let label = escape_xml(label);
    let head = format!(
        "<!DOCTYPE html>\n<html>\n <head>\n  <title>Listing of {label}</title>\n  {style}\n \
         </head>\n <body>\n"
    );
    // The body can have many megabytes, and is not copied.
    body.insert_str(0, &head);
    body + "\n </body>\n</html>\n"
}

/// Whether a style sheet is a URL or an absolute path, instead of an object in the container.
fn is_absolute(css: &str) -> bool {
    ["/", "http://", "https://"].iter().any(|begin| css.starts_with(begin))
}

/// Escapes a name for a link. A URL keeps its colon.
fn link(name: &str, is_url: bool) -> String {
    let escaped = escape(name);
    if is_url { escaped.replacen("%3A", ":", 1) } else { escaped }
}

fn table(label: &str, prefix: &str, rows: RenderedRows, signed: &PrefixScope) -> String {
    let mut head = format!(
        "  <h1 id=\"title\">Listing of {}</h1>\n  <table id=\"listing\">\n   <tr id=\"heading\">\n    \
         <th class=\"colname\">Name</th>\n    <th class=\"colsize\">Size</th>\n    \
         <th class=\"coldate\">Date</th>\n   </tr>\n",
        escape_xml(label)
    );
    let parent = prefix.strip_suffix('/').unwrap_or(prefix);
    let parent = &parent[..parent.rfind('/').map_or(0, |at| at + 1)];
    if !prefix.is_empty() && parent.starts_with(&signed.prefix) {
        write_row(&mut head, signed, "id=\"parent\" class=\"item\"", "../", BLANK, BLANK);
    }
    rows.between(&head, "  </table>")
}

/// Adds a row to the table. Folders come first.
fn push_row(rows: &mut RenderedRows, prefix: &str, signed: &PrefixScope, row: &ListingRow) {
    rows.count += 1;
    match row {
        ListingRow::Prefix(name) => {
            let name = name.strip_prefix(prefix).unwrap_or(name);
            write_row(&mut rows.leading, signed, "class=\"item subdir\"", name, BLANK, BLANK);
        }
        ListingRow::Entry(_, name, fields) => {
            let name = name.strip_prefix(prefix).unwrap_or(name);
            let text = |key: &str| fields.get(key).and_then(Value::as_str).unwrap_or_default();
            let kinds: Vec<_> = text("content_type")
                .to_ascii_lowercase()
                .split('/')
                .map(|kind| format!("type-{}", escape_xml(kind)))
                .collect();
            let date =
                text("last_modified").split('.').next().unwrap_or_default().replace('T', " ");
            let id = format!("class=\"item {}\"", kinds.join(" "));
            write_row(&mut rows.text, signed, &id, name, &size(fields), &date);
        }
    }
}

fn write_row(
    page: &mut String,
    signed: &PrefixScope,
    id: &str,
    name: &str,
    size: &str,
    date: &str,
) {
    let _ = writeln!(
        page,
        "   <tr {id}>\n    <td class=\"colname\"><a href=\"{}{}\">{}</a></td>\n    \
         <td class=\"colsize\">{size}</td>\n    <td class=\"coldate\">{date}</td>\n   </tr>",
        href(name),
        escape_xml(&signed.query),
        escape_xml(name)
    );
}

/// A relative link to a name. A leading slash must not make it absolute.
fn href(name: &str) -> String {
    let dot_slash = if name.starts_with('/') { "./" } else { "" };
    format!("{dot_slash}{}", escape(name))
}

fn size(fields: &Map<String, Value>) -> String {
    format_size(fields.get("bytes").and_then(Value::as_u64).unwrap_or_default())
}

/// Formats a size with a binary unit.
fn format_size(bytes: u64) -> String {
    let mut value = bytes as f64;
    let mut unit = "";
    for next in ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"] {
        if value.round() < 1024.0 {
            break;
        }
        (value, unit) = (value / 1024.0, next);
    }
    format!("{}{unit}", value.round() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swift::listing::OBJECT;
    use proptest::prelude::*;

    fn table(label: &str, prefix: &str, rows: &[ListingRow], signed: &PrefixScope) -> String {
        let mut rendered = RenderedRows::default();
        rows.iter().for_each(|row| push_row(&mut rendered, prefix, signed, row));
        super::table(label, prefix, rendered, signed)
    }

    #[test]
    fn sizes_are_formatted_with_units() {
        for (bytes, text) in
            [(0, "0"), (1023, "1023"), (1024, "1Ki"), (1536, "2Ki"), (1_048_576, "1Mi")]
        {
            assert_eq!(format_size(bytes), text);
        }
    }

    #[test]
    fn settings_come_from_container_metadata() {
        let mut properties = Properties::new();
        assert!(!StaticWebSettings::of(&properties).is_enabled());
        properties.insert("web-listings".into(), " True ".into());
        assert!(
            StaticWebSettings::of(&properties).is_enabled()
                && StaticWebSettings::of(&properties).has_listings()
        );
        properties.insert("web-listings".into(), "no".into());
        assert!(
            StaticWebSettings::of(&properties).is_enabled()
                && !StaticWebSettings::of(&properties).has_listings()
        );
        properties.insert("web-index".into(), " ".into());
        assert_eq!(StaticWebSettings::of(&properties).index, None);
    }

    #[test]
    fn names_in_pages_are_escaped() {
        let rows = vec![ListingRow::Prefix("p/<b>/".into())];
        let unsigned = PrefixScope::default();
        let page = table("<x>", "p/", &rows, &unsigned);
        assert!(page.contains("<a href=\"%3Cb%3E/\">&lt;b&gt;/</a>"), "{page}");
        assert!(page.contains("Listing of &lt;x&gt;") && page.contains("href=\"../\""));
        let rows = [ListingRow::Prefix("d//".into()), ListingRow::Prefix("d/a:b/".into())];
        let page = table("x", "d/", &rows, &unsigned);
        assert!(page.contains("href=\".//\"") && page.contains("href=\"a%3Ab/\""), "{page}");
        let signed = |prefix: &str| PrefixScope { prefix: prefix.into(), query: "?a=1&b=2".into() };
        let page = table("x", "d/", &rows, &signed(""));
        for href in ["../?a=1&amp;b=2", ".//?a=1&amp;b=2"] {
            assert!(page.contains(&format!("href=\"{href}\"")), "{page}");
        }
        assert!(!table("x", "d/", &rows, &signed("d")).contains("../"));
        let site = |css: &str| StaticWebSettings {
            css: Some(css.to_owned()),
            ..StaticWebSettings::default()
        };
        for (css, href) in [
            ("a.css", "\"../../a.css\""),
            ("/a\"b.css", "\"/a%22b.css\""),
            ("http://h/a.css", "\"http://h/a.css\""),
        ] {
            let page = document(&site(css), "l", "x/y/", String::new());
            assert!(page.contains(&format!("href={href}")), "{page}");
        }
    }

    proptest! {
        #[test]
        fn names_cannot_inject_markup(name in any::<String>(), kind in any::<String>(), prefix in "[a<>\"&/]{0,9}") {
            let fields = [("bytes", Value::from(7)), ("content_type", kind.into())];
            let fields = fields.map(|(name, value)| (name.to_owned(), value)).into_iter().collect();
            let rows = [ListingRow::Prefix(format!("{prefix}{name}")), ListingRow::Entry(&OBJECT, name.clone(), fields)];
            let site = StaticWebSettings { css: Some(name.clone()), ..StaticWebSettings::of(&Properties::new()) };
            let signed = PrefixScope { query: name.clone(), ..PrefixScope::default() };
            let page = document(&site, &name, &prefix, table(&name, &prefix, &rows, &signed));
            let harmless = StaticWebSettings { css: Some("x".into()), ..StaticWebSettings::of(&Properties::new()) };
            let fields = [("content_type", Value::from("x"))].map(|(n, v)| (n.to_owned(), v));
            let rows = [ListingRow::Prefix("x".into()), ListingRow::Entry(&OBJECT, "x".into(), fields.into_iter().collect())];
            let parent = if prefix.is_empty() { "" } else { "x" };
            let other = document(&harmless, "x", parent, table("x", parent, &rows, &PrefixScope::default()));
            for mark in ['<', '>', '"'] {
                prop_assert_eq!(page.matches(mark).count(), other.matches(mark).count(), "{}", page);
            }
        }
    }
}
