//! Storage policies. Without its policy a container takes no writes, and inline data is never packed.

use super::{editor::StateEditor, notes::Topic};
use model::{Class, ClusterMap, PartitionId, Policy, PolicyName, Volume};
use state::{
    Command, Failure,
    restore::{References, StoredCode},
};
use std::collections::{BTreeMap, BTreeSet};

/// The cluster map carries every policy to every client.
const MAX_NEW_POLICIES: usize = 100;

impl StateEditor {
    pub(super) fn mend_policies(
        &mut self,
        map: &ClusterMap,
        references: &BTreeMap<PartitionId, References>,
    ) -> Result<(), Failure> {
        let mut needed = BTreeSet::<&PolicyName>::new();
        // A native client can label its chunks with a name that no policy ever had, so these come last.
        let mut labels = BTreeSet::<&PolicyName>::new();
        for (id, found) in references {
            needed.extend(&found.policies);
            if self.is_newer(*id, PartitionId::DIRECTORY) {
                labels.extend(found.codes.keys());
            }
        }
        let names = needed.iter().chain(labels.difference(&needed)).copied();
        for (count, name) in names.filter(|name| map.policy(name).is_err()).enumerate() {
            if count >= MAX_NEW_POLICIES {
                let sentence = format!("storage policy {name} is missing: define it again");
                self.notes.add(Topic::Policies, sentence);
                continue;
            }
            let codes = references.values().filter_map(|found| found.codes.get(name));
            let (policy, class) = guess(map, name, codes.max_by_key(|code| code.method.parity()))?;
            let place = class.as_ref().map_or(String::new(), |class| format!(" in class {class}"));
            let sentence = format!(
                "storage policy {name} was missing, and now writes {}{place}: correct it with \
                 `cairn storage-policy set {name}` if it was defined otherwise",
                policy.method
            );
            self.notes.add(Topic::Policies, sentence);
            let command = Command::SetPolicyClass { policy, class, make_default: false };
            self.apply(PartitionId::DIRECTORY, command)?;
        }
        Ok(())
    }
}

/// The definition that stored data shows, or else that of the default policy.
fn guess(
    map: &ClusterMap,
    name: &PolicyName,
    stored: Option<&StoredCode>,
) -> Result<(Policy, Option<Class>), Failure> {
    let default = map.policy(&map.default_policy)?;
    let mut policy = Policy { name: name.clone(), small: None, ..default.clone() };
    let mut class = map.classes.get(&default.name);
    if let Some(code) = stored {
        let mut volumes = code.volumes.iter().filter_map(|id| map.volume(*id));
        let known = volumes.find(|volume| volume.exists() && !volume.is_placeholder());
        // Unknown volumes may be at a provider, where one copy suffices. On disks it does not.
        if known.is_some() || code.method.parity() >= default.method.parity() {
            policy.method = code.method;
            policy.chunk_blocks = code.chunk_blocks;
        }
        if let Some(volume) = known {
            class = volume.class();
        }
    }
    let has_volumes = map.pool(class).iter().any(Volume::exists);
    Ok((policy, class.filter(|_| has_volumes).cloned()))
}
