//! Keeps conversions from lowering the redundancy of locked versions. A *conversion* stores a version's data anew, by
//! packing, unpacking or re-encoding it. A version is *locked* while it is under retention or a legal hold.
//!
//! The workers ask before they copy data. The state machine decides again when it applies the conversion.
//!
//! A small object is *inline* (`Waiting`) until it is packed, and has no code meanwhile. Its redundancy counts as that
//! of the *promised* code: the code with the most parity that its policy has had while objects waited.

use super::handle::to_error;
use crate::node::packer::PartitionHandle;
use model::{
    BlobId, Encoding, Error, ErrorKind, Extent, Method, Policy, PolicyName, SmallPlace, Subject,
};
use state::{
    Command, CommandResponse, Conversion, Date, RatedConversion, VersionKey,
    read::{self, SmallObjectInfo},
};
use std::{collections::BTreeSet, time::Duration};

/// An object that was written up to this long after its policy's code was replaced still counts as written under the
/// former code. The two times come from different leaders, whose clocks differ by less.
const FORMER_CODE_SLACK: Duration = Duration::from_secs(5);

/// The effect of a conversion on redundancy.
#[derive(Default)]
pub(super) struct Effect {
    /// The extents and packs whose data would get less redundancy. [`BlobId::NONE`] stands for inline data.
    weakened: BTreeSet<BlobId>,
    /// Whether the state machine must be told `weakened`, in a [`RatedConversion`]. By itself it compares only the
    /// parity of the codes, which would give another result here.
    needs_rating: bool,
}

impl Effect {
    pub(super) fn weakens(&self, place: SmallPlace) -> bool {
        self.weakened.contains(&blob_of(place))
    }

    pub(super) fn weakens_any(&self) -> bool {
        !self.weakened.is_empty()
    }

    /// `weakens` is the real effect on the blob's data, and `lowers_parity` what the state machine would conclude.
    fn add(&mut self, blob: BlobId, weakens: bool, lowers_parity: bool) {
        if weakens {
            self.weakened.insert(blob);
        }
        self.needs_rating |= weakens != lowers_parity;
    }
}

fn blob_of(place: SmallPlace) -> BlobId {
    match place {
        SmallPlace::Packed { pack, .. } => pack,
        SmallPlace::Waiting { .. } => BlobId::NONE,
    }
}

impl PartitionHandle {
    /// Whether a version is under retention or a legal hold.
    pub fn is_locked(&self, at: &VersionKey) -> Result<bool, Error> {
        let version = self.read(|view| read::lock_and_policy(view, at))?;
        Ok(version.is_some_and(|(lock, _)| self.node.lock_clock().binds(lock)))
    }

    /// The policy of a version, if the version exists.
    pub fn policy_of(&self, at: &VersionKey) -> Result<Option<PolicyName>, Error> {
        Ok(self.read(|view| read::lock_and_policy(view, at))?.map(|(_, policy)| policy))
    }

    /// Whether a transition to `target` must not lower the redundancy of a version: the version is locked, or the
    /// policy is below the cluster's minimum.
    pub fn restricts_transition(&self, at: &VersionKey, target: &Policy) -> Result<bool, Error> {
        let (map, goals) = self.node.registry.map_and_goals()?;
        Ok(!goals.allows(&map, &target.name) || self.is_locked(at)?)
    }

    /// Whether `target` has less redundancy than the pack or the policy of a small object.
    pub fn weakens_small(&self, object: &SmallObjectInfo, target: &Policy) -> Result<bool, Error> {
        let map = self.node.registry.map()?;
        let effect =
            self.effect_on_small([object.at.location], &object.policy, map.encoding_for(target))?;
        Ok(effect.weakens_any())
    }

