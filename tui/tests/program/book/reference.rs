//! Tests that the reference pages are complete: their lists match the program, and everything that
//! they name exists.

use std::fs;

use tribunal_core::check::CLAIMS;
use tribunal_core::internal::{Call, Direction, Obligation, Repair, SETTINGS_WITHOUT_OBLIGATION};

use super::{book, code_spans, compare, files_below, links, report, root, text};
use crate::support::directory::Directory;
use crate::support::environment::program;

#[test]
fn checks_page_lists_every_check() {
    let mut table = String::from("| check | guarantee | cases that exercise it |\n|---|---|---|\n");
    for check in CLAIMS {
        table += &format!("| `{}` | {} | {} |\n", check.name, check.sentence, check.needs);
    }
    compare_table("checks.md", &table);
}

#[test]
fn obligations_page_lists_every_obligation() {
    let list = |names: &[&str]| {
        names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
    };
    let mut table =
        String::from("| settings | direction | obligation | check | kind of violation |\n");
    table += "|---|---|---|---|---|\n";
    for info in Obligation::ALL.iter().map(|obligation| obligation.info()) {
        let direction = match info.direction {
            Direction::By => "by",
            Direction::NotBefore => "not before",
        };
        table += &format!(
            "| {} | {direction} | {} | `{}` | `{}` |\n",
            list(info.settings),
            info.sentence,
            info.check.name(),
            info.kind
        );
    }
    table += "\n## Settings without an obligation\n\n| settings | reason |\n|---|---|\n";
    for (settings, reason) in SETTINGS_WITHOUT_OBLIGATION {
        table += &format!("| {} | {reason} |\n", list(settings));
    }
    compare_table("obligations.md", &table);
}

#[test]
fn calls_page_lists_every_call() {
    let mut table = String::from("| client | call | what its result promises | checks |\n");
    table += "|---|---|---|---|\n";
    for info in Call::ALL.iter().map(|call| call.info()) {
        let methods = Vec::from_iter(info.method.split(", ").map(|name| format!("`{name}`")));
        let checks = Vec::from_iter(info.checks.iter().map(|check| format!("`{}`", check.name())));
        let (methods, checks) = (methods.join(", "), checks.join(", "));
        table += &format!("| {} | {methods} | {} | {checks} |\n", info.client, info.promise);
    }
    compare_table("calls.md", &table);
}

#[test]
fn repairs_page_describes_every_repair() {
    let text = fs::read_to_string(book().join("manual/repairs.md")).expect("the page is readable");
    let entries: Vec<&str> = text.split("\n### ").skip(1).collect();
    assert_eq!(entries.len(), Repair::ALL.len(), "the page has one entry for each repair");
    for repair in Repair::ALL {
        let name = repair.name();
        let failure = repair.failure();
        let start = format!("`{name}`\n\nIn Kafka, {} (`", failure.description);
        let Some(entry) = entries.iter().find(|entry| entry.starts_with(&start)) else {
            panic!("repairs.md has no entry that starts with {start}");
        };
        let evidence = match failure.page {
            Some(page) => {
                format!("This was [reproduced on real brokers](../casebook/findings/{page}.md)")
            }
            None => "This is unconfirmed on real brokers".to_owned(),
        };
        let continuation = format!("`). {evidence}. With the repair, ");
        assert!(entry.contains(&continuation), "the entry of {name} lacks {continuation}");
    }
}

#[test]
fn commands_page_lists_every_command_and_option() {
    let table =
        format!("| command | description | options |\n|---|---|---|\n{}", subcommand_rows(&[]));
    assert!(
        table.contains("| `learn next` |") && table.contains("`--seed`"),
        "the help text was not parsed correctly:\n{table}"
    );
    compare_table("commands.md", &table);
}

/// Returns a table row for each subcommand of `command`, recursively.
fn subcommand_rows(command: &[&str]) -> String {
    let mut rows = String::new();
    let list = match command {
        [] => format!("Commands:\n{}", text(&super::tribunal("--list commands"))),
        _ => help(command),
    };
    let lists = list.split("\n\n").filter(|part| part.starts_with("Commands:"));
    for line in lists.flat_map(|part| part.lines().skip(1)) {
        let (name, sentence) = line.trim().split_once(' ').expect("each command has a description");
        if name == "help" {
            continue;
        }
        let subcommand = [command, &[name]].concat();
        let options: Vec<String> = help(&subcommand)
            .lines()
            .filter_map(parse_option)
            .map(|option| format!("`{option}`"))
            .collect();
        rows += &format!(
            "| `{}` | {} | {} |\n",
            subcommand.join(" "),
            sentence.trim(),
            options.join(" ")
        );
        rows += &subcommand_rows(&subcommand);
    }
    rows
}

