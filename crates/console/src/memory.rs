//! The memory that a user's request reserves before its form is read.

use gateway::{
    http::query::Query,
    objects::shared::reservation::{LISTING_BYTES, deletion_bytes},
};
use http::{Method, Uri};
use model::cost;

/// The copies of a form: as received, as text, as fields, and in the page that asks again.
const FORM_COPIES: u64 = 8;

/// A page with a table of short names.
const TABLE_BYTES: u64 = 2 << 20;

/// A folder's page, which has each name in several links.
const FOLDER_BYTES: u64 = 6 << 20;

/// The rows of an order by size or date: those of a call, and the best so far.
const ORDER_BYTES: u64 = 3 * LISTING_BYTES;

/// The objects that a copy or a move has in progress. Most are links, or small.
const COPY_BYTES: u64 = 16 << 20;

/// The memory of a request whose form has up to `form_bytes`. Transfers reserve their own. The pages about the cluster
/// reserve nothing, so that they work during an overload.
pub fn request_bytes(method: &Method, uri: &Uri, form_bytes: u64) -> u64 {
    let is_post = method == Method::POST;
    let page_bytes = match uri.path().trim_start_matches('/') {
        "folder" if sorts(uri) => FOLDER_BYTES + ORDER_BYTES,
        "folder" => FOLDER_BYTES,
        "delete" if is_post => LISTING_BYTES + deletion_bytes(u64::MAX, u64::MAX),
        "delete" | "restore" => LISTING_BYTES,
        "copy" | "move" | "rename" => LISTING_BYTES + COPY_BYTES,
        "settings" if is_post => cost::MAX_PAGE_BYTES,
        "rewind" => cost::MAX_PAGE_BYTES,
        // A page of names, and the transfer of one object after the other.
        "tar" => 2 * LISTING_BYTES,
        "files" | "object" | "settings" | "space" | "access" | "user" | "iam" | "identity" => {
            TABLE_BYTES
        }
        _ => 0,
    };
    form_bytes * FORM_COPIES + page_bytes
}

/// Whether the URL of a folder may sort.
fn sorts(uri: &Uri) -> bool {
    let query = Query::parse(uri.query().unwrap_or_default());
    query.is_ok_and(|query| query.non_empty("sort").is_some())
}
