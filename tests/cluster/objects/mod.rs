//! Features of objects, through the library and the command line.

mod large_chunk_map;
mod listings;
mod multipart;
mod object_lock;
mod versioning;
