//! Tests the book. The book's sample output must match the program, and its code must match the
//! repository. Every command and link must be valid.
//!
//! Each generated output or piece of code is a fenced block below a `<!-- shows NAME -->` comment.
//! NAME is an excerpt from `book/excerpts.rs`, a file with an anchor or a line range
//! (`src/kafka/controller/elections.rs:elect`, `scenarios/lessons/02-grow.toml:18:45`), or the
//! command for a frame of the terminal UI (`watch 05-pull --at 1.155s`), which the HTML book shows
//! as an image.
//! `UPDATE_BOOK=1 cargo test --release --test program book` regenerates the blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

mod chapters;
mod designs;
mod events;
mod excerpts;
mod figures;
mod frames;
mod messages;
mod museum;
mod questions;
mod quotes;
mod reference;
mod search;
mod settings;
use excerpts::{CHAPTERS, Excerpt};
use museum::museum;
use tribunal_book::internal::{file_of, files};
use tribunal_tests::files_below;

use crate::support::directory::Directory;
use crate::support::environment::program;
use crate::support::process::stdout as text;

const LINES_PER_PAGE: usize = 250;
const LINES_PER_EXCERPT: usize = 64;
const ANCHORS: usize = 40;
const SOURCE_DIRECTORIES: [&str; 8] =
    ["src/", "tests/", "tui/", "audit/src", "course/src", "web/site", "scenarios/", "book/"];

#[test]
fn book_outputs_match_program() {
    let mut problems = Vec::new();
    let mut generated = BTreeMap::new();
    for excerpt in sample(excerpts()) {
        match generate_excerpt(&excerpt) {
            Ok(output) => {
                assert!(
                    output.lines().count() <= LINES_PER_EXCERPT,
                    "excerpt {} has too many lines",
                    excerpt.file
                );
                assert!(!output.contains("```"), "{} would close its fenced block", excerpt.file);
                generated.insert(excerpt.file.to_string(), (quotes::prompt(&excerpt), output));
            }
            Err(missing) => problems.push(missing),
        }
    }
    for (page, text) in pages() {
        // If an excerpt could not be generated, the page keeps its block and the error is reported.
        let expected = fill_blocks(&text, |name, shown| match generated.get(name) {
            Some((prompt, output)) if shown.starts_with(quotes::PROMPT) => {
                format!("{prompt}\n{output}")
            }
            Some((_, output)) => output.clone(),
            None => code(name).unwrap_or_else(|| shown.to_owned()),
        });
        compare(&page_file(&page), &expected, &mut problems);
    }
    report(&problems);
}

#[test]
fn readme_shows_real_output_and_test() {
    let readme = root().join("README.md");
    let shown = fs::read_to_string(&readme).expect("the README exists");
    assert_eq!(generated_blocks(&shown).len(), 3, "the README shows two outputs and a test");
    let mut problems = Vec::new();
    compare(
        &readme,
        &fill_blocks(&shown, |name, _| code(name).unwrap_or_else(|| tidy(&text(&tribunal(name))))),
        &mut problems,
    );

    report(&problems);
}

#[test]
fn events_page_matches_event_declarations() {
    let mut problems = Vec::new();
    compare(&book().join("manual/events.md"), &events::events(), &mut problems);
    report(&problems);
}

#[test]
fn settings_page_matches_configuration_keys() {
    let mut problems = Vec::new();
    compare(&book().join("manual/settings.md"), &settings::settings(), &mut problems);
    report(&problems);
}

#[test]
fn keys_page_matches_key_table() {
    let mut problems = Vec::new();
    compare(
        &book().join("manual/terminal-ui-keys.md"),
        &tribunal_tui::screen::keys::book_page(),
        &mut problems,
    );
    report(&problems);
}

#[test]
fn readme_starts_with_a_recording_of_the_terminal() {
    let command = "export 06-lost-ack --format svg --color always --seconds 18 \
                   --only 1.183s,1.204s,1.284s,10.159s,12.320s";
    let mut problems = Vec::new();
    compare(&book().join("pictures/stage.svg"), &text(&tribunal(command)), &mut problems);
    report(&problems);
}

