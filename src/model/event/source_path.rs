//! The paths of source files, as traces and sessions store them.
//!
//! Cargo passes absolute paths to the compiler for every dependency outside the workspace. Such a
//! path contains the user's home directory and is useless on another machine.

use std::panic::Location;

/// Returns the file of a location, relative to Tribunal's repository and with `/` as the separator.
///
/// If the crates come from a registry or are vendored, the path begins with the package's directory
/// instead. A file that is elsewhere, such as a user's test, keeps its path.
#[must_use]
pub fn source_path(location: &Location<'_>) -> String {
    relative_path(location.file(), file!())
}

/// Removes the directory that contains Tribunal's crates from `file`. That directory is derived
/// from `this_file`, the compiler's path for this module.
fn relative_path(file: &str, this_file: &str) -> String {
    let file = file.replace('\\', "/");
    let this_file = this_file.replace('\\', "/");
    let package = this_file.strip_suffix("/event/source_path.rs").unwrap_or_default();
    let parent = package.trim_end_matches(|ch| ch != '/');
    let root = package.strip_suffix("src/model").unwrap_or(parent);
    file.strip_prefix(root).unwrap_or(&file).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This test fails if the module moves, because `relative_path` depends on its location.
    #[test]
    fn finds_repository_from_path_of_this_file() {
        let this_file = source_path(Location::caller());
        assert_eq!(this_file, "src/model/event/source_path.rs");
    }

    #[test]
    fn removes_directory_of_dependency() {
        for (root, model, kafka) in [
            ("", "src/model", "src/kafka"),
            ("/home/ada/.cargo/git/checkouts/tribunal-1f/66ba663/", "src/model", "src/kafka"),
            ("/home/ada/src/model/tribunal/", "src/model", "src/kafka"),
            ("/home/ada/.cargo/registry/src/a/", "tribunal-model-0.1.0", "tribunal-kafka-0.1.0"),
            ("C:/Users/Ada/shop/vendor/", "tribunal-model", "tribunal-kafka"),
        ] {
            for separator in ["/", "\\"] {
                let this_file =
                    format!("{root}{model}/event/source_path.rs").replace('/', separator);
                let file = format!("{root}{kafka}/log/mod.rs").replace('/', separator);
                assert_eq!(relative_path(&file, &this_file), format!("{kafka}/log/mod.rs"));
                assert_eq!(relative_path("tests/shop.rs", &this_file), "tests/shop.rs");
            }
        }
    }
}
