//! Deleting many things.

use crate::{
    http::path::{escape, unescape},
    objects::{delete, place::Names},
    swift::{
        bulk::report::{self, Report, line},
        call::Call,
        container, limits,
        object_headers::announced,
        path::{Account, container_name, object_name},
        refusal::{Outcome, Refusal},
    },
};
use client::{AccountName, ContainerName, ObjectName, Which};
use futures::StreamExt;
use http::{Method, StatusCode};

/// Objects of a container that are deleted at a time.
const AT_A_TIME: usize = 1000;

/// The longest line that names a thing: every byte of it can be escaped.
const LINE_BYTES: usize = 3 * (limits::CONTAINER_NAME_BYTES + limits::OBJECT_NAME_BYTES + 2);

/// Answers a request with `?bulk-delete`: its body names objects and containers, one a line.
pub async fn delete(mut call: Call) -> Outcome {
    let form = report::form(&call.headers)?;
    let work = async move {
        let names = names(&mut call).await;
        let mut deleter = Deleter::new(&call);
        match names {
            Ok(names) => match deleter.all(names).await {
                Ok(()) => deleter.finish().await,
                Err(refusal) => deleter.ended(&refusal).await,
            },
            Err(refusal) => deleter.ended(&refusal).await,
        }
        .render(form, "delete")
    };
    Ok(report::patient(StatusCode::OK, form, false, work).await)
}

/// The names that a request wants deleted.
async fn names(call: &mut Call) -> Result<Vec<String>, Refusal> {
    if call.header("content-type").is_some_and(|kind| !kind.starts_with("text/plain")) {
        return Err(Refusal::new(StatusCode::NOT_ACCEPTABLE));
    }
    announced(call)?;
    let mut frames = call.body.frames();
    let mut lines = Lines::default();
    while let Some(bytes) = frames.next().await {
        lines.add(&bytes?)?;
    }
    lines.end()
}

/// Names, one a line, as their bytes come.
#[derive(Default)]
struct Lines {
    names: Vec<String>,
    begun: Vec<u8>,
}

impl Lines {
    fn add(&mut self, bytes: &[u8]) -> Result<(), Refusal> {
        let mut parts = bytes.split(|byte| *byte == b'\n');
        let mut part = parts.next();
        while let Some(bytes) = part {
            if self.begun.len() + bytes.len() > LINE_BYTES {
                return Err(Refusal::bad("Invalid File Name"));
            }
            self.begun.extend_from_slice(bytes);
            part = parts.next();
            if part.is_some() {
                self.line()?;
            }
        }
        Ok(())
    }

    fn line(&mut self) -> Result<(), Refusal> {
        let mut line = String::with_capacity(self.begun.len());
        for chunk in self.begun.utf8_chunks() {
            line.push_str(chunk.valid());
            // Bytes that are no UTF-8 are escaped: such a name is refused later, and is not taken
            // for another.
            line.extend(chunk.invalid().iter().map(|byte| format!("%{byte:02X}")));
        }
        let line = line.trim().to_owned();
        self.begun.clear();
        if line.is_empty() {
            return Ok(());
        }
        if self.names.len() == limits::BULK_DELETES {
            let text = format!("Maximum Bulk Deletes: {} per request", limits::BULK_DELETES);
            return Err(Refusal::says(StatusCode::PAYLOAD_TOO_LARGE, text));
        }
        self.names.push(line);
        Ok(())
    }

    fn end(mut self) -> Result<Vec<String>, Refusal> {
        self.line()?;
        Ok(self.names)
    }
}

/// Objects of one container, with the paths under which they were named.
type Batch = (AccountName, ContainerName, Vec<(String, (ObjectName, Which))>);

/// Deletes one thing after the other, and remembers what became of each.
pub struct Deleter<'a> {
    call: &'a Call,
    /// Things that were there, and are not any more.
    deleted: u64,
    /// Things that were not there.
    pub missing: u64,
    errors: Vec<(String, String)>,
    /// The worst that happened.
    worst: StatusCode,
    /// Objects of one container, with the paths under which they were named.
    batch: Option<Batch>,
}

impl<'a> Deleter<'a> {
    /// One that deletes for a request.
    pub fn new(call: &'a Call) -> Self {
        let worst = StatusCode::OK;
        Self { call, deleted: 0, missing: 0, errors: Vec::new(), worst, batch: None }
    }

    /// Deletes an object, now or with others of its container. `path` is what it was called.
    pub async fn object(&mut self, path: &str, named: Names, which: Which) {
        let Names { account, container, object } = named;
        let fits = self.batch.as_ref().is_some_and(|(of, within, objects)| {
            *of == account && *within == container && objects.len() < AT_A_TIME
        });
        if !fits {
            self.flush().await;
        }
        let (_, _, objects) = self.batch.get_or_insert_with(|| (account, container, Vec::new()));
        objects.push((path.to_owned(), (object, which)));
    }

    /// Deletes what names, escaped, say: the objects, then the containers, which may be empty then.
    ///
    /// # Errors
    /// 401 where nothing may be done without a token, 400 after too many failures.
    async fn all(&mut self, names: Vec<String>) -> Result<(), Refusal> {
        let mut containers = Vec::new();
        for name in names {
            self.go_on()?;
            let plain = match unescape(&name) {
                Ok(plain) => plain,
                Err(error) => {
                    self.failed(&name, Refusal::from(error).status);
                    continue;
                }
            };
            let path = plain.trim_start_matches('/');
            let (container, object) = match path.trim_end_matches('/').contains('/') {
                true => path.split_once('/').unwrap_or((path, "")),
                false => (path.trim_end_matches('/'), ""),
            };
            let account = self.call.account().clone();
            let named = container_name(container).and_then(|container| {
                let object = Some(object).filter(|object| !object.is_empty());
                Ok((container, object.map(object_name).transpose()?))
            });
            match named {
                Ok((container, Some(object))) => {
                    self.object(&plain, Names { account, container, object }, Which::Current).await;
                }
                Ok((container, None)) => containers.push((plain, container)),
                Err(refusal) => self.failed(&plain, refusal.status),
            }
        }
        self.flush().await;
        for (path, container) in containers {
            self.go_on()?;
            self.container(&path, &container).await;
        }
        self.go_on()
    }

