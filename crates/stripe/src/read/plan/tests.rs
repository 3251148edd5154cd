use super::*;
use proptest::prelude::*;

fn erasure(needed: usize, width: usize, absent: PositionMask) -> ReadPlan {
    ReadPlan::new(needed, false, (0..width).collect(), absent)
}

fn received(position: usize) -> PlanEvent {
    PlanEvent::Received { position, stripe_crc: 7 }
}

fn lost(position: usize) -> PlanEvent {
    PlanEvent::Lost { position, reason: ExclusionReason::Lost }
}

fn run(plan: &mut ReadPlan, events: impl IntoIterator<Item = PlanEvent>) -> Vec<PlanCommand> {
    events.into_iter().flat_map(|event| plan.handle(event)).collect()
}

use PlanCommand::{Decode, Direct, Exhausted, Fetch};

#[test]
fn a_healthy_read_fetches_only_requested_fragments() {
    let mut plan = erasure(4, 6, 0);
    assert_eq!(plan.begin(0b1111, 0), [Fetch(0), Fetch(1), Fetch(2), Fetch(3)]);
    assert_eq!(run(&mut plan, [received(2), received(0), received(3), received(1)]), [Direct(0)]);
    // A small range touches the fragments it covers.
    assert_eq!(plan.begin(0b0100, 0), [Fetch(2)]);
    assert_eq!(run(&mut plan, [received(2)]), [Direct(0)]);
}

#[test]
fn a_lost_position_is_replaced_and_stays_excluded() {
    let mut plan = erasure(4, 6, 0);
    plan.begin(0b1111, 0);
    assert_eq!(run(&mut plan, [received(0), lost(1)]), [Fetch(4)]);
    assert_eq!(run(&mut plan, [received(2), received(3), received(4)]), [Decode(0b11101)]);
    let next = plan.begin(0b1111, 0);
    assert_eq!(
        next,
        [Fetch(0), Fetch(2), Fetch(3), Fetch(4)],
        "the lost position is not fetched again"
    );
}

#[test]
fn a_small_range_with_a_loss_needs_k() {
    let mut plan = erasure(4, 6, 0);
    plan.begin(0b0010, 0);
    assert_eq!(run(&mut plan, [lost(1)]), [Fetch(0), Fetch(2), Fetch(3), Fetch(4)]);
    assert_eq!(
        run(&mut plan, [received(0), received(2), received(3), received(4)]),
        [Decode(0b11101)]
    );
    // If the lost position is not requested, nothing is decoded.
    assert_eq!(plan.begin(0b0001, 0), [Fetch(0)]);
}

#[test]
fn an_absent_or_avoided_position_is_not_waited_for() {
    let mut plan = erasure(4, 6, 0b0001);
    assert_eq!(plan.begin(0b1111, 0), [Fetch(1), Fetch(2), Fetch(3), Fetch(4)]);
    let mut plan = erasure(4, 6, 0);
    assert_eq!(plan.begin(0b1111, 0b1000), [Fetch(0), Fetch(1), Fetch(2), Fetch(4)]);
    assert_eq!(run(&mut plan, [lost(0)]), [Fetch(3)], "an avoided position is used if necessary");
}

#[test]
fn a_hedge_races_with_the_requested_fetch() {
    let mut plan = erasure(2, 4, 0);
    plan.begin(0b11, 0);
    assert_eq!(run(&mut plan, [received(0), PlanEvent::Hedge]), [Fetch(2)]);
    assert_eq!(plan.handle(received(2)), [Decode(0b101)]);
    assert_eq!(plan.pending(), 0b10);
    let mut plan = erasure(2, 4, 0);
    plan.begin(0b11, 0);
    run(&mut plan, [received(0), PlanEvent::Hedge]);
    assert_eq!(plan.handle(received(1)), [Direct(0)]);
}

#[test]
fn corrupt_parity_is_isolated_by_trying_other_combinations() {
    let mut plan = erasure(2, 5, 0);
    plan.begin(0b11, 0);
    // Position 0 is lost and 2 is corrupt; 1 and 3 decode the stripe.
    assert_eq!(run(&mut plan, [lost(0)]), [Fetch(2)]);
    assert_eq!(run(&mut plan, [received(1), received(2)]), [Decode(0b00110)]);
    assert_eq!(plan.handle(PlanEvent::Mismatch), [Fetch(3)]);
    assert_eq!(plan.handle(received(3)), [Decode(0b01010)]);
}

