//! Lists the scenarios and the pages of the book that are built into the program, so that a new one is a file and no more.

use std::cmp::Ordering;
use std::fmt::Write as _;
use std::path::Path;
use std::{env, fs};

/// The folder of this package. Asked for at run time, because a target folder may be copied together with the built script.
fn root() -> String {
    let folder = env::var_os("CARGO_MANIFEST_DIR").expect("cargo names the folder");
    folder.into_string().expect("a path in a Rust string has to be UTF-8")
}

/// Where names alone would give another order than that in which people meet them. All others follow by name.
const FIRST: &[&str] = &[
    // The first one with a number is meant by the number alone.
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
    "calm",
    "storm",
    "squall",
    "quorum",
    "groups",
    "transactions",
    "readers",
    "compaction",
];

fn main() {
    let summary = read("book/src/SUMMARY.md");
    let pages: Vec<&str> = summary.lines().filter_map(|line| line.split_once("](")?.1.strip_suffix(".md)")).collect();
    let exhibits: Vec<&str> = pages.iter().filter_map(|page| page.strip_prefix("museum/")).collect();
    let mut out = String::new();
    list(
        &mut out,
        "The lessons in the order of the course: the name of each file without its extension, and its text.",
        "LESSONS",
        "scenarios/lessons",
        "",
        by_chapter,
    );
    list(&mut out, "Uses of Kafka, and its operation.", "USE_CASES", "scenarios/use-cases", "", by_place(FIRST));
    list(&mut out, "Random faults under which every check must hold.", "CHAOS", "scenarios/chaos", "", by_place(FIRST));
    let doc =
        "The museum: replication (r), producers (p), transactions (t), the controller (k), consumers and groups (c), storage (s).";
    list(&mut out, doc, "MUSEUM", "scenarios/museum", "", by_place(&exhibits));
    list(&mut out, "Faults of Apache Kafka itself.", "FOUND", "scenarios/found", "found/", Ord::cmp);
    let doc = "Scenarios that a page of the book runs by their paths, so that its commands work without the repository.";
    list(&mut out, doc, "BOOK", "book/scenarios", "book/scenarios/", Ord::cmp);
    write("stories.rs", &out);

    let root = root();
    let mut out = String::from(
        "/// All pages in the order of the book: the path of each below `book/src` without its extension, and its Markdown.\n",
    );
    let rows = pages.iter().map(|page| ((*page).to_owned(), format!("{root}/book/src/{page}.md")));
    table(&mut out, "PAGES", rows);
    println!("cargo::rerun-if-changed=book/src/pictures");
    let files = fs::read_dir(Path::new(&root).join("book/src/pictures")).expect("the book has pictures");
    let mut pictures: Vec<String> = files.filter_map(|file| file.ok()?.file_name().into_string().ok()).collect();
    pictures.sort();
    out.push_str("/// The pictures of the book, as pages name them, and their SVG.\n");
    let rows = pictures.into_iter().map(|name| (format!("pictures/{name}"), format!("{root}/book/src/pictures/{name}")));
    table(&mut out, "PICTURES", rows);
    files_of_the_book(&mut out);
    write("pages.rs", &out);
}

/// From a list and not from their folders: running an example leaves files there, and each would build the library again.
fn files_of_the_book(out: &mut String) {
    let root = root();
    out.push_str("/// The files that commands of the book name: the path of each in the repository, and its bytes.\n");
    out.push_str("pub const FILES: &[(&str, &[u8])] = &[\n");
    for path in read("book/files.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        writeln!(out, "    ({path:?}, include_bytes!({:?})),", format!("{root}/{path}")).expect("a text takes all");
    }
    out.push_str("];\n");
}

/// Lists the scenarios of a folder.
fn list(out: &mut String, doc: &str, name: &str, folder: &str, prefix: &str, order: impl Fn(&String, &String) -> Ordering) {
    println!("cargo::rerun-if-changed={folder}");
    let root = root();
    let files = fs::read_dir(Path::new(&root).join(folder)).unwrap_or_else(|error| panic!("{folder}: {error}"));
    let names = files.filter_map(|file| file.ok()?.file_name().into_string().ok());
    let mut names: Vec<String> = names.filter_map(|name| Some(name.strip_suffix(".toml")?.to_owned())).collect();
    names.sort_by(order);
    let rows = names.into_iter().map(|name| (format!("{prefix}{name}"), format!("{root}/{folder}/{name}.toml")));
    writeln!(out, "/// {doc}").expect("a text takes all");
    table(out, name, rows);
}

/// A constant with names and the texts of files.
fn table(out: &mut String, name: &str, rows: impl Iterator<Item = (String, String)>) {
    writeln!(out, "pub const {name}: &[(&str, &str)] = &[").expect("a text takes all");
    for (name, file) in rows {
        writeln!(out, "    ({name:?}, include_str!({file:?})),").expect("a text takes all");
    }
    out.push_str("];\n");
}

/// By the number of the chapter, and within a chapter as [`FIRST`] says.
fn by_chapter(one: &String, other: &String) -> Ordering {
    let chapter = |name: &str| name.split('-').next().map(str::to_owned);
    chapter(one).cmp(&chapter(other)).then_with(|| by_place(FIRST)(one, other))
}

/// As listed; what is not listed follows by name.
fn by_place<'a>(listed: &'a [&str]) -> impl Fn(&String, &String) -> Ordering + 'a {
    let place = |name: &String| listed.iter().position(|known| known == name).unwrap_or(usize::MAX);
    move |one, other| place(one).cmp(&place(other)).then_with(|| one.cmp(other))
}

fn read(file: &str) -> String {
    println!("cargo::rerun-if-changed={file}");
    fs::read_to_string(Path::new(&root()).join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

fn write(file: &str, text: &str) {
    let folder = env::var_os("OUT_DIR").expect("cargo names the folder");
    fs::write(Path::new(&folder).join(file), text).expect("cargo made the folder");
}
