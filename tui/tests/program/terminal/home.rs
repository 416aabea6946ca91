//! Tests the home screen and the saved progress in a real pseudo-terminal.

use crate::support::directory::Directory;
use crate::support::process::Terminal;
use crate::terminal::play::{press_and_wait, start};

fn quit(mut terminal: Terminal) -> String {
    terminal.press("\x03");
    assert_eq!(terminal.wait_for_exit(), 0);
    assert!(terminal.is_restored());
    terminal.parser.screen().contents()
}

#[test]
#[ignore = "slow"]
fn watch_saves_progress_and_home_screen_continues() {
    let directory = Directory::empty();
    let mut terminal = start(&directory, &["watch", "00-tour", "--at", "900"]);
    press_and_wait(&mut terminal, "", "Tab table");
    quit(terminal);
    assert_eq!(directory.read("progress.txt"), "continue 00-tour 900\n");

    let mut terminal = start(&directory, &[]);
    press_and_wait(&mut terminal, "", "where you left it");
    press_and_wait(&mut terminal, "\r", "Tab table");
    assert_eq!(directory.read("progress.txt"), "continue 00-tour 900\n");
    terminal.press("\x1b[F");
    quit(terminal);
    assert_eq!(directory.read("progress.txt"), "finished 00-tour\ncontinue 00-tour end\n");

    let mut terminal = start(&directory, &[]);
    assert!(press_and_wait(&mut terminal, "", "tribunal watch 06-lost-ack").contains('✓'));
    quit(terminal);
}

#[test]
#[ignore = "slow"]
fn damaged_or_read_only_progress_is_reported_and_kept() {
    for (contents, is_read_only) in
        [(&b"continue 00-tour x\n"[..], false), (b"\x80\x81", false), (b"finished 02-grow\n", true)]
    {
        let directory = Directory::empty();
        directory.write("progress.txt", contents);
        let file = directory.path("progress.txt");
        let mut permissions = file.metadata().expect("the file exists").permissions();
        permissions.set_readonly(is_read_only);
        std::fs::set_permissions(&file, permissions).expect("the test owns the file");
        let mut terminal = start(&directory, &[]);
        press_and_wait(
            &mut terminal,
            "",
            if is_read_only { "Menu" } else { "Progress is not saved" },
        );
        press_and_wait(&mut terminal, "\r", "Tab table");
        assert!(quit(terminal).contains("Progress is not saved"));
        assert_eq!(std::fs::read(file).expect("the file exists"), contents);
    }
}

#[test]
fn exercise_shows_its_task_before_creating_answer_file() {
    let directory = Directory::empty();
    let mut terminal = start(&directory, &[]);
    press_and_wait(&mut terminal, "", "Menu");
    press_and_wait(&mut terminal, "/next 06-durable\r", "start in the shell");
    assert!(!directory.path("06-durable.toml").exists());
    terminal.press("\r");
    assert_eq!(terminal.wait_for_exit(), 0);
    assert!(terminal.is_restored() && directory.path("06-durable.toml").exists());
}

#[test]
fn every_chapter_name_opens_scenario_from_that_chapter() {
    // Chapter 1b uses only real clients.
    let has_runs =
        |name: &str| name.starts_with(|ch: char| ch.is_ascii_digit()) && name != "01b-first-client";
    for (chapter, page) in tribunal_book::PAGES.iter().filter(|(name, _)| has_runs(name)) {
        let (name, _) = tribunal_console::catalog::builtin(chapter)
            .unwrap_or_else(|| panic!("{chapter} has no scenario"));
        assert!(
            page.contains(name) || page.contains(name.split('-').next().unwrap_or(name)),
            "{chapter} does not show {name}"
        );
    }
    let (status, frame) = Directory::empty().run("watch 13-transactions --snapshot 80x24");
    assert!(status == 0 && frame.contains("Transactions"), "{frame}");
}

#[test]
fn museum_lists_every_exhibit_once_and_starts_each_symptom_with_current_kafka() {
    let exhibits = Vec::from_iter(tribunal_book::exhibits());
    let (mut listed, mut all) = (
        Vec::from_iter(exhibits.iter().map(|it| it.name)),
        Vec::from_iter(tribunal_core::scenario::MUSEUM.iter().map(|it| it.0)),
    );
    listed.sort_unstable();
    all.sort_unstable();
    assert_eq!(listed, all);
    let position = |name| exhibits.iter().position(|it| it.name == name).expect(name);
    assert!(position("s8-clock-jump") < position("r1-truncate-hw"));
}

#[test]
fn exercise_is_solved_on_its_screen_and_an_experiment_keeps_the_pass() {
    let directory = Directory::empty();
    let mut terminal = start(&directory, &["learn", "watch", "06-durable"]);
    let task = press_and_wait(&mut terminal, "", "Enter to grade");
    assert!(!task.contains('✗'), "{task}");
    let missed = press_and_wait(&mut terminal, "\r", "✗");
    assert!(missed.contains("★ leader"), "{missed}");
    press_and_wait(&mut terminal, "\x1b[C\x1b[B\x1b[C", "Passed.");
    press_and_wait(&mut terminal, "\x1b[C", "still counts");
    terminal.press("q");
    assert_eq!(terminal.wait_for_exit(), 0);
    assert!(directory.read("tribunal-learn.txt").contains("passed 06-durable"));
}
