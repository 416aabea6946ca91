//! Generates the list of exercises for `tribunal learn`, so that adding an exercise only requires a new file in `exercises/`.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=exercises");
    let directory = Path::new(&env::var_os("CARGO_MANIFEST_DIR").expect("Cargo sets CARGO_MANIFEST_DIR")).join("exercises");
    let include = |file: &Path| format!("include_str!({:?})", file.display().to_string());
    let entry = |path: &PathBuf| {
        let id = path.file_stem()?.to_str()?;
        // Find the test harness for an exercise that is answered in Rust. An earlier version of an exercise has a version number
        // after its name.
        let harness = directory.join("rust").join(format!("{}.rs", id.split('.').next()?));
        let harness = if harness.is_file() { include(&harness) } else { "\"\"".to_owned() };
        Some(format!("    ({id:?}, {}, {harness}),\n", include(path)))
    };
    let target = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("OUT_DIR is not set; run this script through Cargo"))?;
    for (list, subdirectory) in [("exercises.rs", ""), ("earlier.rs", "earlier"), ("shop.rs", "shop")] {
        let entries: String = exercises(&directory.join(subdirectory))?.iter().filter_map(entry).collect();
        fs::write(Path::new(&target).join(list), format!("&[\n{entries}]\n"))?;
    }
    Ok(())
}

/// Returns a directory's TOML files, sorted by name to match the order of the course.
fn exercises(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    files.retain(|path| path.extension().is_some_and(|extension| extension == "toml"));
    files.sort();
    Ok(files)
}
