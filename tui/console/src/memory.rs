//! Measures how much memory the program uses and may use. Only Linux provides these numbers.

use std::path::Path;

/// Returns the number that follows `label` at the start of a line. A limit such as `max` or
/// `unlimited` is not a number.
fn read(file: &Path, label: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(label))?;
    let number: u64 = value.split_whitespace().next()?.parse().ok()?;
    number.checked_mul(if value.ends_with("kB") { 1_024 } else { 1 })
}

/// Returns the bytes that the program has allocated and written to.
#[must_use]
pub fn used() -> Option<u64> {
    read(Path::new("/proc/self/status"), "RssAnon:")
}

/// Returns the bytes that `ulimit -v` and `ulimit -d` leave for allocations.
#[must_use]
pub fn address_space() -> Option<u64> {
    let limit = |label| read(Path::new("/proc/self/limits"), label);
    // The program's code and the regions that libc reserves for its threads take about 256 MiB.
    let space = limit("Max address space").map(|all| all.saturating_sub(256 << 20).max(all / 4));
    space.into_iter().chain(limit("Max data size")).min()
}

/// Returns the bytes that are still available on the machine and in the program's control groups.
#[must_use]
pub fn available() -> Option<u64> {
    available_under(Path::new("/"))
}

fn available_under(root: &Path) -> Option<u64> {
    let mut free = read(&root.join("proc/meminfo"), "MemAvailable:")?;
    for line in std::fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default().lines() {
        // The kernel can reclaim the page cache, so only anonymous memory counts as used.
        let (group, mount, limit, used) = match line.split_once(":/") {
            Some(("0:", group)) => (group, "", "memory.max", "anon "),
            Some((id, group)) if id.ends_with(":memory") => {
                (group, "memory", "memory.limit_in_bytes", "total_rss ")
            }
            _ => continue,
        };
        for group in Path::new(group).ancestors() {
            let directory = root.join("sys/fs/cgroup").join(mount).join(group);
            if let Some(limit) = read(&directory.join(limit), "") {
                let used = read(&directory.join("memory.stat"), used).unwrap_or(0);
                free = free.min(limit.saturating_sub(used));
            }
        }
    }
    Some(free)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tightest_limit_applies() -> std::io::Result<()> {
        let root = std::env::temp_dir().join(format!("tribunal-memory-{}", std::process::id()));
        for (file, text, expected) in [
            ("proc/meminfo", "MemFree: 1 kB\nMemAvailable:   8 kB\n", 8_192),
            ("proc/self/cgroup", "4:memory:/old\n0::/pod/job\n", 8_192),
            ("sys/fs/cgroup/pod/job/memory.max", "max\n", 8_192),
            ("sys/fs/cgroup/pod/memory.max", "5000\n", 5_000),
            ("sys/fs/cgroup/pod/memory.stat", "anon 1000\nfile 4000\n", 4_000),
            ("sys/fs/cgroup/memory/old/memory.limit_in_bytes", "3000\n", 3_000),
            ("sys/fs/cgroup/memory/old/memory.stat", "rss 1\ntotal_rss 500\n", 2_500),
        ] {
            std::fs::create_dir_all(root.join(file).with_file_name(""))?;
            std::fs::write(root.join(file), text)?;
            assert_eq!(available_under(&root), Some(expected), "{file}");
        }
        std::fs::remove_dir_all(root)
    }
}
