//! Checks the book: its outputs are those of the program, its code is that of the repository, its commands are accepted, and its links
//! have targets.
//!
//! The outputs and the code stand in the pages, each in a fenced block below a comment `<!-- shows NAME -->`. NAME is an excerpt of
//! `book/excerpts.rs`, a file with an anchor or lines (`src/kafka/controller/elections.rs:elect`, `scenarios/lessons/02-grow.toml:18:45`), or
//! the command of a frame (`watch 05-pull --at 1.155s`), which the web pages show as a picture.
//! `UPDATE_BOOK=1 cargo test -p tribunal-tui --test program book` writes them anew.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};

mod excerpts;
mod glossary;
mod museum;
mod quotes;
mod reference;
use excerpts::{CHAPTERS, Excerpt};
use glossary::glossary;
use museum::museum;

const LINES_PER_CHAPTER: usize = 250;
const LINES_PER_EXCERPT: usize = 64;
const ANCHORS: usize = 40;

#[test]
fn every_output_in_the_book_is_what_the_program_prints() {
    let mut wrong = Vec::new();
    let mut made = BTreeMap::new();
    for excerpt in sample(excerpts()) {
        match make(&excerpt) {
            Ok(output) => {
                assert!(output.lines().count() <= LINES_PER_EXCERPT, "{} is longer than anybody reads", excerpt.file);
                assert!(!output.contains("```"), "{} would end its block", excerpt.file);
                made.insert(excerpt.file.to_string(), (quotes::prompt(&excerpt), output));
            }
            Err(missing) => wrong.push(missing),
        }
    }
    for (page, text) in pages() {
        // Without an excerpt the page keeps what it shows, and the excerpt is reported.
        let wanted = filled(&text, |name, shown| match made.get(name) {
            Some((prompt, output)) if shown.starts_with(quotes::PROMPT) => format!("{prompt}\n{output}"),
            Some((_, output)) => output.clone(),
            None => code(name).unwrap_or_else(|| shown.to_owned()),
        });
        compare(&book().join(&page), &wanted, &mut wrong);
    }
    report(&wrong);
}

#[test]
fn the_glossary_is_made_from_the_facts() {
    let mut wrong = Vec::new();
    compare(&book().join("glossary.md"), &glossary(), &mut wrong);
    report(&wrong);
}

#[test]
fn the_page_of_keys_is_made_from_the_program_s_table() {
    let mut wrong = Vec::new();
    compare(&book().join("screen.md"), &tribunal_tui::screen::keys::book_page(), &mut wrong);
    report(&wrong);
}

/// The moving picture of chapter 6: how an acknowledged record is lost, in ten seconds.
/// The other outputs are made without colours, which a picture needs.
const PICTURE: &str = "export 06-lost-ack --format svg --color always --seconds 10 --only 1.19s,1.204s,1.284s,2.009s,2.019s,2.517s";

#[test]
fn the_moving_picture_shows_the_run() {
    let page = fs::read_to_string(book().join("06-lost-ack.md")).expect("a page");
    assert!(page.contains("pictures/lost-ack.svg)"), "chapter 6 does not show the picture");
    let mut wrong = Vec::new();
    compare(&book().join("pictures/lost-ack.svg"), &text(&tribunal(PICTURE)), &mut wrong);
    report(&wrong);
}

/// The pictures in which records move, the run of each, and the page that shows it.
const SCENES: [(&str, &str, &str); 7] = [
    ("pictures/bobs-order.svg", "book/scenarios/bobs-order.toml", "README.md"),
    ("pictures/tour.svg", "00-tour", "book/src/00-tour.md"),
    ("pictures/pull.svg", "05-pull", "book/src/05-pull.md"),
    ("pictures/commit-crash.svg", "03-commit-crash", "book/src/03-commit-crash.md"),
    ("pictures/06-lost-ack.svg", "06-lost-ack", "book/src/06-lost-ack.md"),
    ("pictures/slow-poll.svg", "09-slow-poll", "book/src/09-slow-poll.md"),
    ("pictures/transfers.svg", "13-transfers", "book/src/13-transactions.md"),
];

