//! Faults that destroy data: bits of chunks, a volume, or the data of a metadata node.

use super::{Replica, Schedule, Undo};
use crate::cluster::Cluster;
use model::{BlobId, ChunkName, VolumeId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

impl Schedule {
    /// Damages a chunk where it rests, if its metachunk and those that share it can bear it.
    pub(super) fn flip(&mut self, cluster: &mut Cluster<'_>) {
        let observer = &cluster.site.observer;
        let named = observer.named();
        let Some((volume, chunk)) = self.rng.pick(&named).copied() else { return };
        // The file, and with it the chunk of whoever is linked to it.
        let file = |(volume, chunk): &(VolumeId, ChunkName)| {
            let (platter, file) = observer.whereabouts(*volume, chunk)?;
            Some((*volume, platter.inode(&file)?))
        };
        let siblings =
            |c: &&(VolumeId, ChunkName)| c.1.blob == chunk.blob && c.1.metachunk == chunk.metachunk;
        let files: BTreeSet<_> = named.iter().filter(siblings).filter_map(file).collect();
        let shares = |c: &&(VolumeId, ChunkName)| file(c).is_some_and(|f| files.contains(&f));
        let family: BTreeSet<BlobId> = named.iter().filter(shares).map(|c| c.1.blob).collect();
        // EC22 needs two of its positions, COPIES3 one: two serve for both.
        let bears = |blob: &BlobId| {
            let whole = |c: &&(VolumeId, ChunkName)| {
                c.1.blob == *blob && c.1.metachunk == chunk.metachunk && file(c).is_some()
            };
            !self.losses.damaged.contains(blob) && named.iter().filter(whole).count() >= 3
        };
        if !family.iter().all(bears) {
            return;
        }
        let Some((platter, path)) = observer.whereabouts(volume, &chunk) else { return };
        if platter.flip(&path) {
            observer.note(format_args!("flip a bit of {chunk} on volume {volume}"));
            observer.count("bits flipped");
            self.losses.damaged.extend(family);
        }
    }

    /// Copies what a metadata node has, and later puts it back to that, empties it, or flips a
    /// bit of its log.
    pub(super) fn lose_replica(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        match std::mem::replace(&mut self.losses.replica, Replica::Over) {
            Replica::Copied(at) if at <= now => {
                let metas = cluster.metas();
                let Some(victim) = self.rng.pick(&metas) else { return };
                let at = now + Duration::from_millis(self.rng.within(2500..6000)) / self.haste;
                let name = victim.name().to_owned();
                self.losses.replica = Replica::Damaged(at, name, victim.copy());
            }
            Replica::Damaged(at, name, copy) if at <= now => {
                cluster.crash(&name, true);
                let victim = cluster.machine(&name).clone();
                let what = match self.rng.below(3) {
                    0 => {
                        victim.wipe();
                        "emptied"
                    }
                    1 => {
                        victim.restore(&copy);
                        "put back to an older copy"
                    }
                    _ => {
                        let segments = victim.log_segments();
                        let flipped =
                            self.rng.pick(&segments).is_some_and(|s| victim.platter().flip(s));
                        if flipped { "with another bit in its log" } else { "as it was" }
                    }
                };
                cluster.site.observer.note(format_args!("{name} is {what}"));
                cluster.damaged.insert(name.clone());
                self.later(now, 100..3000, Undo::Start(name));
            }
            later => self.losses.replica = later,
        }
    }

    /// Loses a volume, if every metachunk can bear it, and puts an empty one beside its place.
    pub(super) fn lose_volume(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        let servers = cluster.chunk_servers();
        let Some(machine) = self.rng.pick(&servers).cloned() else { return };
        let Some(root) = self.rng.pick(&machine.volumes()).cloned() else { return };
        let observer = cluster.site.observer.clone();
        let named = observer.named();
        let mut left: BTreeMap<(BlobId, u32), u32> = BTreeMap::new();
        for (volume, chunk) in &named {
            let place = observer.whereabouts(*volume, chunk);
            let stays = place.is_some_and(|(platter, file)| {
                platter.inode(&file).is_some()
                    && !(platter.is(machine.platter()) && file.starts_with(&root))
            });
            *left.entry((chunk.blob, chunk.metachunk)).or_default() += u32::from(stays);
        }
        if self.losses.volume || left.values().any(|left| *left < 2) {
            return;
        }
        self.losses.volume = true;
        let name = machine.name().to_owned();
        if !cluster.crash(&name, true) {
            machine.crash(true);
        }
        let lost = observer.lose_volume(&name, &root);
        observer.note(format_args!("{name} loses {}, volume {lost:?}", root.display()));
        observer.count("volumes lost");
        machine.replace_volume(&root, &observer);
        self.later(now, 100..6000, Undo::Start(name));
    }
}