#[test]
fn fragments_that_disagree_on_their_stripe_are_not_mixed() {
    let mut plan = erasure(2, 4, 0b0001);
    plan.begin(0b11, 0);
    plan.handle(received(1));
    let other = PlanEvent::Received { position: 2, stripe_crc: 8 };
    assert_eq!(plan.handle(other), [Fetch(3)]);
    assert_eq!(plan.handle(received(3)), [Decode(0b1010)]);
}

#[test]
fn an_exhausted_plan_can_retry_slow_positions() {
    let mut plan = erasure(2, 3, 0);
    plan.begin(0b11, 0);
    let late = PlanEvent::Lost { position: 0, reason: ExclusionReason::Slow };
    assert_eq!(run(&mut plan, [late, lost(1)]), [Fetch(2)]);
    assert_eq!(plan.handle(received(2)), [Exhausted]);
    assert_eq!(plan.handle(PlanEvent::Retry(plan.slow())), [Fetch(0)]);
    assert_eq!(plan.handle(received(0)), [Decode(0b101)]);
}

#[test]
fn any_replica_suffices() {
    let mut plan = ReadPlan::new(1, true, vec![2, 0, 1], 0);
    assert_eq!(plan.begin(1, 0), [Fetch(2)]);
    assert_eq!(plan.handle(lost(2)), [Fetch(0)]);
    assert_eq!(plan.handle(PlanEvent::Hedge), [Fetch(1)]);
    assert_eq!(plan.handle(received(1)), [Direct(1)]);
    assert_eq!(plan.begin(1, 0), [Fetch(1)], "the plan stays with the replica that works");
    assert_eq!(run(&mut plan, [lost(1)]), [Fetch(0)]);
    assert_eq!(plan.handle(lost(0)), [Exhausted]);
}

#[test]
fn subsets_are_complete_and_ordered() {
    let all: Vec<_> = subsets(0b10111, 2).collect();
    assert_eq!(all, [0b00011, 0b00101, 0b10001, 0b00110, 0b10010, 0b10100]);
    assert_eq!(subsets(0b11, 3).count(), 0);
}

proptest! {
    /// For any set of lost and corrupt fragments, the plan terminates. If k intact fragments remain, it reads the
    /// stripe from intact ones only; otherwise it reports exhaustion.
    #[test]
    fn any_k_good_fragments_are_found(
        k in 1usize..6,
        m in 1usize..5,
        lost_mask in any::<u32>(),
        corrupt in any::<u32>(),
        requested in any::<u32>(),
        order in any::<u64>(),
    ) {
        let width = k + m;
        let requested = match requested & ((1 << k) - 1) { 0 => 1, some => some };
        let mut plan = erasure(k, width, 0);
        plan.order.rotate_left((order % width as u64) as usize);
        // Data fragments are verified by their own checksums; only parity can pass that check and still be wrong.
        let corrupt = corrupt & !((1u32 << k) - 1) & !lost_mask;
        let intact_count = (0..width).filter(|p| !has(lost_mask | corrupt, *p)).count();
        let mut todo: std::collections::VecDeque<PlanCommand> = plan.begin(requested, 0).into();
        let mut steps = 0;
        let read = loop {
            let Some(command) = todo.pop_front() else {
                prop_assert!(false, "the plan waits for nothing");
                unreachable!();
            };
            steps += 1;
            prop_assert!(steps < 5000);
            match command {
                Fetch(p) if has(lost_mask, p) => todo.extend(plan.handle(lost(p))),
                Fetch(p) => todo.extend(plan.handle(received(p))),
                Direct(_) => {
                    prop_assert_eq!(requested & lost_mask, 0);
                    break true;
                }
                Decode(mask) => {
                    prop_assert_eq!(mask.count_ones() as usize, k);
                    prop_assert_eq!(mask & lost_mask, 0);
                    if mask & corrupt == 0 {
                        break true;
                    }
                    todo.extend(plan.handle(PlanEvent::Mismatch));
                }
                Exhausted => break false,
            }
        };
        prop_assert_eq!(read, intact_count >= k || requested & lost_mask == 0);
    }
}
