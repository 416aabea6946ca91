//! Code that the benchmarks share.

/// Returns this thread's CPU time in nanoseconds, or `None` on platforms other than Linux.
pub fn cpu_nanos() -> Option<u64> {
    std::fs::read_to_string("/proc/thread-self/schedstat")
        .ok()?
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}
