//! Restores every partition from another moment of a random history.

mod conversion;
mod history;
mod rules;

use super::editor::StateEditor;
use history::{DIRECTORY, History, PARTITIONS, Stores, data_partitions, partition_of};
use model::{
    AccountName, ContainerName, Node, NodeId, PartitionId, ReplicationAction,
    sites::{AccountMirror, BucketChange, MirrorRole, account_rule},
};
use rand::RngExt;
use rules::{Restored, Rule};
use state::{BeginRecovery, Command, SetBucketSite, SetReplication, SetSite, read};
use std::collections::{BTreeMap, BTreeSet};

const SEEDS: u64 = 30;
const STEPS: usize = 100;
const RESTORES: usize = 6;

type Moments = BTreeMap<PartitionId, usize>;

fn restored_node() -> Node {
    Node { id: NodeId(2), address: "restored:1".to_owned() }
}

fn random_history(seed: u64) -> History {
    let mut history = History::new(seed);
    for _ in 0..STEPS {
        history.step();
    }
    history
}

fn draw_moments(history: &mut History) -> Moments {
    (0..=PARTITIONS).map(|id| (PartitionId(id), history.rng.random_range(0..=STEPS))).collect()
}

/// The directory from one moment, and all other partitions from another.
fn two_moments(directory: usize, data: usize) -> Moments {
    data_partitions().map(|id| (id, data)).chain([(DIRECTORY, directory)]).collect()
}

fn restore<'a>(history: &'a History, moments: &'a Moments, mends: bool) -> Restored<'a> {
    let stores = history.stores_at(moments);
    let times = moments.iter().map(|(id, moment)| (*id, history.moments[*moment].time)).collect();
    let mut editor = StateEditor::new(stores.stores.clone(), stores.now).unwrap();
    let sentences = if mends {
        editor.begin_recovery(&restored_node(), &times).unwrap()
    } else {
        editor.begin_generation(&restored_node(), &times).unwrap();
        Vec::new()
    };
    Restored { history, moments, stores, sentences, broken: BTreeSet::new() }
}

fn assert_nothing_is_lost(sources: &Stores, restored: &Stores) {
    for id in (0..=PARTITIONS).map(PartitionId) {
        let view = restored.view(id);
        let chunks = read::referenced_chunks(&*sources.view(id)).unwrap();
        assert_eq!(read::referenced_chunks(&*view).unwrap(), chunks);
        assert_eq!(read::state_hash(&*view).unwrap(), read::compute_state_hash(&*view).unwrap());
    }
    assert_eq!(restored.containers(), sources.containers());
}

#[test]
fn partitions_of_any_ages_agree_after_a_restore() {
    for seed in 0..SEEDS {
        let mut history = random_history(seed);
        for _ in 0..RESTORES {
            let moments = draw_moments(&mut history);
            let mut restored = restore(&history, &moments, true);
            assert_nothing_is_lost(&history.stores_at(&moments), &restored.stores);
            restored.check();
            let Restored { broken, sentences, .. } = restored;
            assert!(broken.is_empty(), "seed {seed}, {moments:?}: {broken:?} {sentences:#?}");
        }
    }
}

#[test]
fn without_the_mends_the_same_restores_break_every_rule() {
    let mut broken = BTreeSet::new();
    for seed in 0..SEEDS {
        let mut history = random_history(seed);
        for _ in 0..RESTORES {
            let moments = draw_moments(&mut history);
            let mut restored = restore(&history, &moments, false);
            restored.check();
            broken.append(&mut restored.broken);
        }
        if broken.len() == Rule::COUNT {
            return;
        }
    }
    panic!("only these rules were broken: {broken:?}");
}

#[test]
fn partitions_of_one_age_need_no_mend() {
    let history = random_history(0);
    for moment in (0..=STEPS).step_by(4) {
        let moments = two_moments(moment, moment);
        let restored = restore(&history, &moments, true);
        assert_eq!(restored.sentences, Vec::<String>::new());
        let unmended = restore(&history, &moments, false);
        let hash =
            |restored: &Restored| read::state_hash(&*restored.stores.view(DIRECTORY)).unwrap();
        assert_eq!(hash(&restored), hash(&unmended));
    }
}

#[test]
fn the_generation_follows_that_of_every_partition() {
    let mut history = History::new(0);
    let generation = history.live.now / 1_000_000 + 1000;
    let begin = BeginRecovery { generation, backup_time: 0, node: restored_node() };
    history.live.run(PartitionId(2), Command::BeginRecovery(begin)).unwrap();
    let editor = StateEditor::new(history.live.stores, history.live.now).unwrap();
    assert_eq!(editor.generation, generation + 1);
}

#[test]
fn a_partition_is_dated_by_its_last_entry_if_its_source_states_a_later_time() {
    let history = History::new(0);
    let last_entry = history.moments[0].time;
    let Stores { stores, now, .. } = history.live;
    let times = stores.keys().map(|id| (*id, now)).collect();
    let mut editor = StateEditor::new(stores, now).unwrap();
    editor.begin_recovery(&restored_node(), &times).unwrap();
    let recorded = |id| read::recovery(&*editor.view(id)).unwrap().unwrap().backup;
    assert_eq!(recorded(DIRECTORY), now);
    assert_eq!(recorded(PartitionId(1)) / 1_000_000, last_entry / 1_000_000);
}

#[test]
fn a_bucket_that_has_missed_the_fence_of_its_site_takes_no_writes() {
    let mut history = History::new(0);
    let account: AccountName = "acme".parse().unwrap();
    let name: ContainerName = "photos".parse().unwrap();
    let order = |live: &mut Stores, mirror: AccountMirror| {
        live.run(DIRECTORY, Command::SetSite(Box::new(SetSite::PutMirror(mirror)))).unwrap();
        read::account_mirror(&*live.view(DIRECTORY), &account).unwrap().unwrap()
    };
    let source = AccountMirror::new(account.clone(), "b".to_owned(), MirrorRole::Source);
    let mut mirror = order(&mut history.live, source);
    history.live.create_container(&account, &name, None);
    let model::Container { id: container, incarnation, .. } =
        history.live.container(&account, &name).unwrap();
    let partition = partition_of(container.slot());
    let action = ReplicationAction::Start(account_rule("b", name.to_string()));
    let start = SetReplication { container, incarnation, action };
    history.live.run(partition, Command::SetReplication(start)).unwrap();
    history.keep_moment();

    mirror.fence(1);
    let order = Some(order(&mut history.live, mirror).order);
    let change = BucketChange::Fence { rule: None };
    let fence = SetBucketSite { container, incarnation, order, change };
    history.live.run(partition, Command::SetBucketSite(Box::new(fence))).unwrap();
    history.keep_moment();

    for (moments, text) in [(two_moments(2, 1), "is fenced"), (two_moments(1, 2), "keeps a role")] {
        let restored = restore(&history, &moments, true);
        assert!(read::check_not_fenced(&*restored.stores.view(partition), &container).is_err());
        assert!(restored.sentences.iter().any(|it| it.contains(text)), "{:?}", restored.sentences);
    }
}
