//! Tests of the simulation and tests by simulation, in one program: each would be built with all
//! of the code under test.

mod answers;
mod buckets;
mod checkers;
mod disk;
mod orders;
mod regressions;
mod seeds;
mod small;
