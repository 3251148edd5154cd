//! Documents of containers.

use super::{Context, container, job};
use crate::{
    Answer, Failure, PutDocument,
    kv::{
        self,
        document::{self, Document},
    },
};
use model::{Error, MAX_DOCUMENT_BYTES};

pub(super) fn put(cx: &mut Context, command: &PutDocument) -> Result<Answer, Failure> {
    let (id, kind) = (&command.container, command.kind);
    let mut container = container::writable(cx, id)?;
    container.check_incarnation(command.incarnation)?;
    if let Some(bytes) = &command.bytes {
        if bytes.len() > MAX_DOCUMENT_BYTES {
            let message = format!("a document has at most {MAX_DOCUMENT_BYTES} bytes");
            return Err(Error::invalid(message).into());
        }
        kv::put(&mut cx.txn, document::key(id, kind), &Document(bytes.clone()))?;
        container.documents.insert(kind, cx.index);
        if let Some(kind) = kind.job() {
            job::start(cx, id, &container, kind)?;
        }
    } else if job::remove_documents(cx, id, &[kind])? {
        container.documents.remove(&kind);
    } else {
        return Ok(Answer::DocumentPut { complete: false });
    }
    kv::put(&mut cx.txn, kv::container::key(id), &container)?;
    Ok(Answer::DocumentPut { complete: true })
}
