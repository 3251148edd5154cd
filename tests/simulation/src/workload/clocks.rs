//! A client that writes while the clocks are wrong, and examines its dates when they are right.

use super::{WorkloadClient, operator::retry_until_ok};
use crate::{
    invariant::{Invariant, dated},
    machine::EPOCH_SECONDS,
    observer::Observer,
};
use client::{ContainerName, Error, ObjectEntry, ObjectName, Versioning};
use model::{ContainerLock, DefaultRetention, LockMode, Period};
use std::ops::RangeInclusive;

const PLAIN: &str = "dated";

/// The container with a default retention of one day.
const RETAINED: &str = "retained";

impl WorkloadClient {
    /// Creates the containers for [`Self::write_with_right_clocks`] and [`Self::write_with_wrong_clocks`].
    pub async fn create_dated_containers(&self) -> Result<(), Error> {
        let plain: ContainerName = PLAIN.parse()?;
        let retained: ContainerName = RETAINED.parse()?;
        let create = |name: &ContainerName| {
            self.client.create_container(&self.account, name).versioning(Versioning::Unlimited)
        };
        let default = DefaultRetention { mode: LockMode::Compliance, period: Period::Days(1) };
        retry_until_ok(|| create(&plain)).await;
        retry_until_ok(|| create(&retained).lock(ContainerLock { default: Some(default) })).await;
        Ok(())
    }

    /// Writes a version into each container, and checks its dates.
    pub async fn write_with_right_clocks(&self, observer: &Observer) -> Result<(), Error> {
        for container in [PLAIN, RETAINED] {
            let (entry, written) =
                self.write_dated(container, observer).await?.ok_or_else(refused)?;
            observer.report(Invariant::Dated, dated::check(&entry, &written));
            if entry.version.0 > written.end() + 60_000_000 {
                observer.count("versions dated while log time is ahead");
            }
        }
        Ok(())
    }

    /// Writes a version into each container. One that would get a retention may be refused.
    pub async fn write_with_wrong_clocks(&self, observer: &Observer) -> Result<(), Error> {
        self.write_dated(PLAIN, observer).await?.ok_or_else(refused)?;
        match self.write_dated(RETAINED, observer).await? {
            Some((entry, written)) => {
                observer.report(Invariant::Dated, dated::check_retention(&entry, *written.start()));
            }
            None => observer.count("retentions refused"),
        }
        Ok(())
    }

    /// Returns the new version and the true time of the write, or `None` if the cluster doubts its clock.
    async fn write_dated(
        &self,
        container: &str,
        observer: &Observer,
    ) -> Result<Option<(ObjectEntry, RangeInclusive<u64>)>, Error> {
        let container: ContainerName = container.parse()?;
        let name: ObjectName = "report".parse()?;
        let true_time = || EPOCH_SECONDS * 1_000_000 + observer.now();
        let began = true_time();
        let put = || async {
            match self.client.put_object(&self.account, &container, &name, "").await {
                Err(Error::Conflict(error)) if error.message.contains("clock") => Ok(None),
                result => result.map(|stored| Some(stored.version)),
            }
        };
        let Some(version) = retry_until_ok(&put).await else { return Ok(None) };
        let written = began..=true_time();
        let show = || self.client.show_object(&self.account, &container, &name).version(version);
        let mut entry = retry_until_ok(show).await.entry;
        if self.bugs.dates_by_log_time {
            entry.created = entry.version.0;
        }
        Ok(Some((entry, written)))
    }
}

fn refused() -> model::Error {
    model::Error::internal("a write was refused because of the clock")
}
