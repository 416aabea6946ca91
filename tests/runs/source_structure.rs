//! Enforces the structure of the source code: which modules may import each other, and where
//! threads, clocks and files may be used.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

const SOURCE: &str = "../src";

/// The source directories of the program's crates.
const PROGRAM: &[&str] = &[
    "../audit/src",
    "../course/src",
    "../serve/src",
    "../tui/src",
    "../tui/console/src",
    "../tui/play/src",
    "../tui/screen/src",
    "../tui/serving/src",
    "../tui/shell/src",
    "../web/search/src",
    "../web/site/src",
];

/// The directories in `src` that are crates with several layers.
const CRATES: &[&str] = &["model", "kafka", "checks", "core"];

/// The crates that consist of one layer, whose imports Cargo checks.
const SINGLE_LAYER_CRATES: &[&str] = &["files", "trace", "scenario", "sim", "book"];

/// The wire crate depends on no other workspace crate, so its modules are not layered.
const WIRE: &str = "../src/wire";

/// The path of the generated message definitions.
const GENERATED: &str = "../src/wire/messages.rs";

/// Returns the layer of each module, from the table on the book's architecture page. A module may
/// import only from lower layers.
fn layers() -> BTreeMap<&'static str, u32> {
    let row = |line: &'static str| {
        let mut cells = line.strip_prefix('|')?.split('|');
        let layer: u32 = cells.next()?.trim().parse().ok()?;
        Some(cells.next()?.split('`').skip(1).step_by(2).map(move |module| (module, layer)))
    };
    // Any module may use the items that the crates share.
    include_str!("../../book/src/manual/architecture.md")
        .lines()
        .filter_map(row)
        .flatten()
        .chain([("internal", 0)])
        .collect()
}

/// The pairs of modules that may import each other. Configurations, records and messages use types
/// from `event`, while events in turn contain configurations, records and messages.
const EXCEPTIONS: &[(&str, &str)] =
    &[("config", "event"), ("record", "event"), ("protocol", "event")];

/// The only files that may use madsim, threads or the wall clock. `test_output` reads the name of
/// the test's thread.
const HOSTS: &[&str] =
    &["src/sim/host", "src/core/trial/explore", "src/service", "src/core/trial/test_output"];

#[test]
fn module_imports_only_from_lower_layers() {
    let layers = layers();
    let mut violations = Vec::new();
    for file in rust_files(SOURCE).into_iter().filter(|file| !file.starts_with(WIRE)) {
        let module = top_module(&file);
        // `internal` exports items of any layer to the other crates.
        if module == "internal" || SINGLE_LAYER_CRATES.contains(&module.as_str()) {
            continue;
        }
        let Some(layer) = layers.get(module.as_str()) else {
            assert_eq!(module, "lib", "{} has no layer", file.display());
            continue;
        };
        for imported in modules_named_in(&file) {
            let is_lower = layers.get(imported.as_str()).is_some_and(|other| other < layer);
            let is_exception = EXCEPTIONS.contains(&(module.as_str(), imported.as_str()));
            if imported != module && !is_lower && !is_exception {
                violations.push(format!("{} imports {imported}", file.display()));
            }
        }
    }
    assert!(
        violations.is_empty(),
        "imports from the same or a higher layer:\n{}",
        violations.join("\n")
    );
}

#[test]
fn only_runtime_modules_use_threads_and_system_clocks() {
    let patterns = ["std::thread", "std::time::", "madsim::", "SystemTime"];
    let mut uses = uses_of(&patterns, SOURCE, HOSTS);
    // These two items neither read a clock nor start a thread.
    let without_harmless =
        |line: &str| line.replace("std::time::Duration", "").replace("std::thread::panicking", "");
    uses.retain(|line| patterns.iter().any(|pattern| without_harmless(line).contains(pattern)));
    assert!(
        uses.is_empty(),
        "only runtime modules may use threads or clocks:\n{}",
        uses.join("\n")
    );
}

#[test]
fn simulator_does_not_depend_on_file_format() {
    let uses =
        uses_of(&["toml", "Scenario::read", "Scenario::load"], "../src/sim", &["src/sim/tests"]);
    assert!(uses.is_empty(), "the simulator must not parse scenarios:\n{}", uses.join("\n"));
}

