//! The options that select a run. The commands, the links and the web page all read this table.
//!
//! To add an option, add its field to [`RunReference`] and its entry to [`ALL`], and apply it in
//! `scenario_for`. Its command-line flag takes the name and the help from the entry.
//!
//! Invariant: the `read` function of an option accepts every value that its `write` function returns.
//!
//! Tests: `tui/tests/program/replay/options.rs`.

use super::{InvalidOption, RunReference, parse_seed, parse_setting};
use tribunal_model::choice::Randomness;

pub struct RunOption {
    /// The name in a link, which follows `--` in a command.
    pub name: &'static str,
    /// The placeholder for the value in the help of a command.
    pub value_name: &'static str,
    pub help: &'static str,
    /// Whether the option changes what the scenario does, so that its guide no longer applies.
    pub changes_scenario: bool,
    pub(super) read: fn(&mut RunReference, &str) -> Result<(), InvalidOption>,
    pub(super) write: fn(&RunReference) -> Vec<String>,
}

/// The options in the order in which commands and links list them.
pub const ALL: [RunOption; 8] = [SEED, REQUIRE, ALLOW, SET, FAULT, CHOOSE, RANDOMNESS, FINGERPRINT];

/// Returns the option that has this name.
#[must_use]
pub fn named(name: &str) -> Option<&'static RunOption> {
    ALL.iter().find(|option| option.name == name)
}

pub const SEED: RunOption = RunOption {
    name: "seed",
    value_name: "SEED",
    help: "The seed, such as 0x2a17 or 10775. Defaults to the scenario's seed",
    changes_scenario: false,
    read: |run, value| {
        run.seed = Some(parse_seed(value)?);
        Ok(())
    },
    write: |run| run.seed.iter().map(|seed| format!("{seed:#x}")).collect(),
};

pub const REQUIRE: RunOption = RunOption {
    name: "require",
    value_name: "GUARANTEE",
    help: "Require a guarantee whatever the configuration allows, such as order-per-key or \
           retained,period=7d,topic=orders. See `tribunal --list guarantees`",
    changes_scenario: false,
    read: |run, value| {
        run.requirements.push(value.to_owned());
        Ok(())
    },
    write: |run| run.requirements.clone(),
};

pub const ALLOW: RunOption = RunOption {
    name: "allow",
    value_name: "HARM",
    help: "Accept this kind of harm, unless a required guarantee forbids it",
    changes_scenario: false,
    read: |run, value| {
        run.allowed.push(value.to_owned());
        Ok(())
    },
    write: |run| run.allowed.clone(),
};

pub const SET: RunOption = RunOption {
    name: "set",
    value_name: "KEY=VALUE",
    help: "Override a setting, such as `producer.shop.acks=all`, \
           `topic.orders.min.insync.replicas=2` or `truncation=high-watermark`",
    changes_scenario: true,
    read: |run, value| {
        run.settings.push(parse_setting(value)?);
        Ok(())
    },
    write: |run| run.settings.iter().map(|(key, value)| format!("{key}={value}")).collect(),
};

pub const FAULT: RunOption = RunOption {
    name: "fault",
    value_name: "FAULT",
    help: "Add a fault in the syntax of `[[faults]]`, such as \
           `at = \"1.2s\", crash = \"leader(orders-0)\"`",
    changes_scenario: true,
    read: |run, value| {
        run.faults.push(value.to_owned());
        Ok(())
    },
    write: |run| run.faults.clone(),
};

pub const CHOOSE: RunOption = RunOption {
    name: "choose",
    value_name: "CHOICE",
    help: "Pin the outcome of a random choice, such as `loss b2->b3 fetch-response #17 = drop`",
    changes_scenario: true,
    read: |run, value| {
        run.choices.push(value.to_owned());
        Ok(())
    },
    write: |run| run.choices.clone(),
};

pub const RANDOMNESS: RunOption = RunOption {
    name: "randomness",
    value_name: "MODE",
    help: "Enable or disable random choices",
    changes_scenario: false,
    read: |run, value| {
        run.randomness = Some(if value == "none" { Randomness::None } else { Randomness::Seeded });
        Ok(())
    },
    write: |run| match run.randomness {
        Some(Randomness::None) => vec!["none".to_owned()],
        Some(_) => vec!["seeded".to_owned()],
        None => Vec::new(),
    },
};

pub const FINGERPRINT: RunOption = RunOption {
    name: "fingerprint",
    value_name: "FINGERPRINT",
    help: "Replay the run and the finding with this fingerprint, and report if the run has \
           changed. Tribunal adds this option to the replay commands that it prints",
    changes_scenario: false,
    read: |run, value| {
        run.fingerprint = Some(value.parse()?);
        Ok(())
    },
    write: |run| run.fingerprint.iter().map(ToString::to_string).collect(),
};
