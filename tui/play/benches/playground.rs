//! Measures the playground in a long session with 20 records per second:
//! `cargo bench -p tribunal-play`.
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a benchmark reads the wall clock"
)]

use std::hint::black_box;
use std::time::{Duration, Instant};

use ratatui_core::layout::Rect;
use tribunal_play::terminal::PlayScreen;
use tribunal_play::{Action, MenuId, Message, Playground, Setting, Severity};

#[cfg(unix)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Sends a message and draws the next frame. Returns the time for both.
fn timed(screen: &mut PlayScreen, message: Message) -> Duration {
    let started = Instant::now();
    screen.playground.update(message);
    black_box(screen.frame(Rect::new(0, 0, 120, 36)));
    let elapsed = started.elapsed();
    assert!(
        !matches!(screen.playground.display().notice, Some((Severity::Bad, _))),
        "{:?}",
        screen.playground.display().notice
    );
    elapsed
}

/// Plays at four times the normal speed, which takes every checkpoint that normal playback takes.
fn play_until(screen: &mut PlayScreen, seconds: u64) {
    if !screen.playground.display().is_playing {
        screen.playground.update(Message::PlayOrPause);
    }
    while screen.playground.now().0 < seconds * 1_000_000 {
        screen.playground.update(Message::Passed(250));
    }
}

fn report(label: &str, mut times: Vec<Duration>) {
    times.sort_unstable();
    let at = |index: usize| times.get(index).copied().unwrap_or_default();
    println!(
        "{label}: median {:.1?}, slowest {:.1?} of {}",
        at(times.len() / 2),
        at(times.len() - 1),
        times.len()
    );
}

fn main() {
    let mut screen = PlayScreen::new(Playground::default());
    [Message::Act(Action::StartLoad(20)), Message::Faster, Message::Faster]
        .into_iter()
        .for_each(|it| screen.playground.update(it));
    play_until(&mut screen, 30 * 60);
    let messages = [
        Message::Send,
        Message::Add(MenuId::Consumers),
        Message::Add(MenuId::Topic),
        Message::Add(MenuId::Brokers),
        Message::Act(Action::Crash("b1".to_owned())),
        Message::Act(Action::Set(Setting::Acks, "1".to_owned())),
    ];
    let (mut actions, mut undos, mut frames) = (Vec::new(), Vec::new(), Vec::new());
    for message in messages.into_iter().cycle().take(30) {
        actions.push(timed(&mut screen, message));
        let now = screen.playground.now().0 / 1_000_000;
        play_until(&mut screen, now + 5);
        undos.push(timed(&mut screen, Message::Undo));
        screen.playground.update(Message::PlayOrPause);
        frames.extend((0..10).map(|_| timed(&mut screen, Message::Passed(33))));
    }
    report("from an action to the next frame after 30 minutes", actions);
    report("from undo to the next frame", undos);
    report("a frame of playback", frames);
    play_until(&mut screen, 60 * 60);
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let peak = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))
        .map_or("unknown on this system", str::trim);
    println!("peak memory after one hour: {peak} ({:?})", screen.playground.display().totals);
}
