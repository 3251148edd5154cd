use super::*;
use proptest::prelude::*;

const SECONDS: fn(u64) -> Duration = Duration::from_secs;

#[test]
fn a_position_without_a_volume_is_dropped_from_the_start() {
    let volumes = [Some(VolumeId(1)), Some(VolumeId(2)), None];
    let (mut plan, commands) = WritePlan::new(2, &volumes, [VolumeId(9)], SECONDS(0));
    assert_eq!(
        commands,
        [
            WriteCommand::Open { position: 0, volume: VolumeId(1) },
            WriteCommand::Open { position: 1, volume: VolumeId(2) },
            WriteCommand::Drop { position: 2, stalled: false },
        ]
    );
    let mut last = Vec::new();
    for position in 0..2 {
        plan.handle(SECONDS(0), WriteEvent::Connected(position));
        last = plan.handle(SECONDS(1), WriteEvent::Acknowledged(position));
    }
    assert_eq!(last, [WriteCommand::Succeed(volumes.to_vec())]);
}

fn plan(quorum: usize, width: u32, spares: &[u32]) -> WritePlan {
    let volumes: Vec<_> = (1..=width).map(|v| Some(VolumeId(v))).collect();
    let (plan, opens) =
        WritePlan::new(quorum, &volumes, spares.iter().map(|v| VolumeId(*v)), SECONDS(0));
    let expected: Vec<_> = (0..width as usize)
        .map(|position| WriteCommand::Open { position, volume: VolumeId(position as u32 + 1) })
        .collect();
    assert_eq!(opens, expected, "all positions open concurrently");
    plan
}

fn progress(bytes_queued: u64, ended: bool, bytes_sent: &[u64]) -> WriteEvent {
    WriteEvent::Progress { bytes_queued, ended, bytes_sent: bytes_sent.to_vec() }
}

/// Runs events through a plan and collects the commands.
fn run(
    plan: &mut WritePlan,
    events: impl IntoIterator<Item = (u64, WriteEvent)>,
) -> Vec<WriteCommand> {
    events.into_iter().flat_map(|(at, event)| plan.handle(SECONDS(at), event)).collect()
}

/// A `Succeed` command with these volumes; 0 stands for a dropped position.
fn succeed_on(volumes: &[u32]) -> WriteCommand {
    WriteCommand::Succeed(volumes.iter().map(|v| (*v != 0).then_some(VolumeId(*v))).collect())
}

#[test]
fn remote_volume_gets_more_time_for_a_chunk_that_the_quorum_needs() {
    for (bytes_sent, seconds) in [(9, 60), (10, 900)] {
        let mut plan = plan(1, 1, &[]);
        plan.remote = true;
        let no_progress_at = |at| (at, progress(10, true, &[bytes_sent]));
        assert_eq!(
            run(
                &mut plan,
                [(0, WriteEvent::Connected(0)), no_progress_at(0), no_progress_at(seconds - 1)]
            ),
            []
        );
        assert_eq!(run(&mut plan, [no_progress_at(seconds)]).last(), Some(&WriteCommand::Fail));
    }
}

#[test]
fn unreachable_positions_are_dropped_early_only_if_the_write_can_go_on() {
    for (minimum, seconds, outcome) in
        [(2, 1, succeed_on(&[1, 2, 0, 0])), (3, 30, WriteCommand::Fail)]
    {
        let mut plan = plan(3, 4, &[]);
        plan.minimum = minimum;
        plan.unreachable = [VolumeId(3), VolumeId(4)].into();
        let no_progress_at = |at| (at, progress(10, true, &[10, 10, 5, 5]));
        let start = (0..4).map(WriteEvent::Connected).chain((0..2).map(WriteEvent::Acknowledged));
        let events = start.map(|event| (0, event)).chain([0, seconds - 1].map(no_progress_at));
        assert_eq!(run(&mut plan, events), []);
        assert_eq!(run(&mut plan, [no_progress_at(seconds)]).last(), Some(&outcome));
    }
}

