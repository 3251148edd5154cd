//! The default policy of a single server, which follows its disks until an operator chooses one.

use super::Node;
use model::{Error, Liveness, PolicyName, Volume, level};
use state::Command;

impl Node {
    /// Whether every volume that this server serves has reported its disk.
    pub fn knows_disks(&self) -> bool {
        let is_unknown = |volume: &Volume| {
            let is_served = volume.address == self.config.address
                && volume.liveness == Liveness::Up
                && self.registry.has_heartbeat(volume.id);
            is_served && !volume.is_remote() && volume.vitals.disk.is_none()
        };
        self.registry.map().is_ok_and(|map| !map.volumes.iter().any(is_unknown))
    }

    /// Gives a single server a better default policy, if its disks allow one and nobody has chosen a policy. `setting`
    /// is the policy in the server's settings. It is recorded as a choice, which then outlasts the setting.
    #[boxed::boxed]
    pub async fn fit_default_policy(&self, setting: Option<&PolicyName>) -> Result<(), Error> {
        let directory = self.directory();
        let may_change = self.is_single()
            && directory.feature_level() >= level::CHOSEN_DEFAULT
            && directory.recovery().is_none();
        let is_chosen = state::read::is_default_chosen(&*directory.local_view());
        if !may_change || is_chosen.map_err(|error| Error::internal(error.to_string()))? {
            return Ok(());
        }
        let (map, goals) = self.registry.map_and_goals()?;
        if let Some(name) = setting {
            // The setting changes no existing store.
            if *name == map.default_policy {
                let policy = map.policy(name)?.clone();
                let command = Command::SetPolicy { policy, make_default: true };
                directory.propose(self.now(), None, command).await?;
            }
            return Ok(());
        }
        let is_elsewhere = |volume: &Volume| {
            volume.address != self.config.address && volume.liveness == Liveness::Up
        };
        let is_cluster = map.volumes.iter().any(is_elsewhere);
        let Some(policy) = placement::better_default(&map, &goals).filter(|_| !is_cluster) else {
            return Ok(());
        };
        let command = Command::FitDefaultPolicy(policy.name.clone());
        directory.propose(self.now(), None, command).await?;
        let (from, to) = (&map.default_policy, &policy.name);
        tracing::info!(%from, %to, "changed the default storage policy to fit the disks");
        Ok(())
    }
}
