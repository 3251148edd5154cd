//! Tests of health, plans and their text, on synthetic censuses.

use super::{map, report_of, volume};
use crate::{CensusBuilder, Finding, Obstacle, Room, Survey, Topic, Verdict, advice};
use model::{
    BlobId, ClusterMap, Drive, Extent, Liveness, Metachunk, Method, PartitionReport, Upkeep,
    Volume, VolumeId, WriteId,
};
use std::{collections::BTreeMap, sync::Arc};

/// Eight volumes on four hosts.
fn four_hosts() -> ClusterMap {
    let on_host = |id: u32| Volume {
        location: format!("host{}.v{id}", id.div_ceil(2)).parse().unwrap(),
        ..volume(id)
    };
    ClusterMap { volumes: (1..=8).map(on_host).collect(), ..map() }
}

/// [`four_hosts`] with some volumes down: bit 0 of `mask` stands for volume 1.
fn with_down(mask: u32) -> ClusterMap {
    let mut map = four_hosts();
    map.volumes
        .iter_mut()
        .filter(|volume| mask >> (volume.id.0 - 1) & 1 == 1)
        .for_each(|volume| volume.liveness = Liveness::Down);
    map
}

/// A survey of three EC42 metachunks per partition. `census_map` is the map at the time of the census.
pub(super) fn survey(census_map: &ClusterMap, current_map: &ClusterMap) -> Survey {
    let off = |map: &ClusterMap| {
        map.volumes.iter().filter(|volume| volume.is_off(0)).map(|volume| volume.id).collect()
    };
    let metachunk = |ids: [u32; 6]| Metachunk {
        length: 4 << 30,
        write: WriteId(1),
        volumes: ids.map(|id| Some(VolumeId(id))).into(),
        rewritten: Vec::new(),
        compression: None,
    };
    let extent = Extent {
        blob: BlobId::NONE,
        origin: BlobId::NONE,
        policy: "EC42".parse().unwrap(),
        method: Method::Erasure { data: 4, parity: 2 },
        chunk_blocks: 1,
        metachunks: [[1, 2, 3, 4, 5, 7], [1, 3, 5, 6, 7, 8], [2, 3, 4, 6, 7, 8]]
            .map(metachunk)
            .into(),
    };
    let report = |partition: &model::Partition| {
        let mut tally = CensusBuilder::new(&census_map.volumes, off(census_map));
        tally.add(&extent, &BTreeMap::new());
        let (census, current) = (Some(tally.finish(0, 0).0), census_map == current_map);
        PartitionReport {
            partition: partition.id,
            census,
            current,
            off: off(current_map),
            ..Default::default()
        }
    };
    let partitions = current_map.partitions.iter().map(report).collect();
    Survey::new(Arc::new(current_map.clone()), vec![Upkeep { partitions, ..Default::default() }])
}

#[test]
fn outdated_census_never_claims_more_than_a_new_one() {
    for (before, after) in [0, 1, 0b11, 0b1000_0100]
        .into_iter()
        .flat_map(|before| (0..256).map(move |after| (before, after)))
    {
        let current_map = with_down(after);
        let (bound, exact) = (
            survey(&with_down(before), &current_map).health(),
            survey(&current_map, &current_map).health(),
        );
        assert_eq!(bound.exact, before == after);
        assert!(
            bound.policies[0].now.losses <= exact.policies[0].now.losses,
            "{before:b} {after:b}"
        );
        for (bound, exact) in bound.domains.iter().zip(&exact.domains) {
            assert!(bound.survives <= exact.survives, "{before:b} {after:b}: {bound:?}");
        }
    }
}