#[test]
fn the_last_position_waits_for_a_busy_disk_but_not_for_a_sick_one_or_a_dead_host() {
    // The seconds that the others took, the queue, the chunks stored meanwhile, whether the host is dead, and when the
    // position is dropped.
    for (others, queue, stored, is_dead, expected) in [
        (0, 1, 0, false, 2),
        (10, 1, 0, false, 40),
        (0, 200, 199, false, 20),
        (1, 200, 199, false, 50),
        (0, 200, 3, false, 11),
        (1, 200, 199, true, 1),
    ] {
        let mut plan = plan(2, 3, &[]);
        plan.record_queues(|_| (queue, 7));
        plan.record_queues(|_| (1, 7 + stored));
        plan.unreachable.extend(is_dead.then_some(VolumeId(3)));
        let no_progress_at = |at| [(at, progress(9, true, &[9, 9, 9]))];
        run(&mut plan, (0..3).map(|p| (0, WriteEvent::Connected(p))).chain(no_progress_at(0)));
        run(&mut plan, (0..2).map(|p| (others, WriteEvent::Acknowledged(p))));
        let dropped_at = (others..100).find(|at| !run(&mut plan, no_progress_at(*at)).is_empty());
        assert_eq!(dropped_at, Some(expected), "{others} s, a queue of {queue}");
    }
}

/// A description, the quorum, the spares, the events (each with its time in seconds) for three positions, and the
/// expected commands.
type PlanCase = (&'static str, usize, &'static [u32], Vec<(u64, WriteEvent)>, Vec<WriteCommand>);

#[test]
fn event_sequences_produce_the_expected_commands() {
    use WriteEvent::{Acknowledged as A, Connected as C, Failed as F};
    let dropped = |position| WriteCommand::Drop { position, stalled: false };
    let stalled = |position| WriteCommand::Drop { position, stalled: true };
    let open = |position, volume| WriteCommand::Open { position, volume: VolumeId(volume) };
    let connected = || (0..3).map(|p| (0, C(p)));
    let cases: Vec<PlanCase> = vec![
        (
            "everything works",
            2,
            &[],
            connected().chain([(1, A(0)), (1, A(2)), (2, A(1))]).collect(),
            vec![succeed_on(&[1, 2, 3])],
        ),
        (
            "a failure before the body moves to a spare",
            2,
            &[9],
            vec![(0, C(0)), (0, F(1)), (0, C(2)), (0, C(1)), (1, A(0)), (1, A(1)), (1, A(2))],
            vec![open(1, 9), succeed_on(&[1, 9, 3])],
        ),
        (
            "without a spare the position is dropped",
            2,
            &[],
            vec![(0, F(1)), (0, C(0)), (0, C(2)), (1, A(0)), (1, A(2))],
            vec![dropped(1), succeed_on(&[1, 0, 3])],
        ),
        (
            "a failure after the first byte drops the position, even with a spare",
            2,
            &[9],
            connected().chain([(1, F(0)), (1, A(1)), (1, A(2))]).collect(),
            vec![dropped(0), succeed_on(&[0, 2, 3])],
        ),
        (
            "below the quorum the plan fails immediately, and only once",
            2,
            &[],
            connected().chain([(1, F(0)), (1, F(1)), (1, F(2)), (1, A(2))]).collect(),
            vec![dropped(0), dropped(1), WriteCommand::Fail],
        ),
        (
            "a position that stalls while others advance is dropped after five seconds",
            2,
            &[],
            connected()
                .chain([
                    (1, progress(9, false, &[9, 3, 9])),
                    (5, progress(9, false, &[9, 3, 9])),
                    (6, progress(9, false, &[9, 3, 9])),
                ])
                .collect(),
            vec![stalled(1)],
        ),
        (
            "a slow source drops no position",
            2,
            &[],
            connected()
                .chain([
                    (1, progress(9, false, &[9, 9, 9])),
                    (25, progress(9, false, &[9, 9, 9])),
                    (29, progress(19, false, &[19, 9, 19])),
                    (33, progress(19, false, &[19, 19, 19])),
                ])
                .collect(),
            vec![],
        ),
        (
            "a position that does not acknowledge after the others is dropped",
            2,
            &[],
            connected()
                .chain([
                    (1, progress(9, true, &[9, 9, 9])),
                    (1, A(0)),
                    (1, A(1)),
                    (2, progress(9, true, &[9, 9, 9])),
                    (3, progress(9, true, &[9, 9, 9])),
                ])
                .collect(),
            vec![stalled(2), succeed_on(&[1, 2, 0])],
        ),
        (
            "a position gets more time if the others were slow",
            2,
            &[],
            connected()
                .chain([
                    (1, progress(9, true, &[9, 9, 9])),
                    (2, A(0)),
                    (2, A(1)),
                    (4, progress(9, true, &[9, 9, 9])),
                    (5, progress(9, true, &[9, 9, 9])),
                ])
                .collect(),
            vec![stalled(2), succeed_on(&[1, 2, 0])],
        ),
        (
            "a position that never opens is dropped once the others are durable",
            2,
            &[],
            vec![
                (0, C(0)),
                (0, C(2)),
                (0, A(0)),
                (0, A(2)),
                (1, progress(9, true, &[9, 0, 9])),
                (2, progress(9, true, &[9, 0, 9])),
            ],
            vec![stalled(1), succeed_on(&[1, 0, 3])],
        ),
        (
            "positions that the quorum needs may lag behind another",
            2,
            &[],
            connected()
                .chain([
                    (1, progress(9, true, &[9, 9, 9])),
                    (1, A(0)),
                    (29, progress(9, true, &[9, 9, 9])),
                    (29, A(1)),
                    (29, A(2)),
                ])
                .collect(),
            vec![succeed_on(&[1, 2, 3])],
        ),
        (
            "all positions may stall together, up to a timeout",
            2,
            &[],
            connected()
                .chain([
                    (1, progress(9, true, &[9, 9, 9])),
                    (20, progress(9, true, &[9, 9, 9])),
                    (31, progress(9, true, &[9, 9, 9])),
                ])
                .collect(),
            vec![stalled(0), stalled(1), stalled(2), WriteCommand::Fail],
        ),
        (
            "a position that does not open after the others moves to a spare",
            2,
            &[7],
            vec![
                (0, C(0)),
                (0, C(2)),
                (1, progress(9, false, &[9, 0, 9])),
                (2, progress(9, false, &[9, 0, 9])),
            ],
            vec![open(1, 7)],
        ),
    ];
    for (case, quorum, spares, events, expected) in cases {
        assert_eq!(run(&mut plan(quorum, 3, spares), events), expected, "{case}");
    }
}

