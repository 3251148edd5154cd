//! Bulk deletion of objects and containers.

use crate::{
    http::path::{escape, unescape},
    objects::{
        address::{FullObjectName, VersionAddress},
        audit_trail::{outcome_of, removed_version},
        cluster_access::ClusterAccess,
        delete,
        shared::reservation::deletion_bytes,
    },
    swift::{
        access::action::SwiftAction,
        audit_lines,
        bulk::report::{self, BulkReport},
        call::SwiftCall,
        container,
        error::{SwiftError, SwiftResult},
        limits,
        object_headers::declared_length,
        path::{container_name, object_name},
        rate_limit,
    },
};
use audit::Outcome;
use client::{AccountName, ContainerName, ObjectName, Removal, Which};
use futures::StreamExt;
use http::{Method, StatusCode};

/// The maximum number of objects in one batch.
const BATCH_SIZE: usize = 1000;

/// The maximum line length, allowing for every byte to be percent-encoded.
const MAX_LINE_BYTES: usize = 3 * (limits::CONTAINER_NAME_BYTES + limits::OBJECT_NAME_BYTES + 2);

/// The shortest line that names an object.
const MIN_LINE_BYTES: u64 = "c/o\n".len() as u64;

/// The memory of a name in the list, besides its text.
const LINE_OVERHEAD_BYTES: u64 = 64;

/// Handles `?bulk-delete`. The body lists objects and containers, one per line.
pub async fn delete(mut call: SwiftCall) -> SwiftResult {
    let format = report::accepted_format(&call.headers)?;
    // Before the response starts, so that a rejection has a status that clients retry.
    let length = declared_length(&call).ok().flatten();
    call.reserve(memory_bytes(length.unwrap_or(u64::MAX))).await?;
    let work = async move {
        let names = read_names(&mut call).await;
        let mut deleter = BulkDeleter::new(&call);
        match names {
            Ok(names) => match deleter.delete_names(names).await {
                Ok(()) => deleter.finish().await,
                Err(error) => deleter.abort(&error).await,
            },
            Err(error) => deleter.abort(&error).await,
        }
        .render(format, "delete")
    };
    Ok(report::keep_alive_response(StatusCode::OK, format, false, work).await)
}

/// The memory of a request whose body has `length` bytes: the list of names, and one batch.
fn memory_bytes(length: u64) -> u64 {
    let length = length.min((limits::BULK_DELETES * MAX_LINE_BYTES) as u64);
    let names = (length / MIN_LINE_BYTES).min(limits::BULK_DELETES as u64);
    length + names * LINE_OVERHEAD_BYTES + deletion_bytes(names, length)
}

/// Reads the names to delete from the request body.
async fn read_names(call: &mut SwiftCall) -> Result<Vec<String>, SwiftError> {
    if call.header("content-type").is_some_and(|kind| !kind.starts_with("text/plain")) {
        return Err(SwiftError::new(StatusCode::NOT_ACCEPTABLE));
    }
    declared_length(call)?;
    let mut frames = call.body.frames();
    let mut lines = LineParser::default();
    while let Some(bytes) = frames.next().await {
        lines.add(&bytes?)?;
    }
    lines.end()
}

/// An incremental parser for one name per line.
#[derive(Default)]
struct LineParser {
    names: Vec<String>,
    partial: Vec<u8>,
}

impl LineParser {
    fn add(&mut self, bytes: &[u8]) -> Result<(), SwiftError> {
        let mut parts = bytes.split(|byte| *byte == b'\n');
        let mut part = parts.next();
        while let Some(bytes) = part {
            if self.partial.len() + bytes.len() > MAX_LINE_BYTES {
                return Err(SwiftError::bad_request("Invalid File Name"));
            }
            self.partial.extend_from_slice(bytes);
            part = parts.next();
            if part.is_some() {
                self.finish_line()?;
            }
        }
        Ok(())
    }

    fn finish_line(&mut self) -> Result<(), SwiftError> {
        let mut line = String::with_capacity(self.partial.len());
        for chunk in self.partial.utf8_chunks() {
            line.push_str(chunk.valid());
            // Percent-encode invalid UTF-8, so that the name is rejected later instead of matching another name.
            line.extend(chunk.invalid().iter().map(|byte| format!("%{byte:02X}")));
        }
        let line = line.trim().to_owned();
        self.partial.clear();
        if line.is_empty() {
            return Ok(());
        }
        if self.names.len() == limits::BULK_DELETES {
            let text = format!("Maximum Bulk Deletes: {} per request", limits::BULK_DELETES);
            return Err(SwiftError::with_message(StatusCode::PAYLOAD_TOO_LARGE, text));
        }
        self.names.push(line);
        Ok(())
    }

    fn end(mut self) -> Result<Vec<String>, SwiftError> {
        self.finish_line()?;
        Ok(self.names)
    }
}