#[test]
fn headline_is_short_and_never_promises_more_than_the_verdict() {
    use crate::SafetyLevel;
    for down in 0..256 {
        for census_map in [four_hosts(), with_down(down)] {
            let safety = report_of(&survey(&census_map, &with_down(down)));
            let headline = safety.headline();
            let levels: &[SafetyLevel] = match safety.health.verdict {
                Verdict::Lost { .. } | Verdict::Reduced { survives: ..1 } => &[SafetyLevel::Danger],
                Verdict::Reduced { .. } => &[SafetyLevel::Warning],
                Verdict::Unknown { .. } => &[SafetyLevel::Unknown],
                Verdict::Whole { .. } | Verdict::Empty => {
                    &[SafetyLevel::Safe, SafetyLevel::Warning]
                }
            };
            assert!(levels.contains(&headline.level), "{down:b}: {headline:?}");
            assert!(headline.level != SafetyLevel::Safe || down == 0, "{down:b}");
            assert!(headline.text.len() <= 35, "{headline:?}");
        }
    }
}

#[test]
fn host_loss_is_reported_before_a_new_census() {
    let report = report_of(&survey(&four_hosts(), &with_down(0b11)));
    assert_eq!(report.health.verdict, Verdict::Reduced { survives: 0 });
    assert!(report.advice.verdict.contains("lower bound"));
}

#[test]
fn loss_that_only_a_repair_found_fails_every_check() {
    let mut survey = survey(&four_hosts(), &four_hosts());
    survey.problems.push(Finding::ObjectsLost { metachunks: 1 });
    let health = survey.health();
    assert!(!health.is_readable() && !health.tolerates(0) && !health.tolerates_without("host1", 0));
    for advice in [report_of(&survey).advice, advice(Topic::Without(&health, "host1"))] {
        assert!(advice.verdict.starts_with("Some objects may be unreadable"));
    }
}

#[test]
fn partition_without_a_census_proves_nothing() {
    let mut survey = survey(&four_hosts(), &four_hosts());
    assert!(survey.health().tolerates(2));
    survey.partitions.values_mut().for_each(|report| report.counting = true);
    assert!(survey.health().is_readable() && !survey.health().tolerates_without("host1", 0));
    survey.partitions.pop_first();
    assert!(!survey.health().is_readable());
    assert_eq!(survey.health().proved().count(), 0);
    assert_eq!(survey.drain_plan(&[VolumeId(1)]).obstacle, Some(Obstacle::Uncounted));
}

#[test]
fn one_partitions_census_suffices_to_report_missing_chunks() {
    let mut survey = survey(&with_down(1), &with_down(1));
    survey.partitions.pop_first();
    assert_eq!(survey.health().proved().map(|row| row.now.losses).collect::<Vec<_>>(), [1]);
}

#[test]
fn an_empty_volume_is_kept_while_a_metachunk_is_lost() {
    let can_spare = |down| survey(&with_down(down), &with_down(down)).can_spare(VolumeId(9));
    assert!(can_spare(0b11) && !can_spare(0b111));
}

#[test]
fn findings_report_a_down_disk_a_slow_volume_and_a_wrong_clock() {
    let mut map = with_down(1);
    let [path, device, model, serial] = ["/disks/a", "8:0", "ST8000", "ZA1"].map(Into::into);
    map.volumes[0].standing.drive = Some(Drive { path, device, model, serial });
    map.volumes[2].vitals.clock_ahead_seconds = -70;
    map.volumes[3].vitals.slow = true;
    let mut report = report_of(&survey(&map, &map));
    assert_eq!(
        report.health.findings.iter().map(Finding::name).collect::<Vec<_>>(),
        ["volume_down", "slow_volume", "clock_off"]
    );
    let step = report.advice.notes.remove(0).step.unwrap();
    assert!(step.contains("the disk ST8000 with serial number ZA1 (/disks/a on host1)"), "{step}");
}

#[test]
fn full_volumes_block_drains_and_host_repair() {
    let mut map = four_hosts();
    assert_eq!(survey(&map, &map).health().room, Room::Enough { hosts: true });
    map.volumes.iter_mut().for_each(|volume| volume.free = 1 << 20);
    let survey = survey(&map, &map);
    assert!(matches!(survey.health().room, Room::Bytes { .. }));
    assert!(matches!(survey.drain_plan(&[VolumeId(1)]).obstacle, Some(Obstacle::Bytes { .. })));
}

