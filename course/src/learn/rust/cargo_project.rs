//! The Cargo project in which an editor, `cargo check` and `cargo doc` understand the student's
//! Rust answers. The grader does not use it.

use std::path::Path;
use std::{fs, io};

use tribunal_files::create_new;

use super::source::library;
use crate::learn::exercise::Exercise;

const LIBRARY: &str = "kafka.rs";
const MANIFEST: &str = "\
# `cargo check` compiles your answers, and `cargo doc --open` shows the types and functions that \
                        they can use.
[package]
name = \"kafka\"
version = \"0.0.0\"
edition = \"2024\"
publish = false

[lib]
path = \"kafka.rs\"
test = false
doctest = false

[workspace]
";

/// Adds an exercise's file to the project, which is created first if necessary. If the directory
/// has another Cargo project or another `kafka.rs`, nothing is written.
pub(in crate::learn) fn add_to_project(directory: &Path, exercise: &Exercise) -> io::Result<()> {
    let (manifest, file, source) =
        (directory.join("Cargo.toml"), directory.join(LIBRARY), library());
    if fs::symlink_metadata(&manifest).is_err() && fs::symlink_metadata(&file).is_err() {
        create_new(&manifest, MANIFEST)?;
        create_new(&file, &source).inspect_err(|_| _ = fs::remove_file(&manifest))?;
    }
    let module = format!(
        "\n#[path = {:?}]\npub mod answer_{};\n",
        exercise.file(),
        exercise.id.replace('-', "_")
    );
    match crate::learn::answer_files::read(&file) {
        Ok(text) if text.lines().next() == source.lines().next() && !text.contains(&module) => {
            tribunal_console::files::update(&file, &(text + &module))
        }
        _ => Ok(()),
    }
}
