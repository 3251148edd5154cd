//! Compares the redundancy of codes. Object locks and the cluster's minimum parity both use this comparison.

use crate::{
    Administrative, Class, ClusterMap, Error, ErrorKind, Extent, Goals, Method, Policy, PolicyName,
    Subject,
};
use std::collections::BTreeMap;

/// A provider counts as having the default policy's parity, and at least this much.
const MIN_PROVIDER_PARITY: usize = 2;

/// A code on the volumes of a class.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Encoding<'a> {
    /// The erasure code or number of copies.
    pub method: Method,
    /// The class of the volumes.
    pub class: Option<&'a Class>,
}

impl ClusterMap {
    /// The encoding that a policy writes.
    pub fn encoding_for(&self, policy: &Policy) -> Encoding<'_> {
        Encoding { method: policy.method, class: self.classes.get(&policy.name) }
    }

    /// The encoding of stored data.
    pub fn encoding_of(&self, extent: &Extent) -> Encoding<'_> {
        let class = extent.metachunks.first().and_then(|first| self.class_of_row(&first.volumes));
        Encoding { method: extent.method, class }
    }

    /// Whether `new` has less redundancy than `old`: it has less parity, or only `old` can survive the loss of a host.
    pub fn weakens(&self, old: Encoding<'_>, new: Encoding<'_>) -> bool {
        self.parity(new) < self.parity(old)
            || (old != new && self.survives_host(old) && !self.survives_host(new))
    }

    /// Whether a bucket's policy `new` has less redundancy than `old`, for large or for small objects, although there are
    /// enough volumes for `old`. `None` is the default policy.
    pub fn is_needlessly_weaker(&self, new: Option<&PolicyName>, old: Option<&PolicyName>) -> bool {
        [None, Some(1)].into_iter().any(|size| {
            let choose = |name: Option<&PolicyName>| self.choose_policy(None, name, size);
            let (Ok(new), Ok(old)) = (choose(new), choose(old)) else { return false };
            self.pool_of(&old.name).len() >= old.method.width()
                && self.weakens(self.encoding_for(old), self.encoding_for(new))
        })
    }

    /// The number of disk losses that an encoding survives.
    pub fn parity(&self, encoding: Encoding<'_>) -> usize {
        if !self.is_at_provider(encoding) {
            return encoding.method.parity();
        }
        let default = self.policy(&self.default_policy).map_or(0, |policy| policy.method.parity());
        encoding.method.parity() + default.max(MIN_PROVIDER_PARITY)
    }

    /// Whether an encoding is on remote volumes.
    pub fn is_at_provider(&self, encoding: Encoding<'_>) -> bool {
        let mut volumes = self.volumes.iter().filter(|volume| volume.exists());
        encoding.class.is_some()
            && volumes.any(|volume| volume.is_remote() && volume.class() == encoding.class)
    }

    /// Whether the volumes in service can hold an encoding so that it survives the loss of any host. Data at a provider
    /// depends on the hosts as much as the default policy does.
    fn survives_host(&self, encoding: Encoding<'_>) -> bool {
        let Encoding { method, class } = match self.policy(&self.default_policy) {
            Ok(default) if self.is_at_provider(encoding) => self.encoding_for(default),
            _ => encoding,
        };
        let mut disks_by_host = BTreeMap::<&str, usize>::new();
        for volume in &self.volumes {
            if volume.class() == class && volume.administrative == Administrative::In {
                *disks_by_host.entry(volume.location.host()).or_default() += 1;
            }
        }
        let places = disks_by_host.values().map(|disks| method.parity().min(*disks));
        places.sum::<usize>() >= method.width()
    }
}

impl Goals {
    /// Whether new data may have this policy, or the one that replaces it. An unknown name is no reason to say no.
    pub fn allows(&self, map: &ClusterMap, policy: &PolicyName) -> bool {
        let Ok(policy) = map.policy(self.resolve(policy)) else { return true };
        self.allows_encoding(map, map.encoding_for(policy))
    }

    /// Whether an encoding has the minimum parity.
    pub fn allows_encoding(&self, map: &ClusterMap, encoding: Encoding<'_>) -> bool {
        self.min_parity == 0 || map.parity(encoding) >= usize::from(self.min_parity)
    }

    /// Rejects an unknown policy, and one below the minimum parity.
    pub fn check_policy(&self, map: &ClusterMap, policy: &PolicyName) -> Result<(), Error> {
        map.policy(policy)?;
        if self.allows(map, policy) {
            return Ok(());
        }
        Err(self.below_minimum(map, &format!("policy {policy}")))
    }