#[test]
fn objects_without_redundancy_are_not_promised_a_rebuild() {
    let map = on_hosts([1; 8]);
    let mut survey = survey(&map, &map);
    assert!(notes(&survey).contains("enough space to rebuild"));
    for census in survey.partitions.values_mut().flat_map(|report| &mut report.census) {
        census.policies[0].method = Method::Copies { copies: 1 };
    }
    let text = notes(&survey);
    assert!(text.contains("cannot be rebuilt") && !text.contains("enough space"), "{text}");
}

#[test]
fn rebuild_plan_warns_of_an_up_volume_and_of_too_few_targets() {
    let warnings = |down| {
        let map = with_down(down);
        let plan = survey(&map, &map).rebuild_plan(&map.volumes[0]);
        assert!(plan.load.is_some_and(|load| load.chunks > 0));
        advice(Topic::Rebuild(&plan)).notes.into_iter().map(|note| note.text).collect::<Vec<_>>()
    };
    assert!(warnings(0b11).is_empty());
    assert!(warnings(0)[0].starts_with("volume 1 is still up"));
    assert_eq!(
        warnings(0b111),
        ["EC42 needs 6 volumes, and 5 would be left: its repairs must wait"]
    );
}

/// The eight volumes of [`four_hosts`], placed on the hosts with the given numbers.
fn on_hosts(numbers: [u32; 8]) -> ClusterMap {
    let mut map = four_hosts();
    for (volume, host) in map.volumes.iter_mut().zip(numbers) {
        volume.location = format!("host{host}.v{}", volume.id).parse().unwrap();
    }
    map
}

/// The text and the step of each note of `cairn cluster health`.
fn notes(survey: &Survey) -> String {
    let notes = report_of(survey).advice.notes.into_iter();
    notes.map(|note| format!("{}; {}\n", note.text, note.step.unwrap_or_default())).collect()
}

#[test]
fn a_provider_with_too_many_chunks_counts_as_a_host() {
    let mut map = on_hosts([1, 1, 1, 1, 1, 1, 2, 3]);
    map.volumes[..6].iter_mut().for_each(|volume| volume.standing.kind.remote = true);
    assert!(survey(&map, &map).health().policies[0].without_host.losses < 0);
}

#[test]
fn the_margin_without_a_host_counts_the_remote_volume_that_it_serves() {
    let mut map = on_hosts([1, 2, 3, 4, 5, 6, 7, 8]);
    for volume in &mut map.volumes {
        volume.address = format!("server{}:7800", volume.id);
    }
    map.volumes[1].standing.kind.remote = true;
    map.volumes[1].address = map.volumes[0].address.clone();
    let survey = survey(&map, &map);
    let tolerates = |volume: usize, losses| {
        let host = map.volumes[volume].location.host();
        survey.health_for_reads_without(host).tolerates_without(host, losses)
    };
    assert!(tolerates(0, 0) && !tolerates(0, 1));
    assert!(tolerates(1, 1), "the provider's loss does not stop the server");
    assert!(tolerates(2, 1));
}

#[test]
fn every_unreadable_metachunk_is_counted_however_many_chunks_it_lacks() {
    // The three metachunks have 5, 4 and 4 chunks on the first six volumes.
    let map = on_hosts([1, 1, 1, 1, 1, 1, 2, 3]);
    let health = survey(&map, &map).health();
    let row = &health.policies[0];
    assert_eq!((row.without_host.losses, row.without_host.metachunks), (-3, row.metachunks));

    let map = with_down(0b1111);
    let health = survey(&map, &map).health();
    let row = &health.policies[0];
    assert_eq!(health.verdict, Verdict::Lost { metachunks: 4 });
    assert!(row.now.losses < 0 && row.now.metachunks == 4, "{row:?}");
}

