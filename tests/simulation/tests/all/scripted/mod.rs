//! Scripts of faults and waits, in which the product's timers run in simulated time.

mod advice;
mod clocks;
mod consensus;
mod expiry;
mod hangs;
mod health;
mod leaders;
mod losses;
mod moves;
mod repair;
mod steps;
