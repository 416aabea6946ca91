//! The messages that stay visible, and the solutions that stay hidden.

use super::started_playground;
use crate::challenge::CHALLENGES;
use crate::{MenuId, Message, Playground};

fn notice(playground: &Playground) -> &str {
    playground.notice.as_ref().map_or("", |(_, text)| text)
}

#[test]
fn welcome_and_success_stay_until_dismissal_or_action() {
    let mut solved = started_playground();
    (0..3).for_each(|_| solved.update(Message::Add(MenuId::Consumers)));
    solved.wait(8_000);
    for (mut playground, text) in [(Playground::default(), "Welcome"), (solved, "Challenge solved")]
    {
        for message in [
            Message::Passed(900),
            Message::Forward,
            Message::Open(MenuId::More),
            Message::Close,
            Message::Faster,
        ] {
            playground.update(message);
        }
        assert!(notice(&playground).starts_with(text), "{text}");
        for message in [Message::Close, Message::Send] {
            let mut playground = playground.clone();
            playground.update(message);
            assert_eq!(notice(&playground), "");
        }
    }
}

#[test]
fn solution_is_hidden_until_requested() {
    let mut playground = started_playground();
    playground.update(Message::Challenge(0));
    assert!(!format!("{:?}", playground.menu(&MenuId::Challenges)).contains(CHALLENGES[0].hint));
    playground.choose(&MenuId::Challenges, "Show the solution");
    assert!(notice(&playground).contains(CHALLENGES[0].hint));
    playground.attempt(Message::Add(MenuId::Challenges)).expect("a consumer is added");
}