    /// The policy in which to write the inline objects with these sequence numbers. That is `current`, unless one of
    /// them is locked, and the policy had a code with more parity while they waited.
    pub fn policy_for_inline(&self, current: &Policy, numbers: &[u64]) -> Result<Policy, Error> {
        if numbers.is_empty() {
            return Ok(current.clone());
        }
        let promised = self.promised_code(&current.name)?;
        if promised.parity() > current.method.parity() {
            for number in numbers {
                if let Some(inline) = self.read(|view| read::inline_object(view, *number))?
                    && self.is_locked(&inline.object.at.key())?
                {
                    return Ok(Policy { method: promised, ..current.clone() });
                }
            }
        }
        Ok(current.clone())
    }

    /// The code with the most parity that a policy has had since the oldest inline object was written.
    fn promised_code(&self, name: &PolicyName) -> Result<Method, Error> {
        let current = self.node.registry.map()?.policy(name)?.method;
        let directory = self.node.directory().local_view();
        let former = read::former_codes(&*directory, name).map_err(to_error)?;
        if former.is_empty() {
            return Ok(current);
        }
        let Some(oldest) = self.read(read::oldest_unpacked)? else { return Ok(current) };
        // The log times of two partitions cannot be compared, because either may be ahead of the clock. So the object's
        // log time is converted to a date.
        let oldest = self.read(|view| read::date_at(view, oldest))?.unwrap_or(Date::MIN);
        // `until` is a log time of the directory. If that was ahead, a former code counts for too long, which is safe.
        let recent =
            former.iter().filter(|code| oldest <= code.until.assumed_date() + FORMER_CODE_SLACK);
        let codes = recent.map(|code| code.method).chain([current]);
        Ok(codes.max_by_key(|method| method.parity()).unwrap_or(current))
    }

    /// The effect of replacing an extent.
    pub(super) fn effect_on_extent(&self, old: &Extent, new: &Extent) -> Result<Effect, Error> {
        let map = self.node.registry.map()?;
        let weakens = map.weakens(map.encoding_of(old), map.encoding_of(new));
        let mut effect = Effect::default();
        effect.add(old.blob, weakens, new.method.parity() < old.method.parity());
        Ok(effect)
    }

    /// The effect of moving small objects from these places. The inline ones have `policy`.
    pub(super) fn effect_on_small(
        &self,
        places: impl IntoIterator<Item = SmallPlace>,
        policy: &PolicyName,
        new: Encoding<'_>,
    ) -> Result<Effect, Error> {
        let map = self.node.registry.map()?;
        let mut effect = Effect::default();
        for blob in BTreeSet::from_iter(places.into_iter().map(blob_of)) {
            if blob == BlobId::NONE {
                // Inline data has no code yet, so the state machine has no parity to compare.
                let weakens = map.parity(new) < self.promised_code(policy)?.parity();
                effect.add(blob, weakens, false);
            } else if let Some(pack) = self.pack(&blob)? {
                let old = map.encoding_of(&pack.extent);
                // A recovery moves objects whose old pack is gone, so any code is a gain.
                let weakens = map.weakens(old, new) && self.partition.recovery().is_none();
                effect.add(blob, weakens, new.method.parity() < old.method.parity());
            }
        }
        Ok(effect)
    }

    /// Rejects an effect that the lock of a version forbids.
    pub(super) fn check_lock(&self, at: &VersionKey, effect: &Effect) -> Result<(), Error> {
        if effect.weakens_any() && self.is_locked(at)? {
            let why = format!("version {} of {} was locked meanwhile", at.version, at.object);
            return Err(Error::new(ErrorKind::Conflict, Subject::Object, why));
        }
        Ok(())
    }

    /// Proposes a conversion, together with its effect if the state machine needs that.
    pub(super) async fn propose_conversion(
        &self,
        conversion: Conversion,
        effect: &Effect,
    ) -> Result<CommandResponse, Error> {
        if !effect.needs_rating {
            return self.propose(conversion.into()).await;
        }
        let weakened = effect.weakened.clone();
        self.propose(Command::RatedConversion(RatedConversion { conversion, weakened })).await
    }
}
