//! Volume classes, like Ceph's device classes. A policy writes to the volumes of its class, and volumes are
//! compared, counted and chosen only within a class.

use crate::{ClusterMap, Error, PolicyName, Volume, VolumeId};
use serde::{Deserialize, Serialize};
use std::{borrow::Cow, collections::BTreeSet, fmt, str::FromStr};

/// The name of a class: 1 to 32 letters, digits, '-' and '_'.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Class(PolicyName);

impl FromStr for Class {
    type Err = Error;
    fn from_str(text: &str) -> Result<Self, Error> {
        text.parse().ok().filter(|_| text != "none").map(Self).ok_or_else(|| {
            let text: String = text.chars().take(80).collect();
            Error::invalid(format!(
                "{text:?} is not a valid volume class: use 1 to 32 letters, digits, '-' and \
                 '_'; \"none\" is reserved"
            ))
        })
    }
}

impl TryFrom<String> for Class {
    type Error = Error;
    fn try_from(text: String) -> Result<Self, Error> {
        text.parse()
    }
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A volume's class and backend. The default is a disk without a class.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeKind {
    /// The volume's class.
    pub class: Option<Class>,
    /// Whether it is a remote volume: a provider's bucket. A class never mixes disks and remote volumes.
    pub remote: bool,
}

impl Volume {
    /// The volume's class.
    pub fn class(&self) -> Option<&Class> {
        self.standing.kind.class.as_ref()
    }

    /// Whether it is a remote volume: a provider's bucket.
    pub fn is_remote(&self) -> bool {
        self.standing.kind.remote
    }
}

impl ClusterMap {
    /// The classes that volumes have. `None` is always among them.
    pub fn volume_classes(&self) -> BTreeSet<Option<&Class>> {
        self.volumes.iter().map(Volume::class).chain([None]).collect()
    }

    /// The volumes of a class. (This is unrelated to Ceph's pools.)
    pub fn pool(&self, class: Option<&Class>) -> Cow<'_, [Volume]> {
        match self.volumes.iter().all(|item| item.class() == class) {
            true => Cow::Borrowed(&self.volumes),
            false => self.volumes.iter().filter(|item| item.class() == class).cloned().collect(),
        }
    }

    /// The volumes that a policy writes to.
    pub fn pool_of(&self, policy: &PolicyName) -> Cow<'_, [Volume]> {
        self.pool(self.classes.get(policy))
    }

    /// The most common class among the volumes of a metachunk (a "row" of a chunk map); the lowest position breaks a
    /// tie. Rebuilt and moved chunks are placed in this class, so changing a policy moves no data.
    pub fn class_of_row(&self, volumes: &[Option<VolumeId>]) -> Option<&Class> {
        most_common(volumes.iter().flatten().filter_map(|id| self.volume(*id)).map(Volume::class))
    }
}

/// Returns the most common class. In a tie, the first one wins.
pub fn most_common<'a>(
    classes: impl DoubleEndedIterator<Item = Option<&'a Class>> + Clone,
) -> Option<&'a Class> {
    classes.clone().flatten().next()?;
    classes
        .clone()
        .rev()
        .max_by_key(|class| classes.clone().filter(|item| item == class).count())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_common_class_wins_and_the_first_breaks_ties() {
        let of = |volumes: &str| {
            let classes: Vec<Option<Class>> =
                volumes.split(' ').map(|item| item.parse().ok()).collect();
            most_common(classes.iter().map(Option::as_ref)).map(ToString::to_string)
        };
        assert_eq!(of("a b b").as_deref(), Some("b"));
        assert_eq!(of("a b b a").as_deref(), Some("a"));
        assert_eq!([of("none a"), of("a none none"), of("none")], [None, None, None]);
    }
}
