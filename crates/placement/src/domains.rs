//! The failure domains of a map's volumes, numbered so that many metachunks can be checked quickly.

use crate::{candidate::LEVELS, disks::DiskLayout};
use model::{Class, Extent, HostMargins, Method, Spread, Volume, VolumeId, volumes_by_disk};
use std::collections::BTreeMap;

/// The sites, racks, hosts and shared disks of some volumes.
#[derive(Debug, Clone)]
pub struct FailureDomains {
    names: Vec<String>,
    /// The domains of each volume, the widest first. The host stands in for levels that a location lacks.
    by_volume: BTreeMap<VolumeId, [usize; LEVELS]>,
    /// By class and level: how many volumes of each domain accept chunks.
    sizes: BTreeMap<Option<Class>, [Vec<usize>; LEVELS]>,
    classes: BTreeMap<VolumeId, Class>,
    /// The disk of each volume that shares it with others.
    shared_disks: BTreeMap<VolumeId, SharedDisk>,
    /// By class: the disks of the volumes that accept chunks.
    disk_layouts: BTreeMap<Option<Class>, DiskLayout>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SharedDisk {
    /// The first volume on the disk.
    first: VolumeId,
    /// Whether its host has no other disk that works. The host's limit then decides what moves.
    is_whole_host: bool,
}

impl FailureDomains {
    /// Numbers the domains.
    pub fn new(volumes: &[Volume]) -> Self {
        let (mut names, mut numbers) = (Vec::new(), BTreeMap::new());
        let (mut by_volume, mut sizes) =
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
            by_volume.insert(volume.id, domains);
        }
        let layout = |class: &Option<Class>| {
            let pool =
                volumes.iter().filter(|it| it.takes_chunks() && it.class() == class.as_ref());
            (class.clone(), DiskLayout::new(pool))
        };
        let disk_layouts = sizes.keys().map(layout).collect();
        let sizes = sizes
            .into_iter()
            .map(|(class, levels)| (class, levels.map(|item| item.into_values().collect())));
        let classes = volumes
            .iter()
            .filter_map(|volume| Some((volume.id, volume.class()?.clone())))
            .collect();
        let shared_disks = shared_disks(volumes);
        Self { names, by_volume, sizes: sizes.collect(), classes, shared_disks, disk_layouts }
    }

    /// The volume class of a metachunk: the most common one among its chunk locations.
    pub(crate) fn class_of(&self, locations: &[Option<VolumeId>]) -> Option<&Class> {
        model::most_common(locations.iter().flatten().map(|id| self.classes.get(id)))
    }

    /// The volume class of an extent: that of its first metachunk.
    pub fn class_of_extent(&self, extent: &Extent) -> Option<&Class> {
        self.class_of(&extent.metachunks.first()?.volumes)
    }

    /// The margins of an extent's weakest metachunks. `is_usable` gets each chunk's metachunk, position and volume.
    pub fn margins(
        &self,
        extent: &Extent,
        is_usable: impl Fn(u32, usize, VolumeId) -> bool,
    ) -> HostMargins {
        let mut margins: HostMargins = std::array::from_fn(|_| i32::MAX);
        for (index, metachunk) in (0..).zip(&extent.metachunks) {
            let usable = metachunk.volumes.iter().enumerate().filter_map(|(position, volume)| {
                self.by_volume.get(&volume.filter(|volume| is_usable(index, position, *volume))?)
            });
            let (mut hosts, mut loads) = ([0; model::MAX_WIDTH], [0; model::MAX_WIDTH]);
            let count = hosts
                .iter_mut()
                .zip(usable)
                .map(|(host, levels)| *host = levels[LEVELS - 1])
                .count();
            hosts[..count].sort_unstable();
            for (load, chunks) in loads.iter_mut().zip(hosts[..count].chunk_by(PartialEq::eq)) {
                *load = chunks.len() as i32;
            }
            loads[..count].sort_unstable_by(|a, b| b.cmp(a));
            let mut left = count as i32 - extent.method.data() as i32;
            for (margin, load) in margins.iter_mut().zip(loads) {
                *margin = left.min(*margin);
                left -= load;
            }
        }
        margins
    }

