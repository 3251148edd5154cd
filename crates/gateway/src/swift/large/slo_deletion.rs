//! Deleting a static large object with its segments.

use crate::{
    objects::{
        authority::Authority,
        entry,
        large::{
            segments::MOST_LEVELS,
            slo::{Entry, Large, read},
        },
        place::{Names, Place},
        reader::{Found, How, Reader},
    },
    swift::{
        bulk::{delete::Deleter, report},
        call::Call,
        refusal::{Outcome, Refusal},
    },
};
use client::Which;
use futures::{FutureExt, future::BoxFuture};
use http::StatusCode;

/// A manifest that is to be deleted.
struct Doomed {
    names: Names,
    which: Which,
    /// Manifests that led to it.
    depth: u8,
    found: Result<Found, Refusal>,
}

/// Answers `DELETE ?multipart-manifest=delete`: the segments go, then the manifest, or the version of
/// it that is named.
pub async fn delete(call: Call, authority: Authority, which: Which) -> Outcome {
    let form = report::form(&call.headers)?;
    let manifest = Doomed::find(&authority.reader, call.place()?.names(), which, 0).await;
    // Many clients read the status and not the report.
    manifest.check_lock(call.now())?;
    let work = async move {
        let mut deleter = Deleter::new(&call);
        manifest.delete(&mut deleter, &authority.reader, call.now()).await;
        deleter.finish().await.render(form, "delete")
    };
    Ok(report::patient(StatusCode::OK, form, false, work).await)
}

impl Doomed {
    async fn find(reader: &Reader, names: Names, which: Which, depth: u8) -> Self {
        let found = async {
            if depth > MOST_LEVELS {
                return Err(Refusal::bad("Manifests are nested too deep"));
            }
            reader.may_read(&names.account, &names.container).await?;
            let how = How { manifests: false, ..How::default() };
            let found = reader.find(Place { which, ..names.place() }, how).await?;
            Large::of(&found.object).ok_or_else(|| Refusal::bad("Not an SLO manifest"))?;
            Ok(found)
        };
        let found = found.await;
        Self { names, which, depth, found }
    }

    /// The store would keep a locked manifest, but only after its segments are gone.
    fn check_lock(&self, now: u64) -> Result<(), Refusal> {
        if self.found.as_ref().is_ok_and(|found| entry::is_locked(&found.object.entry, now)) {
            let text = "The manifest is locked by a retention or a legal hold: neither it nor its \
                        segments were deleted.";
            return Err(Refusal::says(StatusCode::FORBIDDEN, text));
        }
        Ok(())
    }

    async fn entries(&self, now: u64) -> Result<Vec<Entry>, Refusal> {
        self.check_lock(now)?;
        let found = self.found.as_ref().map_err(Refusal::clone)?;
        Ok(read(&found.content).await?)
    }

    /// Boxed: a segment can be a manifest itself.
    fn delete<'a>(
        self,
        deleter: &'a mut Deleter<'_>,
        reader: &'a Reader,
        now: u64,
    ) -> BoxFuture<'a, ()> {
        async move {
            let path = format!("/{}/{}", self.names.container, self.names.object);
            match self.entries(now).await {
                Ok(entries) => {
                    for entry in entries {
                        let Entry::Object(entry) = entry else { continue };
                        match entry.named(&self.names) {
                            Ok(named) if entry.sub_slo => {
                                let inner =
                                    Self::find(reader, named, Which::Current, self.depth + 1).await;
                                inner.delete(deleter, reader, now).await;
                            }
                            Ok(named) => deleter.object(&entry.name, named, Which::Current).await,
                            Err(error) => deleter.failed(&entry.name, Refusal::from(error).status),
                        }
                    }
                    deleter.object(&path, self.names, self.which).await;
                }
                Err(refusal) if refusal.status == StatusCode::NOT_FOUND => deleter.missing += 1,
                Err(refusal) if refusal.status == StatusCode::BAD_REQUEST => {
                    deleter.wrong(&path, &refusal.text());
                }
                Err(refusal) => deleter.failed(&path, refusal.status),
            }
        }
        .boxed()
    }
}
