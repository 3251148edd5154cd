//! The incident of renames: objects that the replica has get other names, in bursts under faults.

use super::{
    BUCKET, NAMES,
    Site::A,
    operator::{Operator, Order, Outcome, retry},
};
use crate::workload::ACCOUNT;
use bytes::Bytes;
use client::{Error, Overwrite};
use futures::future::join;
use model::ObjectName;

/// The sizes of a small, a large and a multipart object. No other write has them.
const SIZES: [u64; 3] = [77, 150_000, 9000];

const BURSTS: usize = 4;

/// The renames of one object in a burst.
const RENAMES: usize = 5;

impl Operator {
    pub(super) async fn rename_in_bursts(&self) -> Outcome {
        let names: Vec<ObjectName> = NAMES.iter().map(|it| it.parse()).collect::<Result<_, _>>()?;
        self.delete_others(&names).await?;
        for (size, name) in SIZES.into_iter().zip(&names[1..]) {
            retry("a PUT", || self.store_to_rename(name, size)).await?;
        }
        self.settle(A).await?;
        self.tracker.lock().renamed = SIZES.to_vec();
        for _ in 0..BURSTS {
            self.order(Order::StartFaults).await;
            let (burst, full) = join(self.burst(&names), self.sometimes_fill_replica()).await;
            burst.and(full)?;
            self.settle(A).await?;
            self.delete_others(&names).await?;
        }
        Ok(())
    }

    async fn store_to_rename(&self, name: &ObjectName, size: u64) -> Result<(), Error> {
        let (client, account, bucket) = (&self.at(A).client, &ACCOUNT.parse()?, &BUCKET.parse()?);
        let bytes = Bytes::from(vec![7; size as usize]);
        if size != SIZES[2] {
            return client.put_object(account, bucket, name, bytes).await.map(drop);
        }
        let id = client.create_upload(account, bucket, name).await?;
        let upload = client.list_parts(account, bucket, name, id, 0, 1).await?.upload;
        let part = client.put_part(account, bucket, &upload, 1, bytes).await?;
        client.complete_upload(account, bucket, name, id, &[part]).await.map(drop)
    }

    /// Frees the names that have other objects than those that are renamed.
    async fn delete_others(&self, names: &[ObjectName]) -> Outcome {
        let delete = async |name: &ObjectName| {
            let state = self.state(A);
            let is_renamed = SIZES.iter().any(|size| state.names_of(*size).contains(&name));
            if is_renamed || state.objects[name].visible().is_none() {
                return Ok(());
            }
            self.at(A).bucket.delete_object(name).await.map(drop)
        };
        for name in names {
            retry("a deletion", || delete(name)).await?;
        }
        Ok(())
    }

    /// Makes the new names fail for a while.
    async fn sometimes_fill_replica(&self) -> Outcome {
        if self.one_in(3) {
            self.fill_replica().await?;
        }
        Ok(())
    }

    /// Renames one object several times, or shifts all by one name as logs are rotated. No two swap their names: the
    /// replica could not follow that without a gap.
    async fn burst(&self, names: &[ObjectName]) -> Outcome {
        if self.one_in(2) {
            let size = SIZES[self.below(SIZES.len())];
            for _ in 0..RENAMES {
                let from =
                    self.state(A).names_of(size).pop().cloned().ok_or("an object is gone")?;
                self.rename(&from, &names[self.below(names.len())]).await;
            }
        } else {
            let mut names = names.to_vec();
            if self.one_in(2) {
                names.reverse();
            }
            for [to, from] in names.array_windows() {
                self.rename(from, to).await;
            }
        }
        // An old name may get another object before the replica has the new name.
        let state = self.state(A);
        let free = names.iter().find(|name| state.objects[*name].visible().is_none());
        if let Some(name) = free.filter(|_| self.one_in(2)) {
            let put = self.at(A).bucket.put_object(name, self.at(A).data());
            put.condition(model::Condition::Absent).await.ok();
        }
        Ok(())
    }

    async fn rename(&self, from: &ObjectName, to: &ObjectName) {
        if self.one_in(2) {
            self.idle(400).await;
        }
        let renamed =
            self.options.bugs.rename(&self.at(A).bucket, from, to, Overwrite::Never).await;
        self.observer.note(format_args!("the rename of {from} to {to} gives {renamed:?}"));
        if renamed.is_ok() {
            self.observer.count("renames at a source");
        }
    }
}