#[test]
fn the_pictures_of_moving_records_are_those_of_their_runs() {
    let mut wrong = Vec::new();
    for (picture, run, page) in SCENES {
        let text_of_page = fs::read_to_string(root().join(page)).expect("a page");
        assert!(text_of_page.contains(picture), "{page} does not show {picture}");
        compare(&book().join(picture), &text(&tribunal(&format!("export {run} --scene"))), &mut wrong);
    }
    report(&wrong);
}

#[test]
fn every_output_made_is_shown_and_everything_shown_is_made() {
    let excerpts = excerpts();
    let made: BTreeSet<&str> = excerpts.iter().map(|excerpt| &*excerpt.file).collect();
    assert_eq!(made.len(), excerpts.len(), "two excerpts have one name");
    let mut shown = BTreeSet::new();
    for (page, text) in pages() {
        assert!(!text.contains("{{#include"), "{page} includes a file, which an editor does not show");
        for (name, _) in shows(&text) {
            assert!(made.contains(name.as_str()) || code(&name).is_some(), "{page} shows {name}, which nothing makes");
            shown.insert(name);
        }
    }
    for name in &made {
        assert!(shown.contains(*name), "{name} is shown by no page");
    }
}

#[test]
fn every_anchor_is_used_and_every_anchor_used_is_there() {
    let mut there = BTreeMap::new();
    let folders = ["src", "examples/service"];
    for file in folders.iter().flat_map(|folder| files_below(&root().join(folder), "rs")) {
        let text = fs::read_to_string(&file).expect("a source file is text");
        let name = file.strip_prefix(root()).expect("it lies below the root").to_string_lossy().replace('\\', "/");
        for line in text.lines().filter_map(|line| line.trim().strip_prefix("// ANCHOR: ")) {
            assert!(text.contains(&format!("// ANCHOR_END: {line}\n")), "{name}: the anchor {line} has no end");
            assert!(there.insert(format!("{name}:{line}"), 0).is_none(), "{name} has the anchor {line} twice");
        }
    }
    assert!(there.len() <= ANCHORS, "{} anchors: the code is for reading, too", there.len());
    for (page, text) in pages() {
        for (code, _) in shows(&text).into_iter().filter(|(name, _)| name.contains(".rs:")) {
            let count = there.get_mut(&code).unwrap_or_else(|| panic!("{page} shows {code}, which is not there"));
            *count += 1;
        }
    }
    let unused: Vec<&String> = there.iter().filter(|(_, count)| **count == 0).map(|(anchor, _)| anchor).collect();
    assert!(unused.is_empty(), "shown by no page: {unused:?}");
}

#[test]
fn every_link_leads_to_a_file_and_the_summary_lists_every_page() {
    let summary = fs::read_to_string(book().join("SUMMARY.md")).expect("the book has a summary");
    for (page, text) in pages() {
        assert!(summary.contains(&format!("]({page})")), "SUMMARY.md does not list {page}");
        for target in links(&text) {
            let path = target.split('#').next().unwrap_or_default();
            let is_elsewhere = target.starts_with("https://") || path.is_empty();
            let is_there = || book().join(from_the_book(&page, path)).is_file();
            assert!(is_elsewhere || is_there(), "{page} links to {target}, which is not there");
        }
    }
    for target in links(&summary) {
        assert!(book().join(&target).is_file(), "SUMMARY.md lists {target}, which is not there");
    }
}

