//! The seeds that CI runs. Each has a process of its own, so that `tests/simulate --seed` repeats it exactly.

use std::process::Command;

/// The simulation's output names the violations, and the command that repeats the seed.
fn run_seed(seed: u64, scenario: &str) {
    let output = Command::new(env!("CARGO_BIN_EXE_simulation"))
        .args(["1", "--from", &seed.to_string()])
        .args(scenario.split_whitespace())
        .output()
        .expect("the simulation starts");
    let printed = [output.stderr, output.stdout].concat();
    assert!(output.status.success(), "the seed has failed\n{}", String::from_utf8_lossy(&printed));
}

macro_rules! seeds {
    ($($name:ident: $seed:literal $scenario:literal,)*) => {
        $(
            #[test]
            fn $name() {
                run_seed($seed, $scenario);
            }
        )*
    };
}

// Two of each scenario, one of the two scenarios that take a minute for a seed, and eight different disasters.
seeds! {
    default_1: 1 "",
    default_2: 2 "",
    small_1: 1 "--small",
    small_2: 2 "--small",
    health_1: 1 "--health",
    health_2: 2 "--health",
    members_2: 2 "--members",
    steps_1: 1 "--steps",
    reencode_1: 1 "--reencode",
    reencode_2: 2 "--reencode",
    rights_1: 1 "--rights",
    rights_2: 2 "--rights",
    renames_1: 1 "--renames",
    renames_2: 2 "--renames",
    clocks_1: 1 "--clocks",
    clocks_2: 2 "--clocks",
    network_1: 1 "--network",
    network_2: 2 "--network",
    replication_7: 7 "--replication",
    replication_13: 13 "--replication",
    // Renames at the source of a mirror.
    replication_15: 15 "--replication",
    sets_1: 1 "--sets",
    sets_2: 2 "--sets",
    // Renamed objects are healed.
    disasters_3: 3 "--disasters",
    // Links from before and after a re-encoding of their source are lost.
    disasters_13: 13 "--disasters",
    // One set is current, and the other goes back.
    disasters_14: 14 "--disasters",
    // A single node survives three of its disks.
    disasters_18: 18 "--disasters",
    // One set has neither a survivor nor a backup.
    disasters_254: 254 "--disasters",
    // The only survivor had not finished joining.
    disasters_812: 812 "--disasters",
    // A copy of a multipart object lacks its last part.
    disasters_858: 858 "--disasters",
    // An object and the data that was appended to it are both re-encoded.
    disasters_1897: 1897 "--disasters",
}