#[test]
fn host_warning_lists_the_disks_to_add() {
    let text = |numbers| notes(&survey(&on_hosts(numbers), &on_hosts(numbers)));
    let grown = text([1, 1, 1, 1, 1, 1, 2, 3]);
    let step = "EC42 objects do not survive the loss of host host1; add 1 disk to host2 and 1 disk to \
     host3;";
    assert!(grown.contains(step) && !grown.contains("regain"), "{grown}");
    let two_hosts = text([1, 1, 1, 1, 2, 2, 2, 2]);
    assert!(two_hosts.contains("host1 or host2; add 1 host with 2 disks;"), "{two_hosts}");
    assert!(!text([1; 8]).contains("do not survive"));
}

#[test]
fn rejected_stop_reports_its_cause() {
    let causes = |map: ClusterMap| {
        let survey = survey(&map, &map);
        format!("{:?}", survey.stop_advice_with(&survey.may_stop("host2"), &[]).notes)
    };
    assert!(causes(with_down(0b11)).contains("the chunks on volumes 1, 2 are unavailable"));
    assert!(causes(on_hosts([1, 1, 2, 2, 2, 3, 3, 4])).contains("holds too many chunks of"));
    assert!(causes(on_hosts([1, 2, 2, 2, 2, 2, 2, 3])).contains("add 1 disk to host1"));
}

#[test]
fn object_text_reports_its_tolerance() {
    let text = |survives| {
        let (spare_hosts, needs) = (Vec::new(), vec!["host1".to_owned()]);
        advice(Topic::Object(&crate::Explanation { survives, spare_hosts, needs })).verdict
    };
    assert_eq!(text(0), "The object would not survive the loss of a volume.");
    assert_eq!(
        text(1),
        "The object survives the loss of any one volume. It cannot be read without host host1."
    );
}

#[test]
fn volumes_on_one_disk_are_reported() {
    let text = |sharing: usize| {
        let mut map = four_hosts();
        for volume in &mut map.volumes[..sharing] {
            volume.address = "10.0.0.1:7000".to_owned();
            volume.standing.drive = Some(Drive { device: "8:0".into(), ..Drive::default() });
        }
        notes(&survey(&map, &map))
    };
    assert!(text(8).contains("all volumes are on one disk"));
    assert!(text(2).contains("volumes 1, 2 are on one disk"));
    assert!(!text(1).contains("one disk"));
}

/// A survey of one server, with a letter for the disk of each of its eight volumes.
fn survey_on_disks(disks: &str) -> Survey {
    let mut map = on_hosts([1; 8]);
    for (volume, disk) in map.volumes.iter_mut().zip(disks.chars()) {
        volume.vitals.disk = Some(disk.to_string());
    }
    survey(&map, &map)
}

#[test]
fn the_tolerance_counts_disks_and_is_never_lowered() {
    for (disks, expected) in [("abcdefgh", 2), ("aabbccdd", 1), ("aaaabbbb", 0), ("aaaaaaaa", 0)] {
        let mut survey = survey_on_disks(disks);
        let health = survey.health();
        assert!(health.has_full_redundancy() && health.tolerates(expected), "{disks}");
        assert!(!health.tolerates(expected + 1), "{disks}");
        assert_eq!(health.shortfall(None, expected), None);
        assert!(health.shortfall(None, expected + 1).unwrap().contains("EC42 objects"));
        let brief = crate::BriefReport::new(&survey, &report_of(&survey));
        assert_eq!(brief.losses_survived, Some(expected as usize));

        survey.partitions.values_mut().for_each(|report| report.current = false);
        assert!(!survey.health().tolerates(expected + 1), "{disks}");
        for report in survey.partitions.values_mut() {
            report.census = Some(Default::default());
        }
        let empty = survey.health();
        assert!(empty.tolerates(expected) && !empty.tolerates(expected + 1), "{disks}");
    }
}