    /// The names of all domains, by number.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// The numbers of a volume's domains, each once.
    pub fn domains_of(&self, volume: VolumeId) -> impl Iterator<Item = usize> + '_ {
        let levels = self.by_volume.get(&volume).map_or(&[][..], |domains| domains);
        levels.chunk_by(PartialEq::eq).map(|same| same[0])
    }

    /// Whether a domain or a disk has more chunks of a metachunk than its limit, although a better placement exists.
    pub fn is_crowded(&self, spread: impl Into<Spread>, locations: &[Option<VolumeId>]) -> bool {
        let (spread, class) = (spread.into(), self.class_of(locations));
        let is_level_crowded = |level| {
            self.chunk_limit(class, level, spread)
                .is_some_and(|bound| self.max_chunks_per_domain(level, locations) > bound)
        };
        (0..LEVELS).any(is_level_crowded) || self.on_crowded_disk(spread, locations).is_some()
    }

    /// How many disks may fail, whichever they are, if `chunk_losses` of the chunks on these volumes may be lost.
    pub fn disk_losses(&self, chunk_losses: i32, volumes: &[VolumeId]) -> i32 {
        let mut disks = Vec::from_iter(volumes.iter().filter_map(|id| self.shared_disks.get(id)));
        disks.sort_unstable();
        model::disk_losses(chunk_losses, disks.chunk_by(PartialEq::eq).map(<[_]>::len))
    }

    /// The position of a chunk whose disk holds more of the metachunk than it must. `None` also if no placement
    /// survives the loss of a disk.
    pub(crate) fn on_crowded_disk(
        &self,
        spread: Spread,
        locations: &[Option<VolumeId>],
    ) -> Option<usize> {
        let is_movable =
            |id: &VolumeId| self.shared_disks.get(id).is_some_and(|disk| !disk.is_whole_host);
        let loads = locations.iter().enumerate().filter_map(|(position, volume)| {
            Some((self.chunks_on_same_disk(volume.filter(is_movable)?, locations), position))
        });
        let (chunks, position) = loads.max().filter(|(chunks, _)| *chunks > 1)?;
        let limit = self.disk_limit(self.class_of(locations), spread);
        (chunks > limit && limit <= spread.method.parity()).then_some(position)
    }

    /// The lowest limit on a metachunk's chunks per disk that the writable volumes can keep.
    pub(crate) fn disk_limit(&self, class: Option<&Class>, spread: Spread) -> usize {
        let layout = self.disk_layouts.iter().find(|item| item.0.as_ref() == class);
        layout.map_or(usize::MAX, |(_, layout)| layout.chunk_limit(spread))
    }

    /// How many of a metachunk's chunks are on a volume's disk, if that is shared; otherwise 0.
    pub(crate) fn chunks_on_same_disk(
        &self,
        volume: VolumeId,
        locations: &[Option<VolumeId>],
    ) -> usize {
        let Some(disk) = self.shared_disks.get(&volume) else { return 0 };
        locations.iter().flatten().filter(|id| self.shared_disks.get(id) == Some(disk)).count()
    }

    /// Whether a metachunk survives the loss of any one host.
    pub fn survives_host_loss(&self, method: Method, locations: &[Option<VolumeId>]) -> bool {
        locations.iter().flatten().count()
            >= method.data() + self.max_chunks_per_domain(LEVELS - 1, locations)
    }

    /// Whether the writable volumes can hold a metachunk so that it survives the loss of any host.
    pub fn spreads_over_hosts(&self, class: Option<&Class>, method: Method) -> bool {
        self.chunk_limit(class, LEVELS - 1, method.into()).is_some()
    }

    /// The maximum number of a metachunk's chunks that one domain of a level may hold, which is the method's parity.
    /// For hosts, it is as close to `per_host` as they allow. `None` if the level's domains cannot hold a metachunk
    /// within the parity.
    pub(crate) fn chunk_limit(
        &self,
        class: Option<&Class>,
        level: usize,
        Spread { method, per_host }: Spread,
    ) -> Option<usize> {
        let lowest = if level == LEVELS - 1 { per_host } else { method.parity() };
        let (_, sizes) = self.sizes.iter().find(|item| item.0.as_ref() == class)?;
        (lowest.max(1)..=method.parity()).find(|&bound| {
            let mut capacity = sizes[level].iter().scan(0, |sum, size| {
                *sum += bound.min(*size);
                Some(*sum)
            });
            capacity.any(|capacity| capacity >= method.width())
        })
    }

    /// How many of a metachunk's chunks share a volume's domain at this level.
    pub(crate) fn chunks_in_same_domain(
        &self,
        level: usize,
        volume: VolumeId,
        locations: &[Option<VolumeId>],
    ) -> usize {
        let domain = |volume: &VolumeId| self.by_volume.get(volume).map(|domains| domains[level]);
        let own_domain = domain(&volume);
        locations.iter().flatten().filter(|other| domain(other) == own_domain).count()
    }

    /// The largest number of a metachunk's chunks in one domain of a level.
    pub(crate) fn max_chunks_per_domain(
        &self,
        level: usize,
        locations: &[Option<VolumeId>],
    ) -> usize {
        let mut domains = [usize::MAX; model::MAX_WIDTH];
        let known = locations.iter().flatten().filter_map(|volume| self.by_volume.get(volume));
        let count =
            domains.iter_mut().zip(known).map(|(domain, levels)| *domain = levels[level]).count();
        domains[..count].sort_unstable();
        domains[..count].chunk_by(PartialEq::eq).map(<[usize]>::len).max().unwrap_or(0)
    }
}

fn shared_disks(volumes: &[Volume]) -> BTreeMap<VolumeId, SharedDisk> {
    let disks = volumes_by_disk(volumes.iter().filter(|volume| volume.disk().is_some()));
    let mut disks_per_host = BTreeMap::<_, usize>::new();
    disks.iter().for_each(|disk| *disks_per_host.entry(disk[0].location.host()).or_default() += 1);
    let mut shared = BTreeMap::new();
    for volumes in disks.iter().filter(|volumes| volumes.len() > 1) {
        let is_whole_host = disks_per_host[volumes[0].location.host()] == 1;
        let disk = SharedDisk { first: volumes[0].id, is_whole_host };
        shared.extend(volumes.iter().map(|volume| (volume.id, disk)));
    }
    shared
}