#[test]
fn readme_picture_matches_both_outcomes() {
    let (mut problems, picture) =
        (Vec::new(), text(&tribunal("export 06-lost-ack --compare --scene")));
    compare(&book().join("pictures/two-outcomes.svg"), &picture, &mut problems);
    report(&problems);
}

#[test]
fn pages_use_every_generated_excerpt_and_no_unknown_excerpt() {
    let excerpts = excerpts();
    let generated: BTreeSet<&str> = excerpts.iter().map(|excerpt| &*excerpt.file).collect();
    assert_eq!(generated.len(), excerpts.len(), "two excerpts have the same name");
    let mut shown = BTreeSet::new();
    for (page, text) in pages() {
        assert!(
            !text.contains("{{#include"),
            "{page} includes a file, which an editor does not show"
        );
        for (name, _) in generated_blocks(&text) {
            assert!(
                generated.contains(name.as_str()) || code(&name).is_some(),
                "{page} shows {name}, which is neither generated nor source code"
            );
            shown.insert(name);
        }
    }
    for name in &generated {
        assert!(shown.contains(*name), "no page shows {name}");
    }
}

#[test]
fn anchors_are_defined_and_used() {
    let mut anchors = BTreeMap::new();
    let directories = ["src", "examples/service", "tests/runs/properties"];
    for file in directories.iter().flat_map(|directory| files_below(&root().join(directory), "rs"))
    {
        let text = fs::read_to_string(&file).expect("a source file is text");
        let name = file
            .strip_prefix(root())
            .expect("the file is in the repository")
            .to_string_lossy()
            .replace('\\', "/");
        for line in text.lines().filter_map(|line| line.trim().strip_prefix("// ANCHOR: ")) {
            assert!(
                text.contains(&format!("// ANCHOR_END: {line}\n")),
                "{name}: the anchor {line} has no end"
            );
            assert!(
                anchors.insert(format!("{name}:{line}"), 0).is_none(),
                "{name} has the anchor {line} twice"
            );
        }
    }
    assert!(anchors.len() <= ANCHORS, "the source code has too many anchors: {}", anchors.len());
    for (page, text) in pages() {
        for (code, _) in
            generated_blocks(&text).into_iter().filter(|(name, _)| name.contains(".rs:"))
        {
            let count = anchors
                .get_mut(&code)
                .unwrap_or_else(|| panic!("{page} shows {code}, which does not exist"));
            *count += 1;
        }
    }
    let unused: Vec<&String> =
        anchors.iter().filter(|(_, count)| **count == 0).map(|(anchor, _)| anchor).collect();
    assert!(unused.is_empty(), "no page shows these anchors: {unused:?}");
}

#[test]
fn links_resolve_and_summary_lists_every_page() {
    let summary = fs::read_to_string(book().join("SUMMARY.md")).expect("the book has a summary");
    for (page, text) in pages() {
        let page = file_of(page.trim_end_matches(".md")).unwrap_or(&page);
        assert!(summary.contains(&format!("]({page})")), "SUMMARY.md does not list {page}");
        for target in links(&text) {
            let path = target.split('#').next().unwrap_or_default();
            let is_external = target.starts_with("https://") || path.is_empty();
            let exists = || book().join(book_relative_path(page, path)).is_file();
            assert!(is_external || exists(), "{page} links to {target}, which does not exist");
        }
    }
    for target in links(&summary) {
        assert!(book().join(&target).is_file(), "SUMMARY.md lists {target}, which does not exist");
    }
}

#[test]
fn embedded_pages_link_to_embedded_pages() {
    for (page, text) in tribunal_book::PAGES {
        for target in links(text) {
            let path = book_relative_path(page, target.split('#').next().unwrap_or_default());
            let name = path.strip_suffix(".md").filter(|_| !target.starts_with("https://"));
            if let Some(name) = name.filter(|name| !name.starts_with("..") && *name != "SUMMARY") {
                assert!(file_of(name).is_some(), "{page} links to {target}");
            }
        }
    }
}

