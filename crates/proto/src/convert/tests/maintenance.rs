use super::{assert_invalid, method, objects::extent, round_trip};
use crate::v1::{self, census, passes, upkeep_report as report};
use model::{Failures, Goals, Recovery, Remains, StoredData, Upkeep, Worker};

fn goals() -> v1::Goals {
    let goal = v1::Goal {
        policy: "GOAL".into(),
        hosts: 1,
        disks: 2,
        replaces: vec!["OLD".into()],
        epoch: 3,
    };
    v1::Goals {
        goals: vec![goal],
        former_defaults: [("FORMER".into(), 4)].into(),
        restored_epoch: 5,
        min_parity: 6,
        compression_off: true,
    }
}

fn stored(kind: i32) -> census::Stored {
    census::Stored {
        policy: "STORED".into(),
        method: Some(method(4, 2)),
        class: Some("ssd".into()),
        kind,
        margins: (0..=Failures::MAX_HOSTS).map(|hosts| -1 - i32::from(hosts)).collect(),
        objects: 11,
        bytes: 12,
        stored_bytes: 13,
        locked_objects: 14,
        locked_bytes: 15,
        saved_bytes: 16,
    }
}

fn census() -> v1::Census {
    let policy = census::Policy {
        policy: "WIDE".into(),
        method: method(6, 3),
        metachunks: 21,
        lost: 22,
        crowded: 23,
        disk_losses: Some(-3),
        now: Some(census::Margin { losses: 24, metachunks: 25 }),
        without: [("host".into(), census::Margin { losses: 26, metachunks: 27 })].into(),
    };
    v1::Census {
        began: 28,
        took: 29,
        off: vec![30],
        policies: vec![policy],
        volumes: vec![census::Load { volume: 31, chunks: 32, bytes: 33 }],
        epoch: 34,
        damaged: vec![35],
        stored: (0..=4).map(stored).collect(),
    }
}

fn pass(epoch: u64, stage: passes::Stage) -> passes::Pass {
    passes::Pass {
        epoch,
        began: 41,
        stage: stage.into(),
        position: vec![42; 16],
        chunks: 43,
        missing: 44,
        trashed: 45,
        purged: 46,
        kept: 47,
        moved: 48,
        stuck: 49,
        skipped: vec![50],
        held: [(51, 52)].into(),
    }
}

fn passes(steps: u64) -> v1::Passes {
    v1::Passes {
        steps,
        current: Some(pass(53, passes::Stage::Review)),
        last: Some(pass(54, passes::Stage::Purge)),
        trashed_at: 55,
        settled: [(56, 57)].into(),
        alarms: [(58, 59)].into(),
    }
}

fn upkeep() -> v1::UpkeepReport {
    let reencode = report::Reencode {
        busy: true,
        per_second: 61,
        trouble: Some("trouble".into()),
        queued: 62,
        waiting: Some("waiting".into()),
        stuck: 63,
        stuck_bytes: 64,
        stuck_reason: Some("reason".into()),
    };
    let partition = report::Partition {
        partition: 65,
        term: 66,
        census: Some(census()),
        current: true,
        counting: true,
        off: vec![67],
        queued: Some(68),
        comparison: Some(passes(69)),
        moves: Some(passes(70)),
        goals: Some(goals()),
        weakened: true,
        reencode: Some(reencode),
        compression: Some(passes(75)),
    };
    let setting = v1::WorkerSetting {
        worker: Worker::ALL[1].to_string(),
        paused_until: Some(71),
        rate: Some(72),
        period_seconds: Some(73),
        requested: 74,
    };
    let worker = report::Worker {
        worker: Worker::ALL[2].to_string(),
        busy: true,
        per_second: 75,
        trouble: Some("failed".into()),
        last_backup: Some(76),
        backup_ordered: true,
    };
    v1::UpkeepReport {
        time: 77,
        settings: vec![setting],
        workers: vec![worker],
        partitions: vec![partition],
        waking: true,
    }
}

#[test]
fn reports_on_background_work_round_trip() {
    round_trip::<Upkeep, _>(upkeep());
}

#[test]
fn workers_of_later_releases_are_left_out() {
    let mut later = upkeep();
    later.settings.push(v1::WorkerSetting { worker: "later".into(), ..Default::default() });
    later.workers.push(report::Worker { worker: "later".into(), ..Default::default() });
    assert_eq!(Upkeep::try_from(later).unwrap(), Upkeep::try_from(upkeep()).unwrap());
}

#[test]
fn goals_and_stored_data_are_validated() {
    assert_invalid(
        Goals::try_from(v1::Goals { min_parity: 256, ..goals() }),
        "the minimum parity 256 is out of range",
    );
    assert_invalid(
        StoredData::try_from(census::Stored { margins: Vec::new(), ..stored(1) }),
        "the message has no margins",
    );
}

#[test]
fn recoveries_and_unclaimed_blobs_round_trip() {
    let pass = v1::recovery::Pass {
        volumes: vec![1, 2],
        chunks: 3,
        missing: 4,
        unclaimed: 5,
        locked: 6,
        unread_packs: 7,
    };
    round_trip::<Recovery, _>(v1::Recovery {
        era: 8,
        backup: 9,
        began: 10,
        finished: Some(11),
        adopted: 12,
        pass: Some(pass),
    });
    let label = v1::Label {
        origin: vec![1; 16],
        content: vec![2; 16],
        length: 3,
        policy: "LABEL".into(),
        method: method(4, 2),
        account: "acme".into(),
        container: "photos".into(),
        object: "cat".into(),
        compression: Some(v1::Compression { stored: 2, index: vec![4] }),
    };
    round_trip::<Remains, _>(v1::list_unclaimed_response::Blob {
        label: Some(label),
        extent: Some(extent()),
    });
}