#[test]
fn a_drain_must_leave_enough_disks() {
    let survey = survey_on_disks("aaabbbcd");
    let obstacle = |ids: [u32; 2]| survey.drain_plan(&ids.map(VolumeId)).obstacle;
    assert!(matches!(obstacle([7, 8]), Some(Obstacle::Disks { .. })));
    assert_eq!(obstacle([1, 4]), None);
}

#[test]
fn advice_never_says_to_pull_a_replacement_disk() {
    let volume_at = |id: u32, location: &str, path: &str| {
        let mut located = Volume { location: location.parse().unwrap(), ..volume(id) };
        located.standing.drive = Some(Drive { path: path.into(), ..Drive::default() });
        located
    };
    let text = |new: Volume| {
        let (mut map, old) = (four_hosts(), volume_at(9, "host1.a", "/disks/a"));
        let (liveness, administrative) = (Liveness::Down, model::Administrative::Out);
        map.volumes.extend([Volume { liveness, administrative, ..old }, new]);
        notes(&survey(&map, &map))
    };
    assert!(
        text(volume_at(10, "host2.a", "/disks/a")).contains("pull the disk (/disks/a on host1)")
    );
    assert!(!text(volume_at(10, "host1.b", "/disks/a")).contains("/disks/a"));
    assert!(!text(volume_at(10, "host1.a", "/mnt/a")).contains("/disks/a"));
}

#[test]
fn suspect_volumes_lower_the_tolerance_but_prove_no_loss() {
    let mut survey = survey(&four_hosts(), &four_hosts());
    let mut suspect = |id| {
        survey.partitions.values_mut().for_each(|report| _ = report.off.insert(VolumeId(id)));
        survey.health()
    };
    let health = suspect(1);
    assert!(health.tolerates(1) && !health.tolerates(2) && !health.exact);
    suspect(3);
    assert_eq!(suspect(5).verdict, Verdict::Unknown { uncounted: 0 });
}

/// The verdict for a map, with three healthy metadata nodes.
fn verdict(map: &ClusterMap) -> String {
    report_of(&Survey { nodes: super::nodes(), ..survey(map, map) }).advice.verdict
}

#[test]
fn verdict_states_readability_tolerance_and_next_step() {
    let intact =
        "All objects are readable, with no known damage. Each survives the loss of any 2 volumes";
    assert_eq!(verdict(&four_hosts()), format!("{intact}, or of any one host."));
    assert_eq!(
        verdict(&on_hosts([1, 2, 3, 4, 5, 6, 7, 8])),
        format!("{intact}, or of any one host and 1 more volume.")
    );
    assert_eq!(verdict(&on_hosts([1; 8])), format!("{intact}, but all volumes are on one host."));
    assert_eq!(
        verdict(&on_hosts([1, 1, 1, 1, 2, 2, 2, 2])),
        format!(
            "{intact}, but some objects depend on a single host. Next: add 1 host with 2 disks."
        )
    );
    assert_eq!(
        verdict(&with_down(0b11)),
        "All objects are readable, but some lack chunks. The weakest would not survive the loss of another \
         volume. Next: bring back host host1; if it is lost, run `cairn host rebuild host1`."
    );
    assert!(verdict(&with_down(0b101)).ends_with(
        "Next: bring back or replace volumes 1, 3; if all their disks are dead, run `cairn volume \
         rebuild 1 3`."
    ));
    let lost = verdict(&with_down(0b1111));
    assert!(
        lost.starts_with("Some objects cannot be read") && lost.contains("cluster lost"),
        "{lost}"
    );
    assert!(lost.contains("bring back host host1 and host host2,"), "{lost}");
}

#[test]
fn verdict_claims_host_tolerance_only_if_the_metadata_keeps_a_majority() {
    let mut survey = Survey { nodes: super::nodes(), ..survey(&four_hosts(), &four_hosts()) };
    survey.nodes.pop();
    let verdict = report_of(&survey).advice.verdict;
    assert!(verdict.ends_with("but the metadata may depend on a single host."), "{verdict}");
}