    fn go_on(&self) -> Result<(), Refusal> {
        if self.worst == StatusCode::UNAUTHORIZED {
            return Err(Refusal::new(StatusCode::UNAUTHORIZED));
        }
        match self.errors.len() >= limits::BULK_FAILURES {
            true => Err(Refusal::bad("Max delete failures exceeded")),
            false => Ok(()),
        }
    }

    async fn container(&mut self, path: &str, container: &ContainerName) {
        let call = self.call;
        let account = &call.target.account;
        let may = call.authorize_for(&Method::DELETE, account, Some(container), false).await;
        let done = match may {
            Ok(authority) => container::remove(call, &authority, container).await,
            Err(refusal) => Err(refusal),
        };
        self.note(path, done);
    }

    /// Takes note of something that could not be deleted.
    pub fn failed(&mut self, path: &str, status: StatusCode) {
        self.wrong(path, &line(status));
        if status.is_server_error() {
            self.worst = StatusCode::BAD_GATEWAY;
        }
        if status == StatusCode::UNAUTHORIZED {
            self.worst = status;
        }
    }

    /// Takes note of something that cannot be deleted, for a reason.
    pub fn wrong(&mut self, path: &str, why: &str) {
        self.errors.push((escape(path), why.to_owned()));
        if self.worst == StatusCode::OK {
            self.worst = StatusCode::BAD_REQUEST;
        }
    }

    /// Deletes what waits.
    async fn flush(&mut self) {
        let Some((account, container, objects)) = self.batch.take() else { return };
        let (paths, names): (Vec<_>, Vec<_>) = objects.into_iter().unzip();
        match self.delete_all(&account, &container, names).await {
            Ok(outcomes) => {
                for (path, outcome) in paths.iter().zip(outcomes) {
                    self.note(path, outcome);
                }
            }
            Err(refusal) => {
                for path in &paths {
                    self.note(path, Err(refusal.clone()));
                }
            }
        }
    }

    /// Deletes objects of a container, if the caller may.
    async fn delete_all(
        &self,
        account: &AccountName,
        container: &ContainerName,
        names: Vec<(ObjectName, Which)>,
    ) -> Result<Vec<Result<(), Refusal>>, Refusal> {
        let (call, of) = (self.call, Account::named(account));
        let authority = call.authorize_for(&Method::DELETE, &of, Some(container), true).await?;
        let found = call.gateway.existing_container(account, container).await?;
        let removals = delete::delete_many(&authority, &found, names).await?.into_iter();
        Ok(removals
            .map(|removal| removal?.found.then_some(()).ok_or_else(Refusal::not_found))
            .collect())
    }

    /// Takes note of what became of an object.
    fn note(&mut self, path: &str, outcome: Result<(), Refusal>) {
        match outcome {
            Ok(()) => self.deleted += 1,
            Err(refusal) if refusal.status == StatusCode::NOT_FOUND => self.missing += 1,
            Err(refusal) => self.failed(path, refusal.status),
        }
    }

    /// The report on all names.
    pub async fn finish(mut self) -> Report {
        self.flush().await;
        let mut report = Report { errors: self.errors, ..Report::default() };
        report.says.insert("Number Deleted", self.deleted.into());
        report.says.insert("Number Not Found", self.missing.into());
        match (self.worst, self.deleted + self.missing) {
            (StatusCode::OK, 0) => report.status(StatusCode::BAD_REQUEST, "Invalid bulk delete."),
            (worst, _) => report.status(worst, ""),
        }
        report
    }

    /// The report on the names before the request was ended.
    async fn ended(self, refusal: &Refusal) -> Report {
        let mut report = self.finish().await;
        report.refused(refusal);
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn read(pieces: &[&[u8]]) -> Result<Vec<String>, u16> {
        let mut lines = Lines::default();
        for piece in pieces {
            lines.add(piece).map_err(|refusal| refusal.status.as_u16())?;
        }
        lines.end().map_err(|refusal| refusal.status.as_u16())
    }

    #[test]
    fn names_stand_one_a_line() {
        assert_eq!(read(&[b"/c/a\r\n\n c/b%20", b"x\n/d"]).unwrap(), ["/c/a", "c/b%20x", "/d"]);
        assert_eq!(read(&[]).unwrap(), Vec::<String>::new());
        assert_eq!(read(&["x".repeat(LINE_BYTES + 1).as_bytes()]), Err(400));
        let many = "c/o\n".repeat(limits::BULK_DELETES);
        assert_eq!(read(&[many.as_bytes()]).unwrap().len(), limits::BULK_DELETES);
        assert_eq!(read(&[many.as_bytes(), b"x"]), Err(413));
    }

    proptest! {
        #[test]
        fn where_bytes_are_cut_does_not_matter(text in "[a-c\n ]{0,60}", at in 0_usize..60) {
            let at = at.min(text.len());
            let (head, tail) = text.as_bytes().split_at(at);
            prop_assert_eq!(read(&[head, tail]), read(&[text.as_bytes()]));
        }
    }
}