#[test]
fn every_command_shown_is_accepted() {
    let mut commands = BTreeSet::new();
    let readme = fs::read_to_string(root().join("README.md")).expect("the README exists");
    for (page, text) in pages().into_iter().chain([("the README".to_owned(), readme)]) {
        commands.extend(commands_in(&text).into_iter().map(|command| (command, page.clone())));
    }
    for (page, text) in pages() {
        let outputs = generated_blocks(&text).into_iter().filter(|(name, _)| !name.contains('/'));
        let lines: Vec<String> = outputs
            .flat_map(|(_, output)| output.lines().map(str::to_owned).collect::<Vec<_>>())
            .collect();
        // A prompt line contains the command that generated the output, which has already run.
        let printed = lines.iter().filter(|line| !line.starts_with(quotes::PROMPT));
        let suggested = printed
            .filter_map(|line| line.split_once("tribunal ").map(|(_, command)| command.to_owned()));
        commands.extend(
            suggested
                .filter(|command| command.starts_with("run "))
                .map(|command| (command, page.clone())),
        );
    }
    assert!(commands.len() > 10, "the book shows more than 10 commands");
    commands.retain(|(command, _)| is_full_test() || command.starts_with("run 01-one-log"));
    assert!(!commands.is_empty(), "the book shows a command that runs 01-one-log");
    for (command, page) in sample(commands) {
        // `picture` is not a scenario.
        let command = command.replace("open picture", "open");
        // `DIR` is a placeholder, and only `open` has this option.
        let has_pack = command.starts_with("open --pack");
        let command = command.replace("open play", "play");
        // `open` would wait for a browser, and `watch` takes the same options.
        let command = command
            .strip_prefix("open ")
            .filter(|_| !has_pack)
            .map_or(command.clone(), |options| format!("watch {options}"));
        let command = command.replace(" --open", "");
        // These commands would wait for clients or for a browser.
        let command = if command.starts_with("serve") || command == "open" || has_pack {
            format!("{command} --help")
        } else {
            command
        };
        // The text names these commands without the files that they require.
        let command = if command == "audit" || command == "import" {
            format!("{command} --help")
        } else {
            command
        };
        // `test` would run a program that may not be installed.
        let command = match command
            .strip_prefix("test")
            .map(|options| options.split_once(" -- ").map_or(options, |(arguments, _)| arguments))
        {
            Some(options) => format!("test{options} --help"),
            None => command,
        };
        let is_screen = (command.starts_with("watch ") || command.starts_with("play"))
            && !command.contains("--snapshot")
            && !command.contains("--narrate");
        let command = if is_screen { format!("{command} --snapshot 80x24") } else { command };
        let output = tribunal(&limit_to_two_seeds(&command.replace("--step K", "--step 100")));
        let status = output.status.code();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            matches!(status, Some(0 | 1 | 3)),
            "{page}: tribunal {command}: status {status:?}\n{stderr}"
        );
    }
}

