//! Nodes of this process: founding, addresses, restarts, snapshots, catching up.

mod admission;
mod clocks;
mod disk;
mod earlier;
mod hangs;
mod harness;
mod leaders;
mod places;
mod released;
mod restarts;
mod room;
mod small;
mod snapshots;
mod times;