#[test]
fn every_command_shown_is_accepted() {
    let mut commands = BTreeSet::new();
    for (page, text) in pages() {
        commands.extend(commands_in(&text).into_iter().map(|command| (command, page.clone())));
    }
    for (page, text) in pages() {
        let outputs = shows(&text).into_iter().filter(|(name, _)| !name.contains('/'));
        let lines: Vec<String> = outputs.flat_map(|(_, output)| output.lines().map(str::to_owned).collect::<Vec<_>>()).collect();
        // A prompt is the command of the output, which has run already.
        let printed = lines.iter().filter(|line| !line.starts_with(quotes::PROMPT));
        let again = printed.filter_map(|line| line.split_once("tribunal ").map(|(_, command)| command.to_owned()));
        commands.extend(again.filter(|command| command.starts_with("run ")).map(|command| (command, page.clone())));
    }
    assert!(commands.len() > 10, "the book shows commands");
    for (command, page) in sample(commands) {
        // The picture is no scenario.
        let command = command.replace("open picture", "open");
        // A page would wait for a browser. It takes the same options.
        let command = command.strip_prefix("open ").map_or(command.clone(), |options| format!("watch {options}"));
        let command = command.replace("book --open", "book");
        // They would wait for clients, or for a browser.
        let command = if command.starts_with("serve") || command == "open" { format!("{command} --help") } else { command };
        // It would run a program that may not be there.
        let command = match command.strip_prefix("test").map(|options| options.split_once(" -- ").map_or(options, |(own, _)| own)) {
            Some(options) => format!("test{options} --help"),
            None => command,
        };
        let is_screen = command.starts_with("watch ") && !command.contains("--snapshot") && !command.contains("--narrate");
        let command = if is_screen { format!("{command} --snapshot 80x24") } else { command };
        let output = tribunal(&of_two_seeds(&command.replace("--step K", "--step 100")));
        let status = output.status.code();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(matches!(status, Some(0 | 1)), "{page}: tribunal {command}: status {status:?}\n{said}");
    }
}