/// Returns the lines under `root` that contain any of `patterns`, skipping paths that contain an
/// entry of `except`.
fn uses_of(patterns: &[&str], root: &str, except: &[&str]) -> Vec<String> {
    let mut uses = Vec::new();
    for file in rust_files(root) {
        let path = file.to_string_lossy().replace('\\', "/");
        if except.iter().any(|part| path.contains(part)) {
            continue;
        }
        let lines = code_lines(&file)
            .into_iter()
            .filter(|(_, line)| patterns.iter().any(|pattern| line.contains(pattern)));
        uses.extend(lines.map(|(number, line)| format!("{path}:{number}: {}", line.trim())));
    }
    uses
}

#[test]
fn high_watermark_has_one_writer() {
    let mut writers = Vec::new();
    for file in rust_files(SOURCE) {
        for (number, line) in code_lines(&file) {
            if line.contains("fn advance_high_watermark(") {
                writers.push(format!("{}:{number}", file.display()));
            }
        }
    }
    let in_replica: Vec<_> =
        writers.iter().filter(|location| location.contains("replica")).collect();
    assert_eq!(in_replica.len(), 1, "one function advances the high watermark: {writers:?}");
    let overview = fs::read_to_string("../src/lib.rs").expect("lib.rs can be read");
    assert!(overview.contains("advance_high_watermark"), "lib.rs names the function");
}

#[test]
fn files_have_at_most_800_lines() {
    let large: Vec<_> = rust_files(SOURCE)
        .into_iter()
        .chain(PROGRAM.iter().flat_map(|directory| rust_files(directory)))
        // The table of rules is one list of rows, which a split would only hide.
        .filter(|file| file != Path::new(GENERATED) && !file.ends_with("rules/table.rs"))
        .map(|file| {
            (fs::read_to_string(&file).expect("the file can be read").lines().count(), file)
        })
        .filter(|(lines, _)| *lines > 800)
        .collect();
    assert!(large.is_empty(), "split these files: {large:?}");
}

fn rust_files(root: &str) -> Vec<PathBuf> {
    tribunal_tests::files_below(Path::new(root), "rs")
}

fn top_module(file: &Path) -> String {
    let below_src = file.strip_prefix(SOURCE).expect("the file is under src");
    let names = below_src.components().map(|part| part.as_os_str().to_string_lossy().into_owned());
    let module = names
        .into_iter()
        .find(|name| !CRATES.contains(&name.as_str()))
        .expect("the file belongs to a module");
    module.trim_end_matches(".rs").to_owned()
}

/// Returns a file's numbered lines, excluding comments and the trailing test module.
fn code_lines(file: &Path) -> Vec<(usize, String)> {
    let text = fs::read_to_string(file).expect("the file can be read");
    let text = text.split("\nmod tests {").next().unwrap_or_default();
    let code = text.lines().enumerate().map(|(number, line)| (number + 1, line.to_owned()));
    code.filter(|(_, line)| !line.trim_start().starts_with("//")).collect()
}

/// Returns every module `x` that appears in `crate::x` or in `use crate::{x…, y…}`.
fn modules_named_in(file: &Path) -> BTreeSet<String> {
    let code: String = code_lines(file).into_iter().map(|(_, line)| line + "\n").collect();
    let name = |text: &str| {
        text.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect::<String>()
    };
    let mut seen = BTreeSet::new();
    for after in code.split("crate::").skip(1) {
        if let Some(group) = after.strip_prefix('{') {
            seen.extend(top_level_names(group, &name));
        } else {
            seen.insert(name(after));
        }
    }
    seen.remove("");
    seen
}

fn top_level_names(group: &str, name: &dyn Fn(&str) -> String) -> Vec<String> {
    let mut depth = 1;
    let mut item = String::new();
    let mut names = Vec::new();
    for c in group.chars() {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 1 => {
                names.push(name(item.trim()));
                item.clear();
                continue;
            }
            _ => {}
        }
        if depth == 0 {
            break;
        }
        item.push(c);
    }
    names.push(name(item.trim()));
    names
}
