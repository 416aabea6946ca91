//! Tests the keys that are derived from a fault, and the notation of earlier traces.

use tribunal::event::canonical::Field;
use tribunal::event::{FaultDescription, FaultIndex};
use tribunal::scenario::file::{Never, Word};
use tribunal::{Names, Scenario};
use tribunal_core::scenario::internal::{Fault, Selector};

const CLUSTER: &str = "\
name = 'faults'
duration = '3s'
profile = 'fast'
cluster = { brokers = 3 }
topics = [{ name = 'o', replication-factor = 3 }]
consumers = [{ id = 'c1', group = 'g', topics = ['o'] }]
users = [{ name = 'alice', acls = 'write topic o' }, { name = 'bob', token-lifetime = '1h' }]
";

fn scenario(keys: &str) -> Scenario {
    let text = format!("{CLUSTER}faults = [{{ at = '1s', {keys} }}]");
    Scenario::read(&text, "faults.toml").expect(keys)
}

fn first_fault(scenario: &Scenario) -> Fault {
    scenario.faults.first().expect("the scenario has a fault").clone()
}

/// Returns a scenario for each recorded fault, with the fault's notation.
fn recorded() -> impl Iterator<Item = (Scenario, &'static str)> {
    include_str!("../../data/fault-notations.tsv").lines().skip(1).map(|row| {
        let (keys, notation) = row.split_once('\t').expect("a row has two columns");
        (scenario(keys), notation)
    })
}

/// Decodes a fault as the traces of revision 14 and earlier store it.
pub(super) fn from_notation(notation: &str) -> FaultDescription {
    let mut bytes = Vec::new();
    notation.to_owned().put(&mut bytes);
    FaultDescription::take(&mut bytes.as_slice()).expect(notation)
}

#[test]
fn notation_of_earlier_traces_gives_the_same_sentence() {
    for (scenario, notation) in recorded() {
        let description = first_fault(&scenario).description;
        assert_eq!(from_notation(notation).sentence(), description.sentence());
    }
}

#[test]
fn keys_round_trip() {
    for (scenario, notation) in recorded() {
        let mut names = Names::default();
        for (process, name) in scenario.processes() {
            names.set_process(process, name);
        }
        let fault = first_fault(&scenario);
        let mut keys =
            fault.to_entry(&|process| names.process(process).into_owned()).expect(notation);
        keys.heal = notation.contains(", never ").then_some(Word(Never::Never));
        let read = scenario.read_fault(&keys).expect(notation);
        assert_eq!((read.when, read.action, read.lasts), (fault.when, fault.action, fault.lasts));
    }
}

#[test]
fn members_of_an_external_group_are_selected() {
    let text = "name = 'external'
        duration = '3s'
        profile = 'fast'
        cluster = { brokers = 1 }
        services = [{ id = 'app' }]
        faults = [{ at = '1s', crash = 'members(g)' }]";
    let fault = first_fault(&Scenario::read(text, "external.toml").expect("the text is valid"));
    assert_eq!(fault.action.targets, [Selector::ExternalMembers("g".to_owned())]);
}

#[test]
fn labels_omit_every_start_and_ending() {
    let times = ["3s", "500ms", "250us", "1m", "1h30min", "1 m30 s", "2s "];
    let events =
        ["after shop ack 20:", "1m after group g: is Empty:", "2.000s after election at b1,"];
    let endings = ["", ", resume after 1s", ", never resumed", ", for 2s", ", back after 2s"];
    let mut names = Names::default();
    for start in times.into_iter().chain(events) {
        for (action, summary) in [
            ("pause b2", "b2 is paused"),
            ("pause members(a, heal after b)", "the members of group a, heal after b are paused"),
        ] {
            for ending in endings {
                let description = from_notation(&format!("{start} {action}{ending}"));
                names.set_fault(FaultIndex(0), description.into());
                assert_eq!(names.fault_summary(FaultIndex(0)), summary, "{start} {ending}");
            }
        }
    }
}
