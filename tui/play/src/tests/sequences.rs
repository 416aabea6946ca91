//! Random sequences of actions.
//! `TRIBUNAL_SEQUENCES=200 cargo test --release -p tribunal-play sequences` runs more of them.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use ratatui_core::layout::Rect;

use crate::terminal::PlayScreen;
use crate::{Action, MenuId, Message, Playground};

fn play(seed: u64, length: usize) -> usize {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut random_index = move |count: usize| random.next_u32() as usize % count;
    let mut screen = PlayScreen::new(Playground::default());
    let (mut done, mut max) = (0, 0);
    while done < length {
        let playground = &mut screen.playground;
        // Choosing the kind first keeps the many possible cuts from crowding out the other actions.
        let available = playground.cluster_state().available_actions();
        let mut kinds: Vec<_> = available.iter().map(std::mem::discriminant).collect();
        kinds = kinds
            .iter()
            .enumerate()
            .filter(|(index, kind)| !kinds[..*index].contains(kind))
            .map(|(_, kind)| *kind)
            .collect();
        let kind = if random_index(4) == 0 {
            std::mem::discriminant(&Action::Set(crate::Setting::Acks, String::new()))
        } else {
            kinds[random_index(kinds.len())]
        };
        let actions: Vec<&Action> =
            available.iter().filter(|action| std::mem::discriminant(*action) == kind).collect();
        let message = match random_index(100) {
            0..10 => Message::Undo,
            10..14 => Message::Back,
            14..17 => Message::Forward,
            17 => Message::Seek(
                playground.now().0.saturating_sub(random_index(20_000_000) as u64) / 1_000,
            ),
            18 => [Message::Replay, Message::Seek(u64::MAX), Message::Why][random_index(3)].clone(),
            19..22 => [Message::Why, Message::Replicas, Message::Open(MenuId::Brokers)]
                [random_index(3)]
            .clone(),
            22..30 => Message::Send,
            _ => Message::Act(actions[random_index(actions.len())].clone()),
        };
        let counts = matches!(message, Message::Act(_) | Message::Send | Message::Undo);
        done += usize::from(playground.attempt(message).is_ok() && counts);
        max = max.max(playground.session().map_or(0, |session| session.actions().len()));
        playground.wait([0, 0, 250, 500, 1_500][random_index(5)]);
        let (columns, rows) = [(80, 24), (60, 20), (140, 45)][random_index(3)];
        assert!(
            screen
                .frame(Rect::new(0, 0, columns, rows))
                .content
                .iter()
                .any(|cell| cell.symbol() == "█" || cell.symbol() == "─")
        );
    }
    let scenario = screen.playground.save_and_verify();
    assert_eq!(
        tribunal_core::run(&scenario, scenario.seed).summary.failed_assertion,
        None,
        "{}",
        scenario.text
    );
    max
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the variable selects only the number of seeds")]
fn random_actions_never_panic_and_replay_exactly() {
    let (count, length, min_kept) = match std::env::var("TRIBUNAL_SEQUENCES") {
        Ok(count) => (count.parse::<u64>().expect("the variable is a number"), 100, 15),
        Err(_) => tribunal_tests::quick_or((1, 15, 1), (3, 100, 15)),
    };
    let mut failed = Vec::new();
    for seed in 0..count {
        match std::panic::catch_unwind(|| play(seed, length)) {
            Ok(max) => assert!(max >= min_kept, "seed {seed} kept only {max} actions"),
            Err(_) => failed.push(seed),
        }
    }
    assert_eq!(failed, [0; 0], "these seeds failed");
}