proptest! {
    /// For any events, a success lists only acknowledged positions, on distinct volumes, and at least a quorum of them.
    /// The plan finishes at most once.
    #[test]
    fn success_is_never_claimed_without_a_quorum(
        quorum in 1usize..5,
        spares in 0u32..3,
        events in proptest::collection::vec((0usize..5, 0u8..4, 0u64..8), 0..80),
    ) {
        let spares: Vec<u32> = (0..spares).map(|s| 100 + s).collect();
        let mut plan = plan(quorum, 5, &spares);
        let mut acknowledged = std::collections::BTreeSet::new();
        let mut finishes = 0;
        let mut now = 0;
        for (position, case, wait) in events {
            now += wait;
            let event = match case {
                0 => WriteEvent::Connected(position),
                1 => WriteEvent::Acknowledged(position),
                2 => WriteEvent::Failed(position),
                _ => progress(9, wait > 4, &[9, 0, 9, 3, 9]),
            };
            if let WriteEvent::Acknowledged(p) = event {
                acknowledged.insert(p);
            }
            for command in plan.handle(SECONDS(now), event) {
                match command {
                    WriteCommand::Succeed(volumes) => {
                        finishes += 1;
                        let durable: Vec<_> = volumes.iter().flatten().collect();
                        prop_assert!(durable.len() >= quorum);
                        let distinct: std::collections::BTreeSet<_> = durable.iter().collect();
                        prop_assert_eq!(distinct.len(), durable.len());
                        for (at, volume) in volumes.iter().enumerate() {
                            prop_assert!(volume.is_none() || acknowledged.contains(&at));
                        }
                    }
                    WriteCommand::Fail => finishes += 1,
                    WriteCommand::Open { .. } | WriteCommand::Drop { .. } => prop_assert_eq!(finishes, 0),
                }
            }
            prop_assert!(finishes <= 1);
        }
    }
}
