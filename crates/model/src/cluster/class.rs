//! Classes of volumes. The chunks of a policy go to the volumes of its class, and volumes are compared, counted and
//! chosen within a class only.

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
                "{text:?} is not a class: 1 to 32 letters, digits, '-' and '_', other than \"none\""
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

/// The sort of a volume. The default is a disk without a class.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeKind {
    /// Its class.
    pub class: Option<Class>,
    /// Whether it is a bucket at a provider. A class has disks or buckets, never both.
    pub remote: bool,
}

impl Volume {
    /// Its class.
    pub fn class(&self) -> Option<&Class> {
        self.standing.kind.class.as_ref()
    }

    /// Whether it is a bucket at a provider.
    pub fn is_remote(&self) -> bool {
        self.standing.kind.remote
    }
}

impl ClusterMap {
    /// The classes that volumes have. `None` is always among them.
    pub fn volume_classes(&self) -> BTreeSet<Option<&Class>> {
        self.volumes.iter().map(Volume::class).chain([None]).collect()
    }

    /// The volumes of a class.
    pub fn pool(&self, class: Option<&Class>) -> Cow<'_, [Volume]> {
        match self.volumes.iter().all(|it| it.class() == class) {
            true => Cow::Borrowed(&self.volumes),
            false => self.volumes.iter().filter(|it| it.class() == class).cloned().collect(),
        }
    }

    /// The volumes that a policy writes to.
    pub fn pool_of(&self, policy: &PolicyName) -> Cow<'_, [Volume]> {
        self.pool(self.classes.get(policy))
    }

    /// The class that most volumes of a row have; in a tie that of the lowest position. Chunks that are made anew
    /// or moved go there, so a changed policy moves nothing.
    pub fn class_of_row(&self, row: &[Option<VolumeId>]) -> Option<&Class> {
        most_common(row.iter().flatten().filter_map(|id| self.volume(*id)).map(Volume::class))
    }
}

/// The first of the most common classes.
pub fn most_common<'a>(
    classes: impl DoubleEndedIterator<Item = Option<&'a Class>> + Clone,
) -> Option<&'a Class> {
    classes.clone().flatten().next()?;
    classes.clone().rev().max_by_key(|class| classes.clone().filter(|it| it == class).count())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_belongs_to_the_class_of_most_and_then_of_its_first_volume() {
        let of = |row: &str| {
            let classes: Vec<Option<Class>> = row.split(' ').map(|it| it.parse().ok()).collect();
            most_common(classes.iter().map(Option::as_ref)).map(ToString::to_string)
        };
        assert_eq!(of("a b b").as_deref(), Some("b"));
        assert_eq!(of("a b b a").as_deref(), Some("a"));
        assert_eq!([of("none a"), of("a none none"), of("none")], [None, None, None]);
    }
}
