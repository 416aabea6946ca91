//! Measures how much memory the program uses and may use. Only Linux provides these numbers.

use std::path::Path;

/// Returns the number that follows `label` at the start of a line. A limit such as `max` or
/// `unlimited` is not a number.
fn parse(text: &str, label: &str) -> Option<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix(label))?;
    let number: u64 = value.split_whitespace().next()?.parse().ok()?;
    number.checked_mul(if value.ends_with("kB") { 1_024 } else { 1 })
}

fn read(file: &Path, label: &str) -> Option<u64> {
    parse(&std::fs::read_to_string(file).ok()?, label)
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

/// The files of one version of the kernel's memory controller.
struct Controller {
    mount: &'static str,
    /// The file and the label of each limit.
    limits: &'static [(&'static str, &'static str)],
    /// The entries of `memory.stat` that the kernel cannot reclaim without swap. `shmem` includes
    /// the files on a tmpfs, which the kernel cannot drop like the rest of the page cache.
    used: &'static [&'static str],
}

const CGROUP_V1: Controller = Controller {
    mount: "sys/fs/cgroup/memory",
    // The second limit includes the ancestors that a container cannot see.
    limits: &[("memory.limit_in_bytes", ""), ("memory.stat", "hierarchical_memory_limit ")],
    used: &["total_rss ", "total_shmem "],
};

const CGROUP_V2: Controller = Controller {
    mount: "sys/fs/cgroup",
    // Above `memory.high`, the kernel throttles the program instead of killing it.
    limits: &[("memory.max", ""), ("memory.high", "")],
    used: &["anon ", "shmem ", "kernel_stack ", "pagetables ", "sock ", "slab_unreclaimable "],
};

impl Controller {
    /// Returns the bytes that the group in `directory` has left, or `None` if it has no limit.
    fn available(&self, directory: &Path) -> Option<u64> {
        let limit = self
            .limits
            .iter()
            .filter_map(|(file, label)| read(&directory.join(file), label))
            .min()?;
        let statistics = std::fs::read_to_string(directory.join("memory.stat")).unwrap_or_default();
        let used = self.used.iter().filter_map(|label| parse(&statistics, label));
        Some(used.fold(limit, u64::saturating_sub))
    }
}

fn available_under(root: &Path) -> Option<u64> {
    let mut free = read(&root.join("proc/meminfo"), "MemAvailable:")?;
    for line in std::fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default().lines() {
        let Some((hierarchy, group)) = line.split_once(":/") else { continue };
        let controller = match hierarchy.split_once(':') {
            Some(("0", "")) => &CGROUP_V2,
            Some((_, names)) if names.split(',').any(|name| name == "memory") => &CGROUP_V1,
            _ => continue,
        };
        for group in Path::new(group).ancestors() {
            let directory = root.join(controller.mount).join(group);
            free = free.min(controller.available(&directory).unwrap_or(u64::MAX));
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
            ("proc/self/cgroup", "4:memory,pids:/old\n0::/pod/job\n", 8_192),
            ("sys/fs/cgroup/pod/job/memory.max", "max\n", 8_192),
            ("sys/fs/cgroup/pod/memory.max", "5000\n", 5_000),
            ("sys/fs/cgroup/pod/memory.stat", "anon 1000\nfile 4000\n", 4_000),
            ("sys/fs/cgroup/pod/memory.high", "max\n", 4_000),
            ("sys/fs/cgroup/pod/memory.high", "4800\n", 3_800),
            ("sys/fs/cgroup/pod/memory.stat", "anon 1000\nshmem_thp 9\nshmem 300\n", 3_500),
            ("sys/fs/cgroup/pod/memory.stat", "slab 4000\nslab_unreclaimable 1400\n", 3_400),
            ("sys/fs/cgroup/memory/old/memory.limit_in_bytes", "3000\n", 3_000),
            ("sys/fs/cgroup/memory/old/memory.stat", "rss 1\ntotal_rss 500\n", 2_500),
            ("sys/fs/cgroup/memory/old/memory.stat", "total_rss 500\ntotal_shmem 100\n", 2_400),
            ("sys/fs/cgroup/memory/memory.stat", "hierarchical_memory_limit 2000\n", 2_000),
            ("sys/fs/cgroup/pod/memory.stat", "anon 4900\n", 0),
        ] {
            std::fs::create_dir_all(root.join(file).with_file_name(""))?;
            std::fs::write(root.join(file), text)?;
            assert_eq!(available_under(&root), Some(expected), "{file}");
        }
        std::fs::remove_dir_all(root)
    }
}