/// Limits a command to two seeds, which is enough to show that the command is accepted.
fn limit_to_two_seeds(command: &str) -> String {
    let words = command.split(' ').map(|word| {
        match word.split_once("..").map(|(from, _)| from.parse::<u64>()) {
            Some(Ok(from)) => format!("{from}..{}", from + 2),
            _ => word.to_owned(),
        }
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Checks that each path in backticks exists, and that the file contains each function (`fn name`)
/// that is named after the path.
#[test]
fn referenced_files_and_functions_exist() {
    let mut named_count = 0;
    for (page, text) in pages() {
        let mut file: Option<(String, String)> = None;
        for code in code_spans(&text) {
            if let Some(name) = code.strip_prefix("fn ") {
                let (path, source) = file
                    .as_ref()
                    .unwrap_or_else(|| panic!("{page}: no file is named before `fn {name}`"));
                let exists = [format!("fn {name}("), format!("fn {name}<")]
                    .iter()
                    .any(|declared| source.contains(declared));
                assert!(exists, "{page}: {path} has no `fn {name}`");
                named_count += 1;
            } else if SOURCE_DIRECTORIES.iter().any(|directory| code.starts_with(directory)) {
                let path = root().join(&code);
                assert!(path.exists(), "{page} names {code}, which does not exist");
                file = Some((code, fs::read_to_string(path).unwrap_or_default()));
            }
        }
    }
    assert!(named_count >= 10, "the book names at least 10 functions");
}

#[test]
fn pages_of_the_manual_are_short() {
    for (page, text) in pages().into_iter().filter(|(_, text)| !text.contains("<!-- figure\n")) {
        // Generated blocks do not count. Also exclude each block's `generated_blocks` comment, its
        // two fence lines and any introductory line.
        let prose = fill_blocks(&text, |_, _| String::new());
        let lines = prose.lines().filter(|line| *line != quotes::EXCERPT_NOTICE).count()
            - 3 * generated_blocks(&text).len();
        let is_reference = [
            "events.md",
            "glossary.md",
            "scenario-format.md",
            "settings.md",
            "source-tour.md",
            "terminal-ui-keys.md",
        ]
        .contains(&page.as_str());
        assert!(is_reference || lines <= LINES_PER_PAGE, "{page} has {lines} lines");
    }
}

#[allow(clippy::disallowed_methods, reason = "a test is told so by whoever runs it")]
fn is_update() -> bool {
    std::env::var_os("UPDATE_BOOK").is_some()
}

fn is_full_test() -> bool {
    tribunal_tests::is_thorough() || is_update()
}

/// Returns the first two items, or all items if the whole book is being tested or regenerated.
fn sample<T>(all: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    all.into_iter().take(if is_full_test() { usize::MAX } else { 2 })
}

/// Returns every output that the book shows.
fn excerpts() -> Vec<Excerpt> {
    let chapters = CHAPTERS.iter().copied().flatten().cloned();
    chapters.chain(museum()).chain(frames()).collect()
}

/// Returns whether the name of an output is the command of a terminal UI.
fn is_screenshot(name: &str) -> bool {
    name.starts_with("watch ") || name == "play"
}

/// Returns the terminal UI frames that pages request by command.
fn frames() -> Vec<Excerpt> {
    let names =
        pages().into_values().flat_map(|text| generated_blocks(&text)).map(|(name, _)| name);
    let names: BTreeSet<String> = names.filter(|name| is_screenshot(name)).collect();
    let frame = |name: String| Excerpt {
        command: format!("{name} --snapshot 80x24").into(),
        file: name.into(),
        keep: [].as_slice().into(),
    };
    names.into_iter().map(frame).collect()
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn book() -> PathBuf {
    root().join("book/src")
}

/// Converts a path that is relative to a page into a path that is relative to the book's directory.
fn book_relative_path(page: &str, path: &str) -> String {
    let mut directories: Vec<&str> = page.split('/').collect();
    directories.pop();
    for part in path.split('/') {
        match part {
            ".." if directories.last().is_some_and(|last| *last != "..") => {
                directories.pop();
            }
            part => directories.push(part),
        }
    }
    directories.join("/")
}

/// Returns the file of a page that [`pages`] lists.
fn page_file(page: &str) -> PathBuf {
    book().join(file_of(page.trim_end_matches(".md")).unwrap_or(page))
}

/// Returns the text of every page except the summary, by its name and `.md`.
fn pages() -> BTreeMap<String, String> {
    let mut pages = BTreeMap::new();
    for file in files_below(&book(), "md") {
        let name = file
            .strip_prefix(book())
            .expect("the file is in the book directory")
            .to_string_lossy()
            .replace('\\', "/");
        let listed = files().iter().find(|(_, file)| *file == name);
        let name = listed.map_or(name.clone(), |(page, _)| format!("{page}.md"));
        if name != "SUMMARY.md" {
            pages.insert(name, fs::read_to_string(&file).expect("a page is text"));
        }
    }
    pages
}

/// Returns the lines of output that the excerpt selects, with an ellipsis for each gap. Returns an
/// error if a pattern matches no line.
fn generate_excerpt(excerpt: &Excerpt) -> Result<String, String> {
    let printed = tidy(&text(&tribunal(&excerpt.command)));
    if excerpt.keep.is_empty() {
        return Ok(printed);
    }
    let lines: Vec<&str> = printed.lines().collect();
    let mut kept = String::new();
    let mut next = 0;
    for (from, to) in excerpt.keep.iter() {
        let find = |pattern: &str, after: usize| {
            let found = lines
                .iter()
                .skip(after)
                .position(|line| pattern.split(" … ").all(|part| line.contains(part)));
            found
                .map(|index| index + after)
                .ok_or_else(|| format!("{}: no line after {after} has {pattern:?}", excerpt.file))
        };
        let first = find(from, next)?;
        let last = find(to, first)?;
        if next > 0 && first > next {
            kept.push_str("          …\n");
        }
        for line in lines.iter().take(last + 1).skip(first) {
            kept.push_str(line);
            kept.push('\n');
        }
        next = last + 1;
    }
    Ok(kept)
}

/// Runs the program with arguments in shell syntax.
fn tribunal(command: &str) -> Output {
    let mut program = program(split_command(command));
    program.current_dir(root()).env("NO_COLOR", "1");
    let is_tutorial = command.contains(" shop.toml");
    let is_search = command.starts_with("explore ") || command.contains(" --seed ");
    let saves_example = is_search && !command.contains('/');
    if !command.starts_with("learn")
        && !command.starts_with("new")
        && !is_tutorial
        && !saves_example
    {
        return program.output().expect("the binary was built");
    }
    // These commands write files, so each of them gets an empty directory.
    let directory = Directory::empty();
    if is_tutorial {
        directory.run("new shop");
    }
    program.current_dir(&directory.0).output().expect("the binary was built")
}

/// Removes trailing spaces and source line numbers. A line number changes whenever the code above
/// it is edited.
fn tidy(printed: &str) -> String {
    let mut tidy = String::new();
    for line in printed.lines() {
        let line = match line.split_once(".rs:") {
            Some((before, number)) if number.bytes().all(|byte| byte.is_ascii_digit()) => {
                format!("{before}.rs")
            }
            _ => line.trim_end().to_owned(),
        };
        tidy.push_str(&line);
        tidy.push('\n');
    }
    tidy
}

fn compare(path: &Path, generated: &str, problems: &mut Vec<String>) {
    let existing = fs::read_to_string(path).unwrap_or_default().replace("\r\n", "\n");
    if existing == generated {
        return;
    }
    if is_update() {
        fs::create_dir_all(path.parent().expect("the file has a parent directory"))
            .expect("the book can be written");
        fs::write(path, generated).expect("the book can be written");
        return;
    }
    let differs =
        existing.lines().zip(generated.lines()).find(|(existing, generated)| existing != generated);
    let (existing, generated) =
        differs.unwrap_or(("another number of lines", "another number of lines"));
    problems.push(format!("{}\n  has  {existing}\n  made {generated}", path.display()));
}

fn report(problems: &[String]) {
    assert!(
        problems.is_empty(),
        "these differ from the program's output (UPDATE_BOOK=1 regenerates them):\n{}",
        problems.join("\n")
    );
}

/// Returns the name and text of each generated block in a page.
fn generated_blocks(text: &str) -> Vec<(String, String)> {
    let mut shown = Vec::new();
    fill_blocks(text, |name, text| {
        shown.push((name.to_owned(), text.to_owned()));
        String::new()
    });
    shown
}

/// Replaces each generated block in a page with the result of `generate`, which receives the
/// block's name and current text.
fn fill_blocks(page: &str, mut generate: impl FnMut(&str, &str) -> String) -> String {
    let mut filled = String::new();
    let mut rest = page;
    while let Some((before, after)) = rest.split_once("<!-- shows ") {
        let (name, block) = after.split_once(" -->\n").expect("the HTML comment is closed");
        let (fence, text) = block.split_once('\n').expect("a fenced block is below the comment");
        assert!(fence.starts_with("```"), "a fenced block is below `{name}`");
        // In an empty code block, the closing fence directly follows the opening fence.
        let end = if text.starts_with("```") {
            0
        } else {
            text.find("\n```").expect("the fenced block is closed") + 1
        };
        let (text, after) = text.split_at(end);
        filled += &format!("{before}<!-- shows {name} -->\n{fence}\n{}", generate(name, text));
        rest = after;
    }
    filled + rest
}

/// Returns the lines that `FILE`, `FILE:ANCHOR` or `FILE:FIRST:LAST` selects, or `None` if the name
/// does not refer to a file.
fn code(name: &str) -> Option<String> {
    let mut parts = name.split(':');
    let file = root().join(parts.next()?);
    let text = fs::read_to_string(file).ok()?.replace("\r\n", "\n");
    let lines = text.lines();
    let lines: Vec<&str> = match (parts.next(), parts.next()) {
        (None, _) => lines.collect(),
        (Some(first), Some(last)) => {
            let (first, last): (usize, usize) = (first.parse().ok()?, last.parse().ok()?);
            lines.skip(first.checked_sub(1)?).take(last - first + 1).collect()
        }
        (Some(anchor), None) => {
            let comment = if name.contains(".py:") { "#" } else { "//" };
            let begin = format!("{comment} ANCHOR: {anchor}");
            let end = format!("{comment} ANCHOR_END: {anchor}");
            let inside = lines
                .skip_while(|line| line.trim() != begin)
                .skip(1)
                .take_while(|line| line.trim() != end);
            let inside = inside.filter(|line| !line.trim().starts_with("// ANCHOR"));
            // A Java listing loses the indentation of its class and method, to fit on a phone.
            let indentation = inside
                .clone()
                .next()
                .filter(|_| name.contains(".java:"))
                .map_or(0, |line| line.len() - line.trim_start().len());
            inside.map(|line| line.get(indentation..).unwrap_or_default()).collect()
        }
    };
    Some(lines.join("\n") + "\n").filter(|text| text.len() > 1)
}

fn links(text: &str) -> Vec<String> {
    between(text, "](", ")")
}

fn between(text: &str, open: &str, close: &str) -> Vec<String> {
    let after = text.split(open).skip(1);
    after
        .filter_map(|rest| rest.split_once(close).map(|(inside, _)| inside.trim().to_owned()))
        .collect()
}

/// Returns the inline code outside fenced blocks, with line breaks replaced by spaces.
fn code_spans(text: &str) -> Vec<String> {
    let mut prose = String::new();
    let mut is_fenced = false;
    for line in text.lines() {
        if line.trim_start().starts_with("```") {
            is_fenced = !is_fenced;
        } else if !is_fenced {
            prose.push_str(line);
            prose.push(' ');
        }
    }
    prose.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

/// Returns the arguments of every `tribunal …` command in fenced blocks and inline code.
fn commands_in(text: &str) -> Vec<String> {
    let lines = text.lines().map(str::to_owned).chain(code_spans(text));
    let commands = lines.filter_map(|line| line.strip_prefix("tribunal ").map(str::to_owned));
    // Skip the library's entry in a Cargo.toml, and commands that need files which the user
    // creates.
    let commands = commands.filter(|command| {
        !command.starts_with("= ") && !command.contains("*.jsonl") && !command.contains(" target/")
    });
    commands.map(|command| command.split(" < ").next().unwrap_or_default().to_owned()).collect()
}

/// Splits a command into words, handling quotes as a shell does.
fn split_command(command: &str) -> Vec<String> {
    shlex::split(command).expect("the quotes are balanced")
}
