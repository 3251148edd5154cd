//! Defines the storage policies that restored data partitions use and the restored directory lacks. Without its policy
//! a container takes no writes, and inline data is never packed.

use super::{editor::StateEditor, notes::Topic};
use model::{Class, ClusterMap, PartitionId, Policy, PolicyName, Volume};
use state::{
    Command, Failure,
    restore::{References, StoredCode},
};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum policies that a restore defines. The cluster map carries every policy to every client, and must stay small.
const MAX_NEW_POLICIES: usize = 100;

impl StateEditor {
    /// `references` has what each data partition refers to, and `map` is the restored directory's cluster map.
    pub(super) fn mend_policies(
        &mut self,
        map: &ClusterMap,
        references: &BTreeMap<PartitionId, References>,
    ) -> Result<(), Failure> {
        // The policies that containers, uploads, transitions, inline data and packs refer to.
        let mut needed = BTreeSet::<&PolicyName>::new();
        // The policy names on stored data. A native client can label its data with a name that no policy ever had. So
        // these are defined last, and cannot use up `MAX_NEW_POLICIES` before the needed ones.
        let mut labels = BTreeSet::<&PolicyName>::new();
        for (id, found) in references {
            needed.extend(&found.policies);
            // Only a partition from a later backup can have data of a policy that the directory has not seen.
            if self.is_newer(*id, PartitionId::DIRECTORY) {
                labels.extend(found.codes.keys());
            }
        }
        let names = needed.iter().chain(labels.difference(&needed)).copied();
        let missing = names.filter(|name| map.policy(name).is_err());
        for (index, name) in missing.enumerate() {
            if index < MAX_NEW_POLICIES {
                self.define_policy(map, references, name)?;
            } else {
                let sentence = format!("storage policy {name} is missing: define it again");
                self.notes.add(Topic::Policies, sentence);
            }
        }
        Ok(())
    }

    fn define_policy(
        &mut self,
        map: &ClusterMap,
        references: &BTreeMap<PartitionId, References>,
        name: &PolicyName,
    ) -> Result<(), Failure> {
        let stored_codes = references.values().filter_map(|found| found.codes.get(name));
        let strongest_code = stored_codes.max_by_key(|code| code.method.parity());
        let (policy, class) = guess_definition(map, name, strongest_code)?;
        let place = class.as_ref().map_or(String::new(), |class| format!(" in class {class}"));
        let sentence = format!(
            "storage policy {name} was missing, and now writes {}{place}: correct it with \
             `cairn storage-policy set {name}` if it was defined otherwise",
            policy.method
        );
        self.notes.add(Topic::Policies, sentence);
        let command = Command::SetPolicyClass { policy, class, make_default: false };
        self.apply(PartitionId::DIRECTORY, command)
    }
}

/// Guesses a lost policy's code and volume class from data that is `stored` under its name. The default policy supplies
/// whatever that data does not show.
fn guess_definition(
    map: &ClusterMap,
    name: &PolicyName,
    stored: Option<&StoredCode>,
) -> Result<(Policy, Option<Class>), Failure> {
    let default = map.policy(&map.default_policy)?;
    let mut policy = Policy { name: name.clone(), small: None, ..default.clone() };
    let mut class = map.classes.get(&default.name);
    if let Some(code) = stored {
        let mut volumes = code.volumes.iter().filter_map(|id| map.volume(*id));
        let known_volume = volumes.find(|volume| volume.exists() && !volume.is_placeholder());
        // Data on unknown volumes may be at a cloud provider, where one copy suffices. Such a code would be too weak
        // for disks, so it is adopted only if it has the parity of the default policy.
        if known_volume.is_some() || code.method.parity() >= default.method.parity() {
            policy.method = code.method;
            policy.chunk_blocks = code.chunk_blocks;
        }
        if let Some(volume) = known_volume {
            class = volume.class();
        }
    }
    let has_volumes = map.pool(class).iter().any(Volume::exists);
    Ok((policy, class.filter(|_| has_volumes).cloned()))
}
