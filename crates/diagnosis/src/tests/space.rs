use super::{map, volume};
use crate::{SpaceSample, forecast, forecast_text, space_notes};
use model::{ClusterMap, SpaceMeasurement, VolumeId};

const GIB: u64 = 1 << 30;
const DAY: u64 = 86_400_000_000;

/// Writes to every volume, and samples the map.
fn sample_after(map: &mut ClusterMap, bytes: u64, day: u64, repairs: u64) -> SpaceSample {
    for volume in &mut map.volumes {
        volume.free -= bytes;
    }
    SpaceSample::of(map, day * DAY, repairs)
}

#[test]
fn the_forecast_extrapolates_growth_up_to_the_reserve() {
    let mut map = map();
    map.volumes.iter_mut().for_each(|volume| volume.vitals.reserve = 4 * GIB);
    let samples = [0, 1].map(|day| sample_after(&mut map, 4 * GIB, day, 0));
    let text =
        "At the rate of the last 1d 0h (24.0 GiB a day), the store is full in about 125 days.";
    assert_eq!(forecast_text(forecast(&samples, &map, 5).as_ref(), &map), text);
    assert_eq!(forecast(&samples[..1], &map, 5), None);

    map.volumes[0].free *= 2;
    assert_eq!(forecast_text(forecast(&samples, &map, 5).as_ref(), &map), text, "one large disk");

    for volume in &mut map.volumes {
        volume.score = 0;
    }
    assert_eq!(forecast_text(forecast(&samples, &map, 5).as_ref(), &map), "The store is full.");

    map.volumes[0].standing.kind.class = Some("cold".parse().unwrap());
    assert!(forecast_text(forecast(&samples, &map, 5).as_ref(), &map).ends_with("policy's class."));
}

#[test]
fn a_new_disk_and_a_rebuild_are_not_growth() {
    let mut map = map();
    let mut samples = vec![sample_after(&mut map, 0, 0, 0)];
    map.volumes.push(volume(7));
    samples.push(sample_after(&mut map, 0, 1, 0));
    samples.push(sample_after(&mut map, GIB, 2, 500));
    samples.push(sample_after(&mut map, GIB, 3, 0));
    samples.push(sample_after(&mut map, 0, 4, 0));
    let text = forecast_text(forecast(&samples, &map, 5).as_ref(), &map);
    assert_eq!(text, "The store has not grown in the last 1d 0h.");
}

#[test]
fn notes_name_unmeasured_volumes_and_a_sum_that_differs() {
    let mut measurement = SpaceMeasurement::default();
    measurement.sizes.current_bytes = 1020;
    measurement.on_disks = 1000;
    assert!(space_notes(&measurement).is_empty());
    measurement.trash = 1;
    measurement.unmeasured_volumes = vec![VolumeId(2), VolumeId(5)];
    let notes = space_notes(&measurement);
    assert!(notes[0].starts_with("2 volumes could not be measured (2, 5)"), "{notes:?}");
    assert!(notes[1].contains("differ by 21 B"), "{notes:?}");
}