/// Objects of one container, each with its path for the report.
type DeleteBatch = (AccountName, ContainerName, Vec<(String, (ObjectName, Which))>);

/// Deletes objects and containers in order, and records each outcome.
pub struct BulkDeleter<'a> {
    call: &'a SwiftCall,
    /// The number deleted.
    deleted: u64,
    /// The number not found.
    pub not_found: u64,
    errors: Vec<(String, String)>,
    /// The most severe status so far.
    worst_status: StatusCode,
    /// The queued objects.
    batch: Option<DeleteBatch>,
}

impl<'a> BulkDeleter<'a> {
    /// A deleter for this request.
    pub fn new(call: &'a SwiftCall) -> Self {
        let worst = StatusCode::OK;
        Self {
            call,
            deleted: 0,
            not_found: 0,
            errors: Vec::new(),
            worst_status: worst,
            batch: None,
        }
    }

    /// Queues an object for deletion in a batch of its container. `path` is its name in the report.
    pub async fn queue_object(&mut self, path: &str, names: FullObjectName, which: Which) {
        let FullObjectName { account, container, object } = names;
        let fits = self.batch.as_ref().is_some_and(|(owner, batch_container, objects)| {
            *owner == account && *batch_container == container && objects.len() < BATCH_SIZE
        });
        if !fits {
            self.flush().await;
        }
        let (_, _, objects) = self.batch.get_or_insert_with(|| (account, container, Vec::new()));
        objects.push((path.to_owned(), (object, which)));
    }

    /// Deletes the percent-encoded `names`: objects first, then containers, which may be empty by then.
    ///
    /// # Errors
    /// 401 if a deletion requires a token, 400 after too many failures.
    async fn delete_names(&mut self, names: Vec<String>) -> Result<(), SwiftError> {
        let mut containers = Vec::new();
        for name in names {
            self.check_abort()?;
            let decoded = match unescape(&name) {
                Ok(decoded) => decoded,
                Err(error) => {
                    self.record_failure(&name, &error.into());
                    continue;
                }
            };
            let path = decoded.trim_start_matches('/');
            let (container, object) = match path.trim_end_matches('/').contains('/') {
                true => path.split_once('/').unwrap_or((path, "")),
                false => (path.trim_end_matches('/'), ""),
            };
            let account = self.call.account().clone();
            let parsed = container_name(container).and_then(|container| {
                let object = Some(object).filter(|object| !object.is_empty());
                Ok((container, object.map(object_name).transpose()?))
            });
            match parsed {
                Ok((container, Some(object))) => {
                    self.queue_object(
                        &decoded,
                        FullObjectName { account, container, object },
                        Which::Current,
                    )
                    .await;
                }
                Ok((container, None)) => containers.push((decoded, container)),
                Err(failure) => self.record_failure(&decoded, &failure),
            }
        }
        self.flush().await;
        for (path, container) in containers {
            self.check_abort()?;
            self.delete_container(&path, &container).await;
        }
        self.check_abort()
    }

    fn check_abort(&self) -> Result<(), SwiftError> {
        if self.worst_status == StatusCode::UNAUTHORIZED {
            return Err(SwiftError::new(StatusCode::UNAUTHORIZED));
        }
        match self.errors.len() >= limits::BULK_FAILURES {
            true => Err(SwiftError::bad_request("Max delete failures exceeded")),
            false => Ok(()),
        }
    }

    async fn delete_container(&mut self, path: &str, container: &ContainerName) {
        let call = self.call;
        let account = &call.target.account;
        let result = async {
            let action = SwiftAction::new(&Method::DELETE, &account.name, Some(container), None);
            let access = call.authorize(action).await?;
            rate_limit::throttle_in(call, &account.name, None).await?;
            container::remove(call, &access, container).await
        }
        .await;
        let status = result.as_ref().map_or_else(|error| error.status, |()| StatusCode::OK);
        audit_lines::close_with(&call.gateway, status, None);
        self.record(path, result);
    }

    /// Records a failed deletion with its status.
    pub fn record_failure(&mut self, path: &str, error: &SwiftError) {
        self.record_failure_reason(path, &error.report_entry());
        let status = error.status;
        if status.is_server_error() {
            self.worst_status = StatusCode::BAD_GATEWAY;
        }
        if status == StatusCode::UNAUTHORIZED {
            self.worst_status = status;
        }
    }

    /// Records a failed deletion with a reason.
    pub fn record_failure_reason(&mut self, path: &str, reason: &str) {
        self.errors.push((escape(path), reason.to_owned()));
        if self.worst_status == StatusCode::OK {
            self.worst_status = StatusCode::BAD_REQUEST;
        }
    }

