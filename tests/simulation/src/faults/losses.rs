//! Faults that destroy data: bits in chunks, a volume, or the data of a metadata node.

use super::{FaultSchedule, ReplicaDamage, UndoAction};
use crate::cluster::Cluster;
use model::{BlobId, ChunkName, VolumeId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

impl FaultSchedule {
    /// Corrupts a stored chunk, if its metachunk and all metachunks that share its files tolerate that.
    pub(super) fn flip_chunk_bit(&mut self, cluster: &mut Cluster<'_>) {
        let observer = &cluster.context.observer;
        let referenced = observer.referenced_chunks();
        let Some((volume, chunk)) = self.rng.pick(&referenced).copied() else { return };
        // Identify chunks by inode: corrupting a file also corrupts the chunks that are hard links to it.
        let file = |(volume, chunk): &(VolumeId, ChunkName)| {
            let (device, file) = observer.locate_chunk(*volume, chunk)?;
            Some((*volume, device.inode(&file)?))
        };
        let is_sibling =
            |c: &&(VolumeId, ChunkName)| c.1.blob == chunk.blob && c.1.metachunk == chunk.metachunk;
        let files: BTreeSet<_> = referenced.iter().filter(is_sibling).filter_map(file).collect();
        let shares_a_file =
            |c: &&(VolumeId, ChunkName)| file(c).is_some_and(|f| files.contains(&f));
        let linked_blobs: BTreeSet<BlobId> =
            referenced.iter().filter(shares_a_file).map(|c| c.1.blob).collect();
        // EC22 needs two intact positions and COPIES3 one, so leaving two is safe for both.
        let can_lose = |blob: &BlobId| {
            let exists = |c: &&(VolumeId, ChunkName)| {
                c.1.blob == *blob && c.1.metachunk == chunk.metachunk && file(c).is_some()
            };
            !self.losses.damaged.contains(blob) && referenced.iter().filter(exists).count() >= 3
        };
        // Conversions also produce codes that need more.
        let links = referenced.iter().filter(|other| file(other) == file(&(volume, chunk)));
        if !linked_blobs.iter().all(can_lose) || !observer.can_lose(&Vec::from_iter(links.copied()))
        {
            return;
        }
        let Some((device, path)) = observer.locate_chunk(volume, &chunk) else { return };
        if device.flip_bit(&path) {
            observer.note(format_args!("flip a bit of {chunk} on volume {volume}"));
            observer.count("bits flipped");
            self.losses.damaged.extend(linked_blobs);
        }
    }

    /// Copies a metadata node's data. Later rolls the node back to that copy, wipes it, or flips a bit in its log.
    pub(super) fn lose_replica(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        match std::mem::replace(&mut self.losses.replica, ReplicaDamage::Done) {
            ReplicaDamage::CopyAt(at) if at <= now => {
                let metas = cluster.metas();
                let Some(victim) = self.rng.pick(&metas) else { return };
                let at = now + Duration::from_millis(self.rng.within(2500..6000)) / self.speedup;
                let name = victim.name().to_owned();
                self.losses.replica = ReplicaDamage::DamageAt(at, name, victim.copy());
            }
            ReplicaDamage::DamageAt(at, name, copy) if at <= now => {
                cluster.crash(&name, true);
                let victim = cluster.machine(&name).clone();
                let message = match self.rng.below(3) {
                    0 => {
                        victim.wipe();
                        "wiped"
                    }
                    1 => {
                        victim.restore(&copy);
                        "rolled back to an older copy"
                    }
                    _ => {
                        let segments = victim.log_segments();
                        let flipped =
                            self.rng.pick(&segments).is_some_and(|s| victim.device().flip_bit(s));
                        if flipped { "corrupted by a flipped bit in its log" } else { "unchanged" }
                    }
                };
                cluster.context.observer.note(format_args!("{name} is {message}"));
                cluster.damaged.insert(name.clone());
                self.undo_later(now, 100..3000, UndoAction::Start(name));
            }
            pending => self.losses.replica = pending,
        }
    }

    /// Loses a volume, if every metachunk tolerates that, and adds an empty volume to the same machine.
    pub(super) fn lose_volume(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        let servers = cluster.chunk_servers();
        let Some(machine) = self.rng.pick(&servers).cloned() else { return };
        let Some(root) = self.rng.pick(&machine.volumes()).cloned() else { return };
        let observer = cluster.context.observer.clone();
        let referenced = observer.referenced_chunks();
        let mut remaining: BTreeMap<(BlobId, u32), u32> = BTreeMap::new();
        for (volume, chunk) in &referenced {
            let location = observer.locate_chunk(*volume, chunk);
            let survives = location.is_some_and(|(device, file)| {
                device.inode(&file).is_some()
                    && !(device.is_same_disk(machine.device()) && file.starts_with(&root))
            });
            *remaining.entry((chunk.blob, chunk.metachunk)).or_default() += u32::from(survives);
        }
        let id = observer.volume_at(machine.name(), &root);
        let on_volume: Vec<_> =
            referenced.into_iter().filter(|chunk| Some(chunk.0) == id).collect();
        if self.losses.has_lost_volume
            || remaining.values().any(|remaining| *remaining < 2)
            || !observer.can_lose(&on_volume)
        {
            return;
        }
        self.losses.has_lost_volume = true;
        let name = machine.name().to_owned();
        if !cluster.crash(&name, true) {
            machine.crash(true);
        }
        let lost = observer.lose_volume(&name, &root);
        observer.note(format_args!("{name} loses {}, volume {lost:?}", root.display()));
        observer.count("volumes lost");
        machine.replace_volume(&root, &observer);
        self.undo_later(now, 100..6000, UndoAction::Start(name));
    }
}
