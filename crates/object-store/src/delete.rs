//! Deleting objects in batches.

use crate::{bucket::CairnStore, identifiers::object_name};
use cairn_client::Which;
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use object_store::{Result, path::Path};

/// What one request to the metadata nodes carries.
const BATCH_OBJECTS: usize = 1000;

impl CairnStore {
    pub(crate) fn delete_in_batches(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let store = self.clone();
        let batches = paths.chunks(BATCH_OBJECTS);
        batches.then(move |batch| store.clone().delete_batch(batch)).flat_map(stream::iter).boxed()
    }

    /// Returns a result for each item, in order. If the request fails as a whole, its error stands for all its paths.
    async fn delete_batch(self, mut batch: Vec<Result<Path>>) -> Vec<Result<Path>> {
        let mut objects = Vec::new();
        for item in &mut batch {
            let Ok(path) = &*item else { continue };
            match object_name(path) {
                Ok(name) => objects.push((name, Which::Current)),
                Err(error) => *item = Err(error),
            }
        }
        let Some(first) = batch.iter().flatten().next().cloned() else { return batch };

        // As through S3, a versioned bucket gets a delete marker even for a missing object.
        let remove = self.client.remove_objects(&self.account, &self.bucket, objects);
        let outcomes = match remove.mark_missing().await {
            Ok(outcomes) => outcomes,
            Err(error) => {
                batch.retain(Result::is_err);
                batch.push(Err(self.error(error, &first)));
                return batch;
            }
        };
        for (item, outcome) in batch.iter_mut().filter(|item| item.is_ok()).zip(outcomes) {
            if let (Ok(path), Err(error)) = (&*item, outcome) {
                *item = Err(self.error(error, path));
            }
        }
        batch
    }
}