    /// Authorizes each object of the queued batch, and deletes the allowed ones.
    async fn flush(&mut self) {
        let Some((account, container, objects)) = self.batch.take() else { return };
        let (call, account, container) = (self.call, &account, &container);
        let (mut access, mut paths, mut names) = (None, Vec::new(), Vec::new());
        let mut outage = None;
        for (path, (object, which)) in objects {
            if let Some(status) = outage {
                self.record_failure(&path, &SwiftError::new(status));
                continue;
            }
            let address = VersionAddress { account, container, object: &object, which };
            match call.authorize(SwiftAction::on_object(&Method::DELETE, address)).await {
                Ok(allowed) => {
                    access = Some(allowed);
                    paths.push(path);
                    names.push((object, which));
                }
                // Each further name would wait for the same outage.
                Err(error) if error.status.is_server_error() => {
                    outage = Some(error.status);
                    self.record(&path, Err(error));
                }
                Err(error) => self.record(&path, Err(error)),
            }
            // Yield: a thousand evaluations of a long policy must not block other requests.
            tokio::task::coop::consume_budget().await;
        }
        let Some(access) = access else { return };
        let removals = self.delete_all(&access, account, container, names).await;
        let removals = removals.unwrap_or_else(|error| vec![Err(error); paths.len()]);
        for (path, removal) in paths.iter().zip(removals) {
            let (outcome, version, reason) = match &removal {
                Ok(removal) => (Outcome::Ok, removed_version(removal), None),
                Err(error) => (outcome_of(error.status), None, error.status.canonical_reason()),
            };
            call.gateway.close_next_audit(outcome, version.as_deref(), reason);
            self.record(path, removal.map(drop));
        }
    }

    /// Deletes objects of one container.
    async fn delete_all(
        &self,
        access: &ClusterAccess,
        account: &AccountName,
        container: &ContainerName,
        names: Vec<(ObjectName, Which)>,
    ) -> Result<Vec<Result<Removal, SwiftError>>, SwiftError> {
        let call = self.call;
        rate_limit::throttle_in(call, account, Some(container)).await?;
        let record = call.gateway.existing_container(account, container).await?;
        let removals = delete::delete_many(access, &record, names).await?.into_iter();
        Ok(removals
            .map(|removal| {
                Some(removal?).filter(|removal| removal.found).ok_or_else(SwiftError::not_found)
            })
            .collect())
    }

    /// Records the outcome of a deletion.
    fn record(&mut self, path: &str, outcome: Result<(), SwiftError>) {
        match outcome {
            Ok(()) => self.deleted += 1,
            Err(error) if error.status == StatusCode::NOT_FOUND => self.not_found += 1,
            Err(error) => self.record_failure(path, &error),
        }
    }

    /// Deletes the last batch and returns the report.
    pub async fn finish(mut self) -> BulkReport {
        self.flush().await;
        self.call.gateway.audit_written().await;
        let mut report = BulkReport { errors: self.errors, ..BulkReport::default() };
        report.fields.insert("Number Deleted", self.deleted.into());
        report.fields.insert("Number Not Found", self.not_found.into());
        match (self.worst_status, self.deleted + self.not_found) {
            (StatusCode::OK, 0) => {
                report.set_status(StatusCode::BAD_REQUEST, "Invalid bulk delete.")
            }
            (worst, _) => report.set_status(worst, ""),
        }
        report
    }

    /// The report for an aborted request.
    async fn abort(self, error: &SwiftError) -> BulkReport {
        let mut report = self.finish().await;
        report.record_failure(error);
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn read(pieces: &[&[u8]]) -> Result<Vec<String>, u16> {
        let mut lines = LineParser::default();
        for piece in pieces {
            lines.add(piece).map_err(|error| error.status.as_u16())?;
        }
        lines.end().map_err(|error| error.status.as_u16())
    }

    #[test]
    fn names_are_read_one_per_line() {
        assert_eq!(read(&[b"/c/a\r\n\n c/b%20", b"x\n/d"]).unwrap(), ["/c/a", "c/b%20x", "/d"]);
        assert_eq!(read(&[]).unwrap(), Vec::<String>::new());
        assert_eq!(read(&["x".repeat(MAX_LINE_BYTES + 1).as_bytes()]), Err(400));
        let many = "c/o\n".repeat(limits::BULK_DELETES);
        assert_eq!(read(&[many.as_bytes()]).unwrap().len(), limits::BULK_DELETES);
        assert_eq!(read(&[many.as_bytes(), b"x"]), Err(413));
    }

    proptest! {
        #[test]
        fn parsing_is_independent_of_piece_boundaries(text in "[a-c\n ]{0,60}", at in 0_usize..60) {
            let at = at.min(text.len());
            let (head, tail) = text.as_bytes().split_at(at);
            prop_assert_eq!(read(&[head, tail]), read(&[text.as_bytes()]));
        }
    }
}