/// Returns the option that a help line describes, such as `--output` for
/// `  -o, --output <FILE>  The output file`.
fn parse_option(line: &str) -> Option<&str> {
    let is_option = line.starts_with("  -") || line.starts_with("      --");
    line.split_whitespace()
        .take(2)
        .find(|word| is_option && word.starts_with("--") && *word != "--help")
}

fn help(command: &[&str]) -> String {
    text(
        &program(command)
            .arg("--help")
            .env("NO_COLOR", "1")
            .output()
            .expect("the binary was built"),
    )
}

/// Compares the text between `<!-- table -->` and `<!-- /table -->` with `table`.
pub(super) fn compare_table(page: &str, table: &str) {
    let path = super::page_file(page);
    let existing = fs::read_to_string(&path).expect("the page is readable");
    let (before, rest) = existing.split_once("<!-- table -->").expect("the page has a table");
    let (_, after) = rest.split_once("<!-- /table -->").expect("the table ends");
    let mut problems = Vec::new();
    compare(
        &path,
        &format!("{before}<!-- table -->\n{table}\n<!-- /table -->{after}"),
        &mut problems,
    );
    report(&problems);
}

#[test]
fn museum_index_lists_every_museum_scenario() {
    let index =
        fs::read_to_string(book().join("casebook/museum/README.md")).expect("the page is readable");
    let listed = links(&index);
    for file in files_below(&root().join("scenarios/museum"), "toml") {
        let page = format!("{}.md", file.file_stem().expect("a file has a name").to_string_lossy());
        assert!(listed.contains(&page), "no symptom links to {page}");
    }
}

#[test]
fn files_used_in_book_are_available_without_source_checkout() {
    let directory = Directory::empty();
    let base_dir = directory.0.path();
    let run = |command: &str| {
        let output =
            program(command.split(' ')).current_dir(base_dir).output().expect("the program starts");
        assert!(
            matches!(output.status.code(), Some(0 | 1 | 3)),
            "{command}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        text(&output)
    };
    assert!(
        run("watch book/src/traces/word-count.trace.gz --at 9.1s --view groups --snapshot 96x30")
            .contains("streams-wordcount")
    );
    assert!(run("check book/scenarios/lost-write.edn").contains("lost-write"));

    run("book --files .");
    let page =
        fs::read_to_string(book().join("manual/test-your-app.md")).expect("the page is readable");
    for program in
        page.split("python3 ").skip(1).filter_map(|rest| rest.split([' ', '`', '\n']).next())
    {
        assert!(
            base_dir.join("examples/application").join(program).is_file(),
            "the book runs {program}, which was not written"
        );
    }
    for entry in fs::read_dir(book().join("../../examples/found")).expect("the directory exists") {
        let program = std::path::Path::new("examples/found")
            .join(entry.expect("the entry is readable").file_name());
        assert!(base_dir.join(&program).is_file(), "{} was not written", program.display());
    }
    let shop = base_dir.join("examples/application/shop.py");
    fs::write(&shop, "mine").expect("the example file is writable");
    assert!(run("book --files .").contains(": 0 written"));
    assert_eq!(fs::read_to_string(&shop).expect("the file exists"), "mine");
}

#[test]
fn links_outside_book_resolve() {
    for page in
        ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "scenarios/README.md", "tests/README.md"]
    {
        let path = root().join(page);
        let directory = path.parent().expect("the file has a parent directory");
        for target in links(&fs::read_to_string(&path).expect("the page is readable")) {
            let file = target.split('#').next().unwrap_or_default();
            assert!(
                target.starts_with("https://") || directory.join(file).exists(),
                "{page} links to {target}, which does not exist"
            );
        }
    }
}

#[test]
fn kafka_modules_reference_existing_tests() {
    for file in files_below(&root().join("src/kafka"), "rs") {
        let source = fs::read_to_string(&file).expect("a source file is text");
        assert!(
            !file.ends_with("mod.rs") || source.contains("//! Tests: "),
            "the module comment of {} has no `Tests:`",
            file.display()
        );
        let comments: Vec<&str> =
            source.lines().filter(|line| line.trim_start().starts_with("//")).collect();
        for code in code_spans(&comments.join("\n")) {
            let is_path = ["tests/", "scenarios/", "rdkafka/"]
                .iter()
                .any(|directory| code.starts_with(directory));
            assert!(
                !is_path || root().join(&code).exists(),
                "{} names {code}, which does not exist",
                file.display()
            );
        }
    }
}