#[test]
fn verdict_excepts_small_objects_that_are_not_packed() {
    let mut survey = Survey { nodes: super::nodes(), ..survey(&four_hosts(), &four_hosts()) };
    survey.nodes[0].replicas[1].waiting =
        Some(crate::WaitingStatus { contents: 1, bytes: 2, oldest_seconds: 3, trouble: None });
    let verdict = report_of(&survey).advice.verdict;
    assert!(verdict.ends_with("only as safe as the metadata."), "{verdict}");
}

#[test]
fn a_volume_that_is_down_after_a_restore_is_awaited() {
    let mut survey = Survey { nodes: super::nodes(), ..survey(&with_down(1), &with_down(1)) };
    let advises_waiting = |survey: &Survey| {
        format!("{:?}", report_of(survey).advice).contains("wait until it switches")
    };
    assert!(!advises_waiting(&survey));
    survey.problems.push(Finding::Recovering { step: None });
    assert!(advises_waiting(&survey));
}

#[test]
fn the_verdict_names_the_next_step_of_a_recovery() {
    use crate::{RecoveryProgress, RecoveryReport};
    let verdict = |progress: &RecoveryProgress| {
        let mut survey = Survey { nodes: super::nodes(), ..survey(&with_down(4), &with_down(4)) };
        survey.problems.push(Finding::Recovering { step: progress.next_step() });
        report_of(&survey).advice.verdict
    };
    let volumes = vec![model::VolumeId(1)];
    let report = RecoveryReport { disobeying: volumes.clone(), unclaimed: 1, ..Default::default() };
    let mut progress =
        RecoveryProgress { report, losses: model::Losses::Droppable, ..Default::default() };
    let waiting = verdict(&progress);
    assert!(waiting.contains("Next: wait for the volumes to switch"), "{waiting}");
    assert!(!waiting.contains("rebuild"), "{waiting}");

    progress.report.disobeying.clear();
    progress.report.searched = volumes;
    assert!(verdict(&progress).ends_with("`cairn recovery put-back`."));
    progress.salvaged = true;
    assert!(verdict(&progress).ends_with("`cairn recovery drop-lost`."));
    progress.losses = model::Losses::None;
    assert!(verdict(&progress).ends_with("`cairn recovery finish`."));
    progress.report.locked = 1;
    assert!(verdict(&progress).ends_with("`cairn recovery finish --force`."));
}

#[test]
fn single_disk_store_gets_one_setup_note_and_no_alarm() {
    let mut map = on_hosts([1; 8]);
    for volume in &mut map.volumes {
        volume.address = "10.0.0.1:7000".to_owned();
        volume.standing.drive = Some(Drive { device: "8:0".into(), ..Drive::default() });
    }
    let report = report_of(&survey(&map, &map));
    assert!(report.advice.verdict.ends_with("but all volumes share one disk."), "{report:?}");
    let with_steps: Vec<_> =
        report.advice.notes.iter().filter(|note| note.step.is_some()).collect();
    assert!(with_steps.len() == 1 && with_steps[0].is_setup());
    assert_ne!(report.headline().level, crate::SafetyLevel::Danger);
    let row = &report.rows()[0];
    assert_eq!(
        [&row.encoding, &row.redundancy, &row.volume_failures, &row.host_failures],
        ["4 data + 2 parity", "full", "survives 2", "survives none"]
    );
}

#[test]
fn object_text_distinguishes_hosts_racks_and_sites() {
    for (needed, kind) in [("paris.r2.c", "host"), ("paris.r1", "rack"), ("paris", "site")] {
        let (spare_hosts, needs) = (vec!["paris.r1.a".to_owned()], vec![needed.to_owned()]);
        let text = advice(Topic::Object(&crate::Explanation { survives: 2, spare_hosts, needs }));
        assert!(text.verdict.ends_with(&format!("without {kind} {needed}.")), "{text:?}");
    }
}
