//! Random sequences of actions. `TRIBUNAL_SEQUENCES=200 cargo test --release -p tribunal-play sequences` runs more of them.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use ratatui_core::layout::Rect;

use crate::terminal::PlayScreen;
use crate::{Action, MenuId, Message, Playground};

const ACTIONS: usize = 100;

fn play(seed: u64) -> usize {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut below = move |count: usize| random.next_u32() as usize % count;
    let mut screen = PlayScreen::new(Playground::default());
    let (mut done, mut most) = (0, 0);
    while done < ACTIONS {
        let playground = &mut screen.playground;
        // Choosing the kind first keeps the many possible cuts from crowding out the other actions.
        let offered = playground.situation().offered();
        let mut kinds: Vec<_> = offered.iter().map(std::mem::discriminant).collect();
        kinds = kinds.iter().enumerate().filter(|(index, kind)| !kinds[..*index].contains(kind)).map(|(_, kind)| *kind).collect();
        let kind = if below(4) == 0 {
            std::mem::discriminant(&Action::Set(crate::Setting::Acks, String::new()))
        } else {
            kinds[below(kinds.len())]
        };
        let actions: Vec<&Action> = offered.iter().filter(|action| std::mem::discriminant(*action) == kind).collect();
        let message = match below(100) {
            0..10 => Message::Undo,
            10..14 => Message::Back,
            14..17 => Message::Forward,
            17 => Message::Seek(playground.now().0.saturating_sub(below(20_000_000) as u64) / 1_000),
            18 => [Message::Replay, Message::Seek(u64::MAX), Message::Why][below(3)].clone(),
            19..22 => [Message::Why, Message::Replicas, Message::Open(MenuId::Brokers)][below(3)].clone(),
            22..30 => Message::Send,
            _ => Message::Act(actions[below(actions.len())].clone()),
        };
        let counts = matches!(message, Message::Act(_) | Message::Send | Message::Undo);
        done += usize::from(playground.attempt(message).is_ok() && counts);
        most = most.max(playground.session().map_or(0, |session| session.actions().len()));
        playground.wait([0, 0, 250, 500, 1_500][below(5)]);
        let (columns, rows) = [(80, 24), (60, 20), (140, 45)][below(3)];
        assert!(
            screen.frame(Rect::new(0, 0, columns, rows)).content.iter().any(|cell| cell.symbol() == "█" || cell.symbol() == "─")
        );
    }
    let scenario = screen.playground.saved_exactly();
    assert_eq!(tribunal::run(&scenario, scenario.seed).summary.failed_assertion, None, "{}", scenario.text);
    most
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the variable selects only the number of seeds")]
fn random_sequences_never_panic_and_each_saved_file_replays_exactly() {
    let count = std::env::var("TRIBUNAL_SEQUENCES").map_or(3, |count| count.parse().expect("the variable is a number"));
    let mut failed = Vec::new();
    for seed in 0..count {
        match std::panic::catch_unwind(|| play(seed)) {
            Ok(most) => assert!(most >= 15, "seed {seed} kept only {most} actions"),
            Err(_) => failed.push(seed),
        }
    }
    assert_eq!(failed, [0; 0], "these seeds failed");
}
