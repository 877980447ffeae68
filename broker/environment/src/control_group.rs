//! Reads the memory limit that a container or a service manager has set with a Linux control group.

use std::fs::read_to_string;
use std::path::Path;

/// Version 1 writes a number near 2^63 if there is no limit.
const UNLIMITED_BYTES: u64 = 1 << 60;

/// Returns the memory limit of the process in bytes; `None` if it has none.
#[must_use]
pub fn memory_limit_bytes() -> Option<u64> {
    lowest_limit(&read_to_string("/proc/self/cgroup").ok()?, |path| read_to_string(path).ok())
}

/// Returns the lowest limit of the groups in `memberships` and their ancestors.
///
/// A container may see its own group as the root of the hierarchy, so the files of the other levels can be missing.
fn lowest_limit(memberships: &str, read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let limit_in = |membership: &str| {
        let (controllers, group) = membership.split_once(':')?.1.split_once(":/")?;
        let limit_file = |group: &Path| match controllers {
            "" => Some(Path::new("/sys/fs/cgroup").join(group).join("memory.max")),
            "memory" => Some(Path::new("/sys/fs/cgroup/memory").join(group).join("memory.limit_in_bytes")),
            _ => None,
        };
        let limit = |group: &Path| read(&limit_file(group)?)?.trim().parse::<u64>().ok();
        Path::new(group).ancestors().filter_map(limit).min()
    };
    memberships.lines().filter_map(limit_in).min().filter(|bytes| *bytes < UNLIMITED_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(memberships: &str, files: &[(&str, &str)]) -> Option<u64> {
        lowest_limit(memberships, |path| {
            let relative = path.strip_prefix("/sys/fs/cgroup").unwrap();
            files.iter().find(|(name, _)| Path::new(name) == relative).map(|(_, text)| format!("{text}\n"))
        })
    }

    #[test]
    fn the_lowest_limit_of_a_group_and_its_ancestors_applies() {
        assert_eq!(limit("0::/\n", &[("memory.max", "1024")]), Some(1024));
        let nested = [("a/b/c/memory.max", "max"), ("a/b/memory.max", "512"), ("a/memory.max", "1024")];
        assert_eq!(limit("0::/a/b/c\n", &nested), Some(512));
        assert_eq!(limit("0::/a\n", &[("a/memory.max", "max")]), None);
    }

    #[test]
    fn version_1_has_its_own_hierarchy_and_no_word_for_unlimited() {
        let memberships = "5:pids:/other\n4:memory:/docker/id\n0::/\n";
        assert_eq!(limit(memberships, &[("memory/memory.limit_in_bytes", "2048")]), Some(2048));
        assert_eq!(limit(memberships, &[("memory/memory.limit_in_bytes", "9223372036854771712")]), None);
    }
}
