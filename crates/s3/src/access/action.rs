//! Finds the actions that a policy names.

use model::{
    Action,
    action::{Service, Spelling},
};
use std::sync::LazyLock;

/// A set of actions of S3, with one bit for each.
pub type ActionBits = u128;

/// Zero for the actions of other services than S3.
pub fn bit(action: Action) -> ActionBits {
    if action.is_of(Service::S3) { 1 << action as u32 } else { 0 }
}

/// The actions that a policy can name, sorted by their lowercase names.
static BY_NAME: LazyLock<Vec<(String, Action)>> = LazyLock::new(|| {
    let known = Action::all().filter(|action| action.rules().spelling != Spelling::Unlisted);
    let mut actions =
        Vec::from_iter(known.map(|action| (action.name().to_ascii_lowercase(), action)));
    actions.sort_by(|(a, _), (b, _)| a.cmp(b));
    actions
});

/// The known actions whose lowercase names begin with `prefix`, each with that name.
pub fn with_prefix(prefix: &[u8]) -> impl Iterator<Item = &'static (String, Action)> {
    let first = BY_NAME.partition_point(|(name, _)| name.as_bytes() < prefix);
    BY_NAME[first..].iter().take_while(move |(name, _)| name.as_bytes().starts_with(prefix))
}

/// The action with this name in any case, if a policy can name it.
pub fn known_action(text: &str) -> Option<Action> {
    let lowercase = text.to_ascii_lowercase();
    let (name, action) = with_prefix(lowercase.as_bytes()).next()?;
    (*name == lowercase).then_some(*action)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_action_of_s3_has_a_bit_of_its_own() {
        let actions = || Action::all().filter(|action| action.is_of(Service::S3));
        let bits = actions().fold(0, |bits, action| bits | bit(action));
        assert_eq!(bits.count_ones() as usize, actions().count());
    }
}
