//! Storing an object with one call.

use crate::{
    attributes::ObjectSettings,
    bucket::CairnStore,
    error::invalid,
    identifiers::{object_name, parse_version, put_result, stored_etag},
};
use cairn_client::{Condition, ObjectName, PutObject, Source, Which};
use futures::stream;
use object_store::{PutMode, PutOptions, PutPayload, PutResult, Result, UpdateVersion, path::Path};
use std::convert::Infallible;

impl CairnStore {
    pub(crate) async fn put_payload(
        &self,
        path: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        let PutOptions { mode, tags, attributes, extensions: _ } = options;
        let settings = ObjectSettings::new(&attributes, &tags)?;
        let put = self.put_request(&object_name(path)?, source_of(payload), settings);
        let stored = match mode {
            PutMode::Overwrite => put.await.map_err(|error| self.error(error, path))?,
            PutMode::Create => {
                let put = put.condition(Condition::Absent);
                put.await.map_err(|error| self.create_error(error, path))?
            }
            PutMode::Update(expected) => {
                let put = conditions_of(&expected)?.into_iter().fold(put, PutObject::condition);
                put.await.map_err(|error| self.update_error(error, path))?
            }
        };
        Ok(put_result(&stored.etag(), stored.id))
    }

    fn put_request(
        &self,
        name: &ObjectName,
        source: Source,
        settings: ObjectSettings,
    ) -> PutObject {
        let put = self
            .client
            .put_object(&self.account, &self.bucket, name, source)
            .autocreate(false)
            .md5(true)
            .description(settings.description);
        match settings.policy {
            Some(policy) => put.policy(policy),
            None => put,
        }
    }
}

pub(crate) fn source_of(payload: PutPayload) -> Source {
    let pieces: Vec<_> = payload.iter().cloned().collect();
    if let [whole] = pieces.as_slice() {
        return whole.clone().into();
    }
    let pieces = stream::iter(pieces.into_iter().map(Ok::<_, Infallible>));
    Source::stream(pieces).sized(payload.content_length() as u64)
}

/// The ETag and the version must both match, if both are given.
fn conditions_of(expected: &UpdateVersion) -> Result<Vec<Condition>> {
    let mut conditions = Vec::new();
    if let Some(etag) = &expected.e_tag {
        conditions.push(Condition::Etag(stored_etag(etag).to_owned()));
    }
    // The ID `null` passes from each write to the next, so it identifies no state of the object.
    if let Which::Number(version) = parse_version(expected.version.as_deref())? {
        conditions.push(Condition::Version(version));
    }
    if conditions.is_empty() {
        return Err(invalid("an update needs the object's ETag, or a version ID other than null"));
    }
    Ok(conditions)
}
