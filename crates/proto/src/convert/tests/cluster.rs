use super::{assert_invalid, method, round_trip};
use crate::v1;
use model::{ClusterMap, MembersReport, Policy, Volume, clock::ClockStep};

fn volume() -> v1::Volume {
    let drive = v1::Drive {
        path: "/srv".into(),
        device: "sda".into(),
        model: "model".into(),
        serial: "serial".into(),
    };
    let scrub = v1::vitals::Scrub {
        read_since: Some(12),
        damaged: 13,
        permille: Some(14),
        late: true,
        bytes_per_second: 15,
        requested: 16,
        trouble: Some("scrub failed".into()),
    };
    v1::Volume {
        id: 1,
        identity: "identity".into(),
        address: "host:1".into(),
        location: "rack.host.disk".into(),
        capacity: 2,
        free: 3,
        score: 4,
        up: true,
        administrative: v1::Administrative::Draining.into(),
        trouble: "volume failed".into(),
        standing: Some(v1::Standing {
            removed: Some(5),
            down_since: Some(6),
            paused_until: Some(7),
            reverted: 8,
            garbage_allowed: 9,
            drive: Some(drive),
            kind: Some(v1::VolumeKind { class: "ssd".into(), remote: true }),
        }),
        vitals: Some(v1::Vitals {
            latency_micros: 10,
            slow: true,
            clock_ahead_seconds: -11,
            scrub: Some(scrub),
            trouble: Some("read failed".into()),
            shortage: Some("inodes".into()),
            few_inodes: true,
            reserve: 12,
            disk: Some("sdb".into()),
            absence: Some(v1::Absence {
                empty_path: Some(v1::EmptyPath {
                    path: "/disks/f".into(),
                    identity: "0f".into(),
                    has_new_disk: true,
                    is_beside_volumes: true,
                }),
                unopened_paths: 12,
            }),
        }),
    }
}

fn policy() -> v1::Policy {
    v1::Policy {
        name: "WIDE".into(),
        chunk_method: method(6, 3),
        chunk_blocks: 21,
        small_bytes: Some(22),
        small_policy: Some("SMALL".into()),
    }
}

#[test]
fn cluster_maps_round_trip() {
    round_trip::<ClusterMap, _>(v1::ClusterMap {
        epoch: 31,
        cluster: vec![32; 16],
        nodes: vec![v1::Node { id: 33, address: "host:2".into() }],
        volumes: vec![volume()],
        policies: vec![policy()],
        classes: [("COLD".into(), "hdd".into())].into(),
        default_policy: "USUAL".into(),
        partitions: vec![v1::Partition { id: 34, members: vec![35, 36] }],
        slots: vec![
            v1::SlotRange { first: 0, partition: 37 },
            v1::SlotRange { first: 38, partition: 39 },
        ],
        time: 0,
        small_bytes: 0,
        goals: None,
        level: 0,
        policies_bind_all: false,
        private_buckets: false,
        clock_steps: Vec::new(),
        log_time_ahead: 0,
        partition_sets: Default::default(),
    });
    round_trip::<ClockStep, _>(v1::ClockStep { before: 1, after: 2, micros: -3 });
}

#[test]
fn reports_on_members_round_trip() {
    let member = v1::members_report::Member {
        id: 1,
        address: "host:1".into(),
        leaving: true,
        votes: true,
        copied: 2,
        leads: 3,
        trouble: Some("down".into()),
    };
    round_trip::<MembersReport, _>(v1::MembersReport {
        nodes: vec![member],
        groups: 4,
        changed: 5,
    });
}

#[test]
fn volumes_and_policies_are_validated() {
    assert_eq!(Volume::try_from(v1::Volume { score: 1000, ..volume() }).unwrap().score, 100);
    assert_invalid(
        Volume::try_from(v1::Volume { administrative: 99, ..volume() }),
        "the message has no administrative state",
    );
    assert!(Policy::try_from(v1::Policy { small_bytes: None, ..policy() }).is_err());
    assert!(Policy::try_from(v1::Policy { chunk_blocks: 0, ..policy() }).is_err());
}

#[test]
fn a_report_round_trips_unless_a_stage_is_unknown() {
    let set = v1::sets_report::Set {
        set: 1,
        draining: true,
        nodes: vec![Default::default()],
        groups: 2,
        changed: 3,
        partitions: vec![4],
        bytes: 5,
        free: Some(6),
        apply_permille: 7,
    };
    let move_in = |stage| v1::sets_report::Move {
        partition: 4,
        from: 1,
        to: 2,
        stage,
        bytes: 5,
        copied: 3,
        waits_for: Some("a node".into()),
    };
    let moves = (0..4).map(move_in).collect();
    let message = v1::SetsReport { sets: vec![set], moves, bytes_per_second: 8, paused: true };
    assert_eq!(
        v1::SetsReport::from(model::SetsReport::try_from(message.clone()).unwrap()),
        message
    );
    assert!(model::MoveReport::try_from(move_in(4)).is_err());
}