/// The command with two of its seeds: that it is accepted shows on those, too.
fn of_two_seeds(command: &str) -> String {
    let words = command.split(' ').map(|word| match word.split_once("..").map(|(from, _)| from.parse::<u64>()) {
        Some(Ok(from)) => format!("{from}..{}", from + 2),
        _ => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}

/// A path in backticks exists; a function named after it (`fn name`) stands in it.
#[test]
fn every_file_and_function_named_is_there() {
    let mut named = 0;
    for (page, text) in pages() {
        let mut file: Option<(String, String)> = None;
        for code in code_spans(&text) {
            if let Some(name) = code.strip_prefix("fn ") {
                let (path, source) = file.as_ref().unwrap_or_else(|| panic!("{page}: `fn {name}` of which file?"));
                let is_there = [format!("fn {name}("), format!("fn {name}<")].iter().any(|declared| source.contains(declared));
                assert!(is_there, "{page}: {path} has no `fn {name}`");
                named += 1;
            } else if ["src/", "tests/", "tui/", "scenarios/", "book/"].iter().any(|folder| code.starts_with(folder)) {
                let path = root().join(&code);
                assert!(path.exists(), "{page} names {code}, which is not there");
                file = Some((code, fs::read_to_string(path).unwrap_or_default()));
            }
        }
    }
    assert!(named >= 10, "the walk of a produce names its functions");
}

#[test]
fn a_chapter_is_short() {
    for (page, text) in pages() {
        // Without what it shows: each block has a comment and two fences besides, and some a line that marks the cut.
        let prose = filled(&text, |_, _| String::new());
        let lines = prose.lines().filter(|line| *line != quotes::CUT).count() - 3 * shows(&text).len();
        let is_for_looking_up = ["glossary.md", "scenario-format.md"].contains(&page.as_str());
        assert!(is_for_looking_up || lines <= LINES_PER_CHAPTER, "{page} has {lines} lines");
    }
}

/// The program that all commands of the book are run with, if its path is in `TRIBUNAL_PROGRAM`. `.ci/run` gives the release build.
/// Without it only each sixth is run, with the program of the tests, which takes ten times as long.
#[allow(clippy::disallowed_methods, reason = "a test is told so by whoever runs it")]
fn whole_book() -> Option<PathBuf> {
    std::env::var_os("TRIBUNAL_PROGRAM").map(|path| root().join(path))
}

#[allow(clippy::disallowed_methods, reason = "a test is told so by whoever runs it")]
fn is_update() -> bool {
    std::env::var_os("UPDATE_BOOK").is_some()
}

/// Each sixth of them, unless the whole book is tested or written.
fn sample<T>(all: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    let is_whole = whole_book().is_some() || is_update();
    all.into_iter().step_by(if is_whole { 1 } else { 6 })
}

/// Every output that the book shows.
fn excerpts() -> Vec<Excerpt> {
    let chapters = CHAPTERS.iter().copied().flatten().cloned();
    chapters.chain(museum()).chain(frames()).collect()
}

/// The frames that pages name by their commands.
fn frames() -> Vec<Excerpt> {
    let names = pages().into_values().flat_map(|text| shows(&text)).map(|(name, _)| name);
    let names: BTreeSet<String> = names.filter(|name| name.starts_with("watch ")).collect();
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

/// A path as a page writes it, as it is from the book's own folder.
fn from_the_book(page: &str, path: &str) -> String {
    let mut folders: Vec<&str> = page.split('/').collect();
    folders.pop();
    for part in path.split('/') {
        match part {
            ".." if folders.last().is_some_and(|last| *last != "..") => {
                folders.pop();
            }
            part => folders.push(part),
        }
    }
    folders.join("/")
}

/// Every page but the summary, by its path.
fn pages() -> BTreeMap<String, String> {
    let mut pages = BTreeMap::new();
    for file in files_below(&book(), "md") {
        let name = file.strip_prefix(book()).expect("it lies below the book").to_string_lossy().replace('\\', "/");
        if name != "SUMMARY.md" {
            pages.insert(name, fs::read_to_string(&file).expect("a page is text"));
        }
    }
    pages
}

fn files_below(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("the folder is there") {
        let path = entry.expect("a folder can be listed").path();
        if path.is_dir() {
            found.extend(files_below(&path, extension));
        } else if path.extension().is_some_and(|is| is == extension) {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// The lines of the program's output that the excerpt keeps, an ellipsis where some are left out between. Errors: a line that is to
/// be kept and is not there.
fn make(excerpt: &Excerpt) -> Result<String, String> {
    let printed = tidy(&text(&tribunal(&excerpt.command)));
    if excerpt.keep.is_empty() {
        return Ok(printed);
    }
    let lines: Vec<&str> = printed.lines().collect();
    let mut kept = String::new();
    let mut next = 0;
    for (from, to) in excerpt.keep.iter() {
        let find = |what: &str, after: usize| {
            let found = lines.iter().skip(after).position(|line| what.split(" … ").all(|part| line.contains(part)));
            found.map(|index| index + after).ok_or_else(|| format!("{}: no line after {after} has {what:?}", excerpt.file))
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

/// Runs the program with the arguments written as in a shell.
fn tribunal(command: &str) -> Output {
    let mut program = Command::new(whole_book().unwrap_or_else(|| env!("CARGO_BIN_EXE_tribunal").into()));
    program.args(words(command)).current_dir(root()).env("LANG", "C.UTF-8").env("NO_COLOR", "1");
    if !command.starts_with("learn") {
        return program.output().expect("the binary was built");
    }
    // It writes files for answers: each time into an empty folder.
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    let folder = std::env::temp_dir().join(format!("tribunal-book-{}-{number}", std::process::id()));
    fs::create_dir_all(&folder).expect("a folder for this command");
    let output = program.current_dir(&folder).output().expect("the binary was built");
    fs::remove_dir_all(&folder).expect("the folder of this command");
    output
}

fn text(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).expect("the program prints UTF-8")
}

/// Without blanks at the ends of lines, and without the line numbers of sources, which change with every edit above them.
fn tidy(printed: &str) -> String {
    let mut tidy = String::new();
    for line in printed.lines() {
        let line = match line.split_once(".rs:") {
            Some((before, number)) if number.bytes().all(|byte| byte.is_ascii_digit()) => format!("{before}.rs"),
            _ => line.trim_end().to_owned(),
        };
        tidy.push_str(&line);
        tidy.push('\n');
    }
    tidy
}

fn compare(path: &Path, made: &str, wrong: &mut Vec<String>) {
    let there = fs::read_to_string(path).unwrap_or_default().replace("\r\n", "\n");
    if there == made {
        return;
    }
    if is_update() {
        fs::create_dir_all(path.parent().expect("a file has a folder")).expect("the book can be written");
        fs::write(path, made).expect("the book can be written");
        return;
    }
    let differs = there.lines().zip(made.lines()).find(|(there, made)| there != made);
    let (there, made) = differs.unwrap_or(("another number of lines", "another number of lines"));
    wrong.push(format!("{}\n  has  {there}\n  made {made}", path.display()));
}

fn report(wrong: &[String]) {
    assert!(wrong.is_empty(), "these are no longer what the program says (UPDATE_BOOK=1 writes them anew):\n{}", wrong.join("\n"));
}

/// What a page shows that is made elsewhere: names and texts.
fn shows(text: &str) -> Vec<(String, String)> {
    let mut shown = Vec::new();
    filled(text, |name, text| {
        shown.push((name.to_owned(), text.to_owned()));
        String::new()
    });
    shown
}

/// The page with what `make` returns for each name and the text that is there.
fn filled(page: &str, mut make: impl FnMut(&str, &str) -> String) -> String {
    let mut filled = String::new();
    let mut rest = page;
    while let Some((before, after)) = rest.split_once("<!-- shows ") {
        let (name, block) = after.split_once(" -->\n").expect("a comment ends");
        let (fence, text) = block.split_once('\n').expect("a fenced block is below the comment");
        assert!(fence.starts_with("```"), "a fenced block is below `{name}`");
        // A block may be empty: then its end is the next line.
        let end = if text.starts_with("```") { 0 } else { text.find("\n```").expect("a fenced block ends") + 1 };
        let (text, after) = text.split_at(end);
        filled += &format!("{before}<!-- shows {name} -->\n{fence}\n{}", make(name, text));
        rest = after;
    }
    filled + rest
}

/// The lines of a file that a name has: `FILE`, `FILE:ANCHOR` or `FILE:FIRST:LAST`. `None`: it is not the name of a file.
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
            let begin = format!("// ANCHOR: {anchor}");
            let end = format!("// ANCHOR_END: {anchor}");
            let inside = lines.skip_while(|line| line.trim() != begin).skip(1).take_while(|line| line.trim() != end);
            inside.filter(|line| !line.trim().starts_with("// ANCHOR")).collect()
        }
    };
    Some(lines.join("\n") + "\n").filter(|text| text.len() > 1)
}

fn links(text: &str) -> Vec<String> {
    between(text, "](", ")")
}

fn between(text: &str, open: &str, close: &str) -> Vec<String> {
    let after = text.split(open).skip(1);
    after.filter_map(|rest| rest.split_once(close).map(|(inside, _)| inside.trim().to_owned())).collect()
}

/// What stands in backticks outside of fenced blocks, line ends as blanks.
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

/// The arguments of every `tribunal …`, in fenced blocks and in backticks.
fn commands_in(text: &str) -> Vec<String> {
    let lines = text.lines().map(str::to_owned).chain(code_spans(text));
    let commands = lines.filter_map(|line| line.strip_prefix("tribunal ").map(str::to_owned));
    // The library in a Cargo.toml, and files that a reader's machines and tests have written.
    let commands =
        commands.filter(|command| !command.starts_with("= ") && !command.contains("*.jsonl") && !command.contains(" target/"));
    commands.map(|command| command.split(" < ").next().unwrap_or_default().to_owned()).collect()
}

/// Splits a command as a shell does, as far as quotes go.
fn words(command: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    for letter in command.chars() {
        match (quote, letter) {
            (Some(open), letter) if letter == open => quote = None,
            (None, '\'' | '"') => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            (None, ' ') => words.extend(word.take()),
            (_, letter) => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    words
}
