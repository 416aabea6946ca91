//! Generates the lists of pages and pictures, so that a new page needs no code change.

use std::path::Path;
use std::{env, fs};

fn main() {
    // A published package has its own copy of the book, which `cargo package` makes by following
    // the symbolic link in `packaged`.
    let root = if Path::new("Cargo.toml.orig").exists() { "packaged" } else { "../.." };
    let source = format!("{root}/book/src");
    println!("cargo::rustc-env=BOOK_SOURCE={source}");
    println!("cargo::rerun-if-changed={source}/SUMMARY.md");
    println!("cargo::rerun-if-changed={source}/pictures");

    let summary = fs::read_to_string(format!("{source}/SUMMARY.md"))
        .expect("the book should have a table of contents");
    let pages = summary.lines().filter_map(|line| line.split_once("](")?.1.strip_suffix(".md)"));
    write_table("pages.rs", "PAGE_TABLE", pages, ".md");

    let files = fs::read_dir(format!("{source}/pictures")).expect("book/src/pictures should exist");
    let mut pictures: Vec<String> =
        files.flatten().map(|file| format!("pictures/{}", file.file_name().display())).collect();
    pictures.sort();
    write_table("pictures.rs", "PICTURE_TABLE", pictures.iter().map(String::as_str), "");
}

/// Writes a static array that pairs each name with the text of its file.
fn write_table<'a>(file: &str, table: &str, names: impl Iterator<Item = &'a str>, extension: &str) {
    let row = |name| format!("({name:?}, book_file!({:?})),\n", format!("{name}{extension}"));
    let rows: Vec<String> = names.map(row).collect();
    let text = format!("static {table}: [(&str, &str); {}] = [\n{}];", rows.len(), rows.concat());
    let directory = env::var_os("OUT_DIR").expect("cargo should set OUT_DIR");
    fs::write(Path::new(&directory).join(file), text).expect("OUT_DIR should be writable");
}
