//! Advice on dead disks names nothing that serves another volume.

use super::{health::survey, *};
use model::{Absence, Drive, EmptyPath};

/// Volumes 1 to `count` of one server, at `/disks/NUMBER`, on disks with the numbers that `disk_of` gives.
fn server(count: u32, disk_of: fn(u32) -> u32) -> ClusterMap {
    let volume = |id| {
        let location = format!("host.{id}").parse().unwrap();
        let mut volume = Volume { address: "10.0.0.1:7000".into(), location, ..volume(id) };
        volume.standing.drive = Some(Drive {
            path: format!("/disks/{id}"),
            device: format!("8:{}", disk_of(id)),
            serial: format!("ZA{}", disk_of(id)),
            ..Drive::default()
        });
        volume.vitals.disk = Some(format!("sd{}", disk_of(id)));
        volume
    };
    ClusterMap { volumes: (1..=count).map(volume).collect(), ..map() }
}

fn drive(volume: &mut Volume) -> &mut Drive {
    volume.standing.drive.as_mut().unwrap()
}

fn lose(volume: &mut Volume, empty_path: Option<EmptyPath>) {
    volume.liveness = Liveness::Down;
    volume.vitals.absence = Some(Absence { empty_path, unopened_paths: 0 });
}

fn empty(path: &str) -> EmptyPath {
    EmptyPath { path: path.into(), ..EmptyPath::default() }
}

fn all_advice(map: &ClusterMap) -> String {
    let problems = problems(map, &reports(&nodes()));
    let texts = Vec::from_iter(problems.iter().map(Finding::text));
    let report = report_of(&survey(map, map));
    format!("{:?} {:?} {texts:?}", report.advice, report.health.findings)
}

#[test]
fn after_mounts_have_shifted_advice_names_the_free_path() {
    let mut map = server(8, |id| id);
    for id in 4..=8 {
        drive(&mut map.volumes[id - 1]).path = format!("/disks/{}", id - 1);
    }
    lose(&mut map.volumes[2], Some(empty("/disks/8")));
    let text = all_advice(&map);
    assert!(
        text.contains("mount a new one at /disks/8 and run `cairn volume rebuild 3`"),
        "{text}"
    );
    assert!(text.contains("serial number ZA3 (on host)") && !text.contains("/disks/3"), "{text}");

    map.volumes[2].administrative = Administrative::Out;
    let text = all_advice(&map);
    assert!(text.contains("empty file system at /disks/8") && !text.contains("/disks/3"), "{text}");
    assert!(successor(&map, &map.volumes[2]).is_none());

    // Without a report of the server, the last path is all that is known.
    map.volumes[2].vitals.absence = None;
    assert!(!all_advice(&map).contains("/disks/"));
}

#[test]
fn a_serial_number_that_a_working_disk_reports_too_is_not_named() {
    let mut map = server(8, |id| id);
    map.volumes.iter_mut().for_each(|volume| drive(volume).serial = "SAME".into());
    lose(&mut map.volumes[2], Some(empty("/disks/3/_cairn-volume")));
    let text = all_advice(&map);
    assert!(text.contains("mount a new one at /disks/3 and") && !text.contains("SAME"), "{text}");
}

#[test]
fn a_lost_directory_is_replaced_by_a_directory_and_its_disk_stays() {
    let mut rebuilt = server(9, |_| 0);
    let last = &mut rebuilt.volumes[8];
    lose(last, Some(EmptyPath { is_beside_volumes: true, ..empty("/disks/last") }));
    last.administrative = Administrative::Out;
    let mut without_spare = rebuilt.clone();
    without_spare.volumes[..3]
        .iter_mut()
        .for_each(|it| it.administrative = Administrative::Draining);
    let notes = report_of(&survey(&without_spare, &without_spare)).advice.notes;
    assert!(notes[0].step.as_ref().unwrap().contains("touch /disks/last/wiped"), "{notes:?}");
    assert!(!all_advice(&without_spare).contains("pull"));

    assert_eq!(survey(&rebuilt, &rebuilt).health().findings, []);
}

#[test]
fn the_advice_to_pull_a_dead_disk_ends_when_its_path_leaves_the_settings() {
    let mut map = server(9, |id| id);
    lose(&mut map.volumes[8], Some(empty("/disks/9")));
    map.volumes[8].administrative = Administrative::Out;
    assert!(all_advice(&map).contains("pull the disk with serial number ZA9 (/disks/9 on host)"));
    lose(&mut map.volumes[8], None);
    assert_eq!(survey(&map, &map).health().findings, []);
}

#[test]
fn a_new_disk_that_stays_unused_is_the_next_step() {
    let mut map = server(9, |id| id);
    lose(&mut map.volumes[8], Some(EmptyPath { has_new_disk: true, ..empty("/disks/9") }));
    map.volumes[8].administrative = Administrative::Out;
    let text = all_advice(&map);
    assert!(
        text.contains("Next: replace volume 9: wait until the empty disk at /disks/9"),
        "{text}"
    );
    assert!(!text.contains("pull"), "{text}");
}

#[test]
fn a_volume_is_unopened_if_its_path_is_empty_or_the_errors_are_enough() {
    let mut map = server(8, |id| id);
    lose(&mut map.volumes[0], Some(empty("/disks/1")));
    let one_error = Some(Absence { empty_path: None, unopened_paths: 1 });
    lose(&mut map.volumes[1], None);
    map.volumes[1].vitals.absence = one_error.clone();
    assert_eq!(unopened_volumes(&map), [VolumeId(1), VolumeId(2)]);

    // Another volume of the server may still be registering.
    lose(&mut map.volumes[2], None);
    map.volumes[2].vitals.absence = one_error;
    assert_eq!(unopened_volumes(&map), [VolumeId(1)]);
}
