//! The failure domains of a map's volumes, numbered for work on many metachunks.

use crate::candidate::LEVELS;
use model::{Class, Method, Volume, VolumeId};
use std::collections::BTreeMap;

/// The sites, racks and hosts of some volumes.
#[derive(Debug, Clone)]
pub struct Domains {
    names: Vec<String>,
    /// The domains of each volume, the widest first. Levels that a location lacks are its host.
    of: BTreeMap<VolumeId, [usize; LEVELS]>,
    /// By class and level: how many volumes of each domain take chunks.
    sizes: BTreeMap<Option<Class>, [Vec<usize>; LEVELS]>,
    classes: BTreeMap<VolumeId, Class>,
}

impl Domains {
    /// Numbers the domains.
    pub fn new(volumes: &[Volume]) -> Self {
        let (mut names, mut numbers) = (Vec::new(), BTreeMap::new());
        let (mut of, mut sizes) =
            (BTreeMap::new(), BTreeMap::<_, [BTreeMap<usize, usize>; LEVELS]>::new());
        for volume in volumes {
            let (mut path, sizes) =
                (volume.location.domains(), sizes.entry(volume.class().cloned()).or_default());
            let domains = std::array::from_fn(|level| {
                let name = path.next().unwrap_or(volume.location.host());
                let number = *numbers.entry(name).or_insert_with(|| {
                    names.push(name.to_owned());
                    names.len() - 1
                });
                *sizes[level].entry(number).or_default() += usize::from(volume.takes_chunks());
                number
            });
            of.insert(volume.id, domains);
        }
        let sizes = sizes
            .into_iter()
            .map(|(class, levels)| (class, levels.map(|it| it.into_values().collect())));
        let classes = volumes.iter().filter_map(|it| Some((it.id, it.class()?.clone()))).collect();
        Self { names, of, sizes: sizes.collect(), classes }
    }

    /// The class that the chunks of a row go to.
    pub(crate) fn class_of(&self, row: &[Option<VolumeId>]) -> Option<&Class> {
        model::most_common(row.iter().flatten().map(|id| self.classes.get(id)))
    }

    /// The names of all domains, by number.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// The numbers of a volume's domains, each once.
    pub fn of(&self, volume: VolumeId) -> impl Iterator<Item = usize> + '_ {
        let all = self.of.get(&volume).map_or(&[][..], |domains| domains);
        all.chunk_by(PartialEq::eq).map(|same| same[0])
    }

    /// Whether the loss of one domain would break a metachunk although better places exist.
    pub fn is_crowded(&self, method: Method, row: &[Option<VolumeId>]) -> bool {
        let class = self.class_of(row);
        (0..LEVELS).any(|level| {
            self.bound(class, level, method).is_some_and(|bound| self.most(level, row) > bound)
        })
    }

    /// Whether a metachunk survives the loss of any one host.
    pub fn survives_a_host(&self, method: Method, row: &[Option<VolumeId>]) -> bool {
        row.iter().flatten().count() >= method.data() + self.most(LEVELS - 1, row)
    }

    /// Whether the volumes that take chunks can take a metachunk that survives that.
    pub fn spreads_over_hosts(&self, class: Option<&Class>, method: Method) -> bool {
        self.bound(class, LEVELS - 1, method).is_some()
    }

    /// The chunks that one domain of a level may have, if the domains can take a metachunk that way.
    pub(crate) fn bound(
        &self,
        class: Option<&Class>,
        level: usize,
        method: Method,
    ) -> Option<usize> {
        let bound = method.parity();
        let (_, sizes) = self.sizes.iter().find(|it| it.0.as_ref() == class)?;
        let mut room = sizes[level].iter().scan(0, |sum, size| {
            *sum += bound.min(*size);
            Some(*sum)
        });
        (bound > 0 && room.any(|room| room >= method.width())).then_some(bound)
    }

    /// The chunks of a row that are in the same domain of a level as a volume.
    pub(crate) fn beside(&self, level: usize, volume: VolumeId, row: &[Option<VolumeId>]) -> usize {
        let domain = |volume: &VolumeId| self.of.get(volume).map(|domains| domains[level]);
        let own = domain(&volume);
        row.iter().flatten().filter(|other| domain(other) == own).count()
    }

    /// The most chunks that a row has in one domain of a level.
    pub(crate) fn most(&self, level: usize, row: &[Option<VolumeId>]) -> usize {
        let mut domains = [usize::MAX; model::MAX_WIDTH];
        let known = row.iter().flatten().filter_map(|volume| self.of.get(volume));
        let count = domains.iter_mut().zip(known).map(|(to, of)| *to = of[level]).count();
        domains[..count].sort_unstable();
        domains[..count].chunk_by(PartialEq::eq).map(<[usize]>::len).max().unwrap_or(0)
    }
}
