//! Tests of the read and write paths against real chunk servers with fixed placements, and of metadata calls against
//! scripted servers.

mod cluster;
mod compression;
mod metadata;
mod openio_roles;
mod overload;
mod read;
mod write;