    /// The error for a policy or a code below the minimum parity.
    pub fn below_minimum(&self, map: &ClusterMap, what: &str) -> Error {
        let names = map.policies.iter().map(|policy| &policy.name);
        let allowed = names.filter(|name| self.allows(map, name)).map(PolicyName::as_str);
        let message = format!(
            "{what} is below the cluster's minimum parity of {}: choose one of {}. Before you link, \
             append to or truncate a stored object, convert it with \
             `cairn object change-policy BUCKET OBJECT POLICY`",
            self.min_parity,
            Vec::from_iter(allowed).join(", ")
        );
        Error::new(ErrorKind::Invalid, Subject::Policy, message)
    }

    /// The policy of new data: the requested one, else the container's, else the default, or that policy's choice for
    /// small objects. A goal may replace each. Only a request fails if it is below the minimum parity; a container's
    /// policy and a rule for small objects are passed over.
    pub fn choose_policy<'a>(
        &self,
        map: &'a ClusterMap,
        requested: Option<&PolicyName>,
        container: Option<&PolicyName>,
        size: Option<u64>,
    ) -> Result<&'a Policy, Error> {
        requested.map(|requested| self.check_policy(map, requested)).transpose()?;
        let container = container.filter(|policy| self.allows(map, policy));
        let policy = self.resolve(requested.or(container).unwrap_or(&map.default_policy));
        let for_size = &map.choose_policy(Some(policy), None, size)?.name;
        map.policy(if self.allows(map, for_size) { self.resolve(for_size) } else { policy })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        ClusterId, Liveness, PartitionTable, SmallObjects, Standing, Volume, VolumeId, VolumeKind,
    };

    /// Three hosts with two disks each, and a provider in the class `cloud`.
    fn map() -> ClusterMap {
        let volume = |id: u32| {
            let remote = id == 7;
            let kind = VolumeKind { class: remote.then(|| "cloud".parse().unwrap()), remote };
            Volume {
                id: VolumeId(id),
                identity: String::new(),
                address: String::new(),
                location: format!("h{}.d{id}", id % 3).parse().unwrap(),
                capacity: 1,
                free: 1,
                score: 100,
                liveness: Liveness::Up,
                administrative: Administrative::In,
                trouble: None,
                standing: Standing { kind, ..Standing::default() },
                vitals: Default::default(),
            }
        };
        let mut policies = Policy::built_in();
        policies.push(Policy::new("CLOUD", Method::Copies { copies: 1 }).unwrap());
        policies.push(Policy::new("EC52", Method::Erasure { data: 5, parity: 2 }).unwrap());
        ClusterMap {
            classes: [(name("CLOUD"), "cloud".parse().unwrap())].into(),
            epoch: 1,
            cluster: ClusterId([1; 16]),
            nodes: Vec::new(),
            volumes: (1..=7).map(volume).collect(),
            policies,
            default_policy: name("EC42"),
            partitions: Vec::new(),
            slots: PartitionTable::even(1),
        }
    }

    fn name(text: &str) -> PolicyName {
        text.parse().unwrap()
    }

    #[test]
    fn less_parity_or_a_new_dependence_on_a_host_weakens() {
        let map = map();
        let encoding = |policy| map.encoding_for(map.policy(&name(policy)).unwrap());
        for (old, new, weakens) in [
            ("EC42", "TWOCOPIES", true),
            ("EC42", "THREECOPIES", false),
            ("THREECOPIES", "EC42", false),
            ("EC42", "EC52", true),
            ("EC52", "EC42", false),
            ("EC42", "CLOUD", false),
            ("CLOUD", "EC42", false),
            ("CLOUD", "TWOCOPIES", true),
            ("EC63", "CLOUD", true),
        ] {
            assert_eq!(map.weakens(encoding(old), encoding(new)), weakens, "{old} to {new}");
        }
    }

    #[test]
    fn the_minimum_rejects_requests_and_passes_over_settings() {
        let mut map = map();
        let default = map.policies.iter_mut().find(|policy| policy.name == name("EC42")).unwrap();
        default.small = Some(SmallObjects { bytes: 10, policy: name("TWOCOPIES") });
        let choose = |min_parity, requested: Option<&str>, container: Option<&str>, size| {
            let goals = Goals { min_parity, ..Goals::default() };
            let requested = requested.map(name);
            let container = container.map(name);
            let chosen = goals.choose_policy(&map, requested.as_ref(), container.as_ref(), size);
            chosen.map_or("rejected".to_owned(), |policy| policy.name.to_string())
        };
        assert_eq!(choose(0, None, Some("SINGLE"), None), "SINGLE");
        assert_eq!(choose(1, None, Some("SINGLE"), None), "EC42");
        assert_eq!(choose(1, Some("SINGLE"), None, None), "rejected");
        assert_eq!(choose(2, Some("CLOUD"), None, None), "CLOUD");
        assert_eq!(choose(1, None, None, Some(5)), "TWOCOPIES");
        assert_eq!(choose(2, None, None, Some(5)), "EC42");
    }
}
