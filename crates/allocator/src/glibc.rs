//! The calls of glibc's allocator. Other C libraries have no such calls, and musl needs none.
#![allow(unsafe_code)]

/// Limits the number of heaps. Blocks from `mapped_bytes` on are mapped, and so return to the system when they are freed.
/// A heap shrinks by itself once `top_bytes` at its end are free.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub fn configure(arenas: i32, mapped_bytes: i32, top_bytes: i32) {
    for (parameter, value) in [
        (libc::M_ARENA_MAX, arenas),
        (libc::M_MMAP_THRESHOLD, mapped_bytes),
        (libc::M_TRIM_THRESHOLD, top_bytes),
    ] {
        // SAFETY: the call takes no pointer, and rejects a value that is out of range.
        unsafe { libc::mallopt(parameter, value) };
    }
}

/// Returns the free pages of all heaps to the system.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub fn trim() {
    // SAFETY: the call takes no pointer, locks each heap, and touches only free blocks.
    unsafe { libc::malloc_trim(0) };
}

#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub fn configure(_arenas: i32, _mapped_bytes: i32, _top_bytes: i32) {}

#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub fn trim() {}
