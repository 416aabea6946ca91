//! Turns suggested settings into advice and into a command that tries them.

use tribunal_model::config::{Release, Variants};
use tribunal_trace::internal::CommandLine;

/// Returns the advice to apply `settings`, as an imperative clause in lowercase. Each setting has
/// the form that `--set` takes.
///
/// A variant exists only in Tribunal, so the advice for a variant names the Kafka release that has
/// the behavior.
#[must_use]
#[doc(hidden)]
pub fn advice(settings: &[String]) -> String {
    advice_with("set", settings)
}

/// Like [`advice`], but introduces the configuration keys with `verb`.
fn advice_with(verb: &str, settings: &[String]) -> String {
    let (mut keys, mut clauses) = (Vec::new(), Vec::new());
    for setting in settings {
        match setting.split_once('=').filter(|(name, _)| Variants::default().word(name).is_some()) {
            None => keys.push(setting.as_str()),
            Some((name, value)) => clauses.push(match Release::advice_for_variant(name, value) {
                Some(action) => format!("{action}, which Tribunal simulates as {setting}"),
                None => format!("select Tribunal's variant {setting}"),
            }),
        }
    }
    if !keys.is_empty() {
        clauses.insert(0, format!("{verb} {}", keys.join(" and ")));
    }
    clauses.join(", and ")
}

/// Like [`advice_with`], but starts with a capital letter.
pub(super) fn capitalized_advice(verb: &str, settings: &[String]) -> String {
    let mut text = advice_with(verb, settings);
    text.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    text
}

/// Removes every `--set` option for `key` from a command, so that the key can be set again without
/// contradicting the command.
#[must_use]
#[doc(hidden)]
pub fn without_setting(command: &str, key: &str) -> String {
    CommandLine::decode(command).without_setting(key).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_does_not_show_simulator_switches_as_kafka_settings() {
        for variant in Variants::ALL {
            let text = advice(&[format!("{}={}", variant.name, variant.default)]);
            assert!(
                !text.starts_with("set") && text.contains("which Tribunal simulates as"),
                "{text}"
            );
        }
        assert_eq!(
            capitalized_advice(
                "set",
                &["min-isr-hw=on".to_owned(), "producer.p1.acks=all".to_owned()]
            ),
            "Set producer.p1.acks=all, and use Kafka 3.7 or later (KAFKA-15583), which Tribunal \
             simulates as min-isr-hw=on"
        );
    }

    #[test]
    fn removes_only_options_for_given_key() {
        let command = "run a --set elr=off --set elrs=1 --set 'elr=o n' --seed 1 --set elr=on \
                       --choose 'x y' --set elr=off";
        assert_eq!(without_setting(command, "elr"), "run a --set elrs=1 --seed 1 --choose 'x y'");
    }
}
