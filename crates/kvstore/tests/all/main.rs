//! The integration tests share one program, because each program takes time to link.
//! `crash` is apart, because it kills copies of itself, and `footprint`, because it measures its memory.

mod conformance;
mod damage;
mod memory_crash;
