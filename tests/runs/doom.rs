//! Tests the search for the point at which a failure became inevitable.

use tribunal::trial::doom::doom;
use tribunal::{Scenario, Status, run};

const FUTURES: u64 = 8;
/// A scenario in which brokers crash at random and the producer does not wait for followers.
const LUCK: &str = r#"
name = "luck"
duration = "4s"
profile = "fast"

[cluster]
brokers = 3

[[topics]]
name = "orders"
replication-factor = 3

[[producers]]
id = "p1"
topic = "orders"
config = { acks = "1" }
load = { rate = 50 }

[chaos]
from = "1s"
until = "3s"
every = "400ms"
lasts = ["200ms", "500ms"]
kinds = ["crash", "power-off", "cut"]
"#;

#[test]
fn a_loss_by_luck_is_open_at_first_and_decided_before_its_end() {
    let scenario = Scenario::read(LUCK, "luck.toml").expect("a good scenario");
    let loses = |seed: &u64| run(&scenario, *seed).check("any-ack-durable").is_some_and(|check| check.status == Status::Violated);
    let seed = (0..100).find(loses).expect("some seed loses a record");
    let way = doom(&scenario, seed, "any-ack-durable", FUTURES).expect("this one does");
    let failing: Vec<u64> = way.moments.iter().map(|moment| moment.failing).collect();
    // At the last fork point the failure has already happened, so every forked run fails.
    assert_eq!(failing.last(), Some(&FUTURES), "{failing:?}");
    assert!(failing.first() < Some(&(FUTURES - 1)), "{failing:?}");
    let (open, decided) = way.decided.expect("it was open");
    assert!(open <= decided && decided <= way.moments.last().expect("there are some").step);
    assert_eq!(doom(&scenario, seed, "no-such-check", FUTURES), None);
}
