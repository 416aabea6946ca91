//! Turns what a reader does on the stage of a figure into a producer and faults.

use serde::{Deserialize, Serialize};
use tribunal_core::Duration;
use tribunal_core::scenario::read_time;

use super::spec::FigureSpec;

const ACTIONS_MAX: usize = 12;
const KEY_MAX: usize = 10;
/// The time until the next action. After a fault, that includes a broker's session timeout.
const AFTER_SEND: Duration = Duration::from_millis(700);
const AFTER_FAULT: Duration = Duration::from_secs(12);

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Actions {
    /// The topic to which the producer `shop` sends the reader's records.
    topic: String,
    /// The brokers that the reader can crash.
    #[serde(default)]
    brokers: Vec<String>,
    /// The actions that have already happened when the figure opens.
    pub start: Vec<Action>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Action {
    /// Sends a record with this key, or without a key if the text is empty.
    Send(String),
    Crash(String),
    Restart(String),
}

impl FigureSpec {
    /// Returns the figure that plays the last of the actions.
    pub(super) fn after(&self, done: &[Action]) -> Result<Self, String> {
        let Some(actions) = &self.actions else { return Ok(self.clone()) };
        if !(1..=ACTIONS_MAX).contains(&done.len()) {
            return Err(format!("a figure has room for {ACTIONS_MAX} actions"));
        }
        let literal = |text: &str| toml::Value::from(text);
        let (mut spec, mut sends) = (self.clone(), Vec::new());
        let mut now = read_time(&self.at)?;
        for (number, action) in (1..).zip(done) {
            let at = format!("at = \"{}us\"", now.0);
            spec.at = format!("{}us", now.0.saturating_sub(1));
            now = now.plus(match action {
                Action::Send(key) if key.chars().count() > KEY_MAX => {
                    return Err(format!("a key can have at most {KEY_MAX} characters"));
                }
                Action::Send(key) => {
                    let key = (!key.is_empty()).then(|| format!("key = {}, ", literal(key)));
                    sends.push(format!(
                        "{{ {at}, {}value = \"order {number}\" }}",
                        key.unwrap_or_default()
                    ));
                    AFTER_SEND
                }
                Action::Crash(broker) => {
                    spec.faults.push(format!("{at}, crash = {}", literal(broker)));
                    AFTER_FAULT
                }
                Action::Restart(broker) => {
                    spec.faults.push(format!("{at}, restart = {}", literal(broker)));
                    AFTER_FAULT
                }
            });
        }
        spec.until = Some(format!("{}us", now.0));
        spec.tables = format!(
            "[[producers]]\nid = \"shop\"\ntopic = {}\nsend = [{}]\n",
            literal(&actions.topic),
            sends.join(", ")
        );
        Ok(spec)
    }
}
