//! The global allocator of the `tribunal` program.
//!
//! The compiler generates the allocation functions in the crate that declares the allocator. The
//! program's crate is not optimized, so the declaration is in this separate, optimized crate.

/// A fast allocator. Every event in a run allocates memory, and most allocations are small and
/// short-lived.
#[cfg(unix)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
