//! Generates the lists of built-in scenarios and example files, so that a new file needs no code
//! change.

use std::cmp::Ordering;
use std::fmt::Write as _;
use std::path::Path;
use std::{env, fs};

/// Returns the directory that contains `book`. In the repository, that is the workspace. A
/// published package has its own copy of the files, which `cargo package` makes by following the
/// symbolic links in `packaged`.
fn root() -> String {
    directory("packaged", "../..")
}

/// Returns a directory relative to the package, which is `tests/units` for the unit tests.
fn directory(if_published: &str, in_repository: &str) -> String {
    let package = env::var_os("CARGO_MANIFEST_DIR").expect("cargo should set CARGO_MANIFEST_DIR");
    let package = package.into_string().expect("the package path must be valid UTF-8");
    let is_published = Path::new(&package).join("Cargo.toml.orig").exists();
    format!("{package}/{}", if is_published { if_published } else { in_repository })
}

/// Scenarios whose suggested reading order is not alphabetical. All other scenarios are listed
/// after these, sorted by name.
const FIRST: &[&str] = &[
    // If several lessons share a chapter number, that number alone selects the first lesson listed
    // here.
    "08-three-controllers",
    "13-transfers",
    "21-three-regions",
    "21-two-regions",
    "messaging",
    "website-activity",
    "metrics",
    "log-aggregation",
    "web-shop",
    "stream-stages",
    "latest-status",
    "event-sourcing",
    "health-alarms",
    "commit-log",
    "rolling-restart",
    "rack-outage",
    "safe-settings",
    "calm",
    "storm",
    "storm-plain",
    "squall",
    "quorum",
    "groups",
    "transactions",
    "readers",
    "compaction",
];

fn main() {
    let summary = read("book/src/SUMMARY.md");
    let pages: Vec<&str> =
        summary.lines().filter_map(|line| line.split_once("](")?.1.strip_suffix(".md)")).collect();
    let exhibits: Vec<&str> =
        pages.iter().filter_map(|page| page.strip_prefix("casebook/museum/")).collect();
    let mut out = String::new();
    list(
        &mut out,
        "The lessons in course order. Each entry holds the file name without its extension and \
         the file's text.",
        "LESSONS",
        "scenarios/lessons",
        "",
        by_chapter,
    );
    list(
        &mut out,
        "Scenarios that show how Kafka is used and operated.",
        "USE_CASES",
        "scenarios/use-cases",
        "",
        by_position(FIRST),
    );
    list(
        &mut out,
        "Scenarios in which every check must pass despite random faults.",
        "CHAOS",
        "scenarios/chaos",
        "",
        by_position(FIRST),
    );
    let doc = "The museum scenarios for replication (r), producers (p), transactions (t), the \
               controller (k), consumers and groups (c), and storage (s).";
    list(&mut out, doc, "MUSEUM", "scenarios/museum", "", by_position(&exhibits));
    list(
        &mut out,
        "Scenarios that reproduce bugs and pitfalls in Apache Kafka itself.",
        "FOUND",
        "scenarios/found",
        "found/",
        Ord::cmp,
    );
    let doc = "Scenarios that the book runs by path. They are embedded so that the book's \
               commands work without the repository.";
    list(&mut out, doc, "BOOK", "book/scenarios", "book/scenarios/", Ord::cmp);
    let doc = "Scenarios that exist only for the exercises of `tribunal learn`.";
    list(&mut out, doc, "EXERCISES", "scenarios/exercises", "exercises/", Ord::cmp);
    let doc = "The short runs that the figures of the course show.";
    list(&mut out, doc, "FIGURES", "scenarios/figures", "figures/", Ord::cmp);
    list_example_files(&mut out);
    write("scenarios.rs", &out);
}

/// Embeds the files in `book/files.txt`. Scanning directories instead would trigger a rebuild
/// whenever running an example left a new file behind.
fn list_example_files(out: &mut String) {
    let root = root();
    out.push_str(
        "/// The files that the book's commands refer to. Each entry holds the path in the \
         repository and the file's bytes.\n",
    );
    out.push_str("pub const FILES: &[(&str, &[u8])] = &[\n");
    for path in
        read("book/files.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        writeln!(out, "    ({path:?}, include_bytes!({:?})),", format!("{root}/{path}"))
            .expect("writing to a String cannot fail");
    }
    out.push_str("];\n");
}

/// Generates a table of the scenarios in a directory.
fn list(
    out: &mut String,
    doc: &str,
    name: &str,
    directory: &str,
    prefix: &str,
    order: impl Fn(&String, &String) -> Ordering,
) {
    let root = root();
    println!("cargo::rerun-if-changed={root}/{directory}");
    let files = fs::read_dir(Path::new(&root).join(directory))
        .unwrap_or_else(|error| panic!("{directory}: {error}"));
    let names = files.filter_map(|file| file.ok()?.file_name().into_string().ok());
    let mut names: Vec<String> =
        names.filter_map(|name| Some(name.strip_suffix(".toml")?.to_owned())).collect();
    names.sort_by(order);
    let rows = names
        .into_iter()
        .map(|name| (format!("{prefix}{name}"), format!("{root}/{directory}/{name}.toml")));
    writeln!(out, "/// {doc}").expect("writing to a String cannot fail");
    table(out, name, rows);
}

/// Generates a constant that maps names to file contents.
fn table(out: &mut String, name: &str, rows: impl Iterator<Item = (String, String)>) {
    let rows: Vec<String> =
        rows.map(|(name, file)| format!("    ({name:?}, include_str!({file:?})),\n")).collect();
    // Each crate that uses a constant gets a copy of its data, unless the data is in a static.
    *out += &format!("pub const {name}: &[(&str, &str)] = &{name}_TABLE;\n");
    *out += &format!("static {name}_TABLE: [(&str, &str); {}] = [\n", rows.len());
    *out += &rows.concat();
    *out += "];\n";
}

/// Orders lessons by chapter number, and within a chapter according to [`FIRST`].
fn by_chapter(one: &String, other: &String) -> Ordering {
    let chapter = |name: &str| name.split('-').next().map(str::to_owned);
    chapter(one).cmp(&chapter(other)).then_with(|| by_position(FIRST)(one, other))
}

/// Orders names by their position in `listed`. Unlisted names follow alphabetically.
fn by_position<'a>(listed: &'a [&str]) -> impl Fn(&String, &String) -> Ordering + 'a {
    let position =
        |name: &String| listed.iter().position(|known| known == name).unwrap_or(usize::MAX);
    move |one, other| position(one).cmp(&position(other)).then_with(|| one.cmp(other))
}

fn read(file: &str) -> String {
    println!("cargo::rerun-if-changed={}/{file}", root());
    fs::read_to_string(Path::new(&root()).join(file))
        .unwrap_or_else(|error| panic!("{file}: {error}"))
}

fn write(file: &str, text: &str) {
    let directory = env::var_os("OUT_DIR").expect("cargo should set OUT_DIR");
    fs::write(Path::new(&directory).join(file), text).expect("OUT_DIR should be writable");
}
