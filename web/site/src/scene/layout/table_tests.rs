//! Compares every number and mark of the drawn table with the state of the cluster, in a terminal and
//! in a browser.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::collections::BTreeMap;

use ratatui_core::layout::Size;
use tribunal_core::Scenario;
use tribunal_core::ids::{BrokerId, ProcessId, Step};
use tribunal_core::trace::View;
use tribunal_core::trace::view::{OwnershipView, PartitionView, Role};
use tribunal_screen::export::Format;
use tribunal_screen::internal::{shown_table, table_options};
use tribunal_screen::screen::record::record;
use tribunal_screen::screen::{self, Appearance, Model, ScreenMessage, ViewKind, update};
use tribunal_tests::generated::{Random, cases};

use super::tests::text_problems;
use super::{Purpose, table};
use crate::scene::drawing::{Drawing, Viewport};

const TERMINALS: [(u16, u16); 3] = [(80, 24), (120, 32), (200, 60)];
const MARKS: &str = "★☆●○✖╳+!";

/// Returns a run of 1 to 20 brokers and 1 to 2,000 partitions with two faults.
fn generated(case: u64) -> Scenario {
    let mut random = Random(case);
    let mut below = |bound: u64| random.between(0, bound - 1);
    let brokers = 1 + below(20);
    let scale =
        [4, 30, 30, 100, 400, 2_000][usize::try_from(case % 6).expect("the index is small")];
    let partitions = if case % 60 == 59 { 2_000 } else { 1 + below(scale) };
    let topics = (1 + below(5)).min(partitions);
    let factor = (1 + below(3)).min(brokers);
    let mut text = format!(
        "name = 'generated'\nduration = '14s'\nseed = {case}\n[cluster]\nbrokers = \
         {brokers}\nconfig = {{ 'broker.session.timeout.ms' = 2000, 'broker.heartbeat.interval.ms' \
         = 500, 'offsets.topic.num.partitions' = 1, 'offsets.topic.replication.factor' = {factor}, \
         'group.initial.rebalance.delay.ms' = 0 }}\n"
    );
    for (index, name) in (0..topics).zip(["orders", "payments.eu", "t", "clickstream-raw", "audit"])
    {
        let count = partitions / topics + u64::from(index < partitions % topics);
        let (rate, members) = (2 + below(20), 1 + below(3));
        text += &format!(
            "[[topics]]\nname = '{name}'\npartitions = {count}\nreplication-factor = {factor}\n\
             [[producers]]\nid = 'writer{index}'\ntopic = '{name}'\nload = {{ from = '3s', rate = \
             {rate}, keys = 500 }}\n"
        );
        if below(4) > 0 {
            text += &format!(
                "[[consumers]]\nid = 'reader{index}'\ncount = {members}\ngroup = 'group{index}'\n\
                 topics = ['{name}']\nconfig = {{ 'auto.commit.interval.ms' = 1000 }}\n"
            );
        }
    }
    let [first, second, third] = [(); 3].map(|()| 1 + below(brokers));
    text += &format!("[[faults]]\nat = '6s'\ncrash = 'b{first}'\nrestart-after = '4s'\n");
    text += &match below(2) {
        0 if second != third => {
            format!("[[faults]]\nat = '8s'\ncut = ['b{second}', 'b{third}']\nheal-after = '3s'\n")
        }
        _ => format!("[[faults]]\nat = '11s'\npause = 'b{second}'\nresume-after = '2500ms'\n"),
    };
    Scenario::read(&text, "generated.toml").unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// Returns the mark that the help defines for a replica.
fn expected_mark(view: &View, partition: &PartitionView, broker: BrokerId) -> char {
    let facts = partition.committed.as_ref().expect("a drawn partition exists");
    let replica = partition.replica(broker);
    let is_running = view.is_up(broker) && replica.is_none_or(|own| own.role != Role::Offline);
    let is_cut = |leader| {
        view.partitioned_peers(ProcessId::Broker(broker)).contains(&ProcessId::Broker(leader))
    };
    match () {
        () if !facts.replicas.contains(&broker) => '·',
        () if facts.leader == Some(broker) => {
            if is_running {
                '★'
            } else {
                '☆'
            }
        }
        () if !is_running => '✖',
        () if replica.is_some_and(|own| matches!(own.role, Role::Leader { .. })) => '!',
        () if facts.leader.is_some_and(is_cut) => '╳',
        () if facts.isr.contains(broker) => '●',
        () => '○',
    }
}

/// Returns whether a partition has no leader, or a replica that is stopped or out of sync.
fn is_unhealthy(view: &View, partition: &PartitionView) -> bool {
    let facts = partition.committed.as_ref().expect("a drawn partition exists");
    let marks = facts.replicas.iter().map(|broker| expected_mark(view, partition, *broker));
    facts.leader.is_none() || marks.into_iter().any(|mark| "☆✖╳○".contains(mark))
}

/// Checks the words of a row after its name.
fn check_row(model: &Model, partition: &PartitionView, words: &[&str]) -> Result<(), String> {
    let view = &model.view;
    let is_mark = |word: &&&str| word.starts_with(|first| MARKS.contains(first) || first == '·');
    let marks = Vec::from_iter(words.iter().take_while(is_mark).copied());
    let brokers = view.processes().iter().filter_map(|own| match own.process {
        ProcessId::Broker(broker) => Some(broker),
        _ => None,
    });
    let facts = partition.committed.as_ref().expect("a drawn partition exists");
    let mark = |broker| expected_mark(view, partition, broker);
    let matrix = Vec::from_iter(brokers.map(|broker| mark(broker).to_string()));
    let list =
        Vec::from_iter(facts.replicas.iter().map(|broker| format!("{}{broker}", mark(*broker))));
    if marks != matrix && marks != list {
        return Err(format!("expected the marks {list:?}"));
    }
    let is_chart = |word: &&&str| word.chars().all(|glyph| "▁▂▃▄▅▆▇_▒░".contains(glyph));
    let mut rest = words.iter().skip(marks.len()).skip_while(is_chart).copied();
    let end =
        partition.leader().map_or(partition.committed_end(), |leader| leader.high_watermark).0;
    let lag =
        partition.commits.first().map(|commit| end.saturating_sub(commit.offset.0).to_string());
    let numbers = [end.to_string(), lag.unwrap_or("-".to_owned())];
    if [rest.next(), rest.next()] != numbers.each_ref().map(|number| Some(number.as_str())) {
        return Err(format!("expected the end offset and the lag {numbers:?}"));
    }
    let rest = Vec::from_iter(rest).join(" ");
    let owners = view.groups().filter_map(|group| group.owned(partition.partition));
    let owners = Vec::from_iter(
        owners.flat_map(OwnershipView::owners).map(|id| model.recording.names.process(id)),
    );
    if rest.starts_with("reader") && !rest.starts_with(&owners.join("+")) {
        return Err(format!("expected the consumer {owners:?}"));
    }
    let has_leader = facts.leader.is_some_and(|leader| mark(leader) == '★');
    if rest.contains("no leader") && has_leader {
        return Err("the partition has a leader".to_owned());
    }
    Ok(())
}

/// Checks a picture that is given as lines of words. Returns the number of drawn partitions.
fn check(model: &Model, lines: &[String]) -> Result<usize, String> {
    let names = &model.recording.names;
    let existing = model.view.partitions().filter(|own| own.committed.is_some());
    let named = existing.map(|partition| (names.partition(partition.partition), partition));
    let mut hidden = BTreeMap::from_iter(named.filter(|(name, _)| !name.starts_with("__")));
    let all = hidden.clone();
    let is_topic = |word: &str| model.view.topics().iter().any(|topic| topic.name == word);
    for line in lines {
        let words = Vec::from_iter(line.split([' ', '▶']).filter(|word| !word.is_empty()));
        if line.contains('…') {
            return Err(format!("a word is cut: {line}"));
        }
        for row in words.chunk_by(|_, next| !all.contains_key(*next) && !is_topic(next)) {
            if let Some(partition) = hidden.remove(row[0]) {
                check_row(model, partition, &row[1..])
                    .map_err(|error| format!("{error}: {line}"))?;
            }
        }
    }
    let text = lines.join("\n");
    let counted = text.split_once(&format!("{} more", hidden.len())).and_then(|(_, after)| {
        after
            .split_once(" in trouble")?
            .0
            .rsplit(' ')
            .next()
            .map(|count| count.parse().unwrap_or(0))
    });
    let troubled = hidden.values().filter(|partition| is_unhealthy(&model.view, partition)).count();
    if !hidden.is_empty() && counted.is_none_or(|counted| counted < troubled) {
        return Err(format!(
            "{} partitions are hidden, {troubled} of them in trouble",
            hidden.len()
        ));
    }
    Ok(all.len() - hidden.len())
}

/// Returns the lines between the table's heading and the time axis.
fn terminal_lines(model: &Model, (width, height): (u16, u16)) -> Vec<String> {
    let frame =
        screen::snapshot(model, Size::new(width, height), Format::Text, Appearance::default());
    let areas =
        tribunal_screen::panes::areas(model, ratatui_core::layout::Rect::new(0, 0, width, height));
    let body = areas.expect("the terminal is large enough").logs;
    frame.lines().skip(body.y.into()).take(body.height.into()).map(str::to_owned).collect()
}

/// Reads the texts back from the SVG elements.
fn browser_lines(drawing: &Drawing) -> Vec<String> {
    let mut rows = BTreeMap::<i64, BTreeMap<i64, String>>::new();
    for element in drawing.parts.iter().filter_map(|part| part.svg.strip_prefix("<text x=\"")) {
        let fields = Vec::from_iter(element.split('"'));
        let text = element.split(['>', '<']).nth(1).unwrap_or_default().replace('\u{fe0e}', "");
        let [x, y] = [0, 2].map(|index| fields[index].parse().expect("a position is a number"));
        rows.entry(y).or_default().insert(x, text);
    }
    let line = |row: BTreeMap<i64, String>| {
        let text = Vec::from_iter(row.into_values()).join(" ");
        // In a list, a mark and its broker are separate elements.
        MARKS
            .chars()
            .fold(text, |text, mark| text.replace(&format!("{mark} b"), &format!("{mark}b")))
    };
    rows.into_values().map(line).collect()
}

fn table_model(scenario: Scenario) -> Model {
    let seed = scenario.seed;
    let mut model =
        Model::new(record(scenario, seed, u64::MAX).expect("the run has no limit").0.into());
    model.set_picture(ViewKind::Cluster);
    model
}

/// Checks a generated run at its steps, with the table scrolled and sorted in between.
fn check_case(case: u64) -> Result<(), String> {
    let mut model = table_model(generated(case));
    let last = model.recording.last().0;
    let mut steps = Vec::from_iter(model.shown_steps().map(|(step, _)| step.step).take(12));
    steps.extend((1..=4).map(|part| Step(last / 4 * part)));
    for (index, step) in steps.into_iter().enumerate() {
        model.move_to(step);
        match index % 5 {
            1 | 3 => update(&mut model, ScreenMessage::ScrollRight),
            2 => table_options(&mut model).next_order(),
            _ => {}
        }
        let mut pictures = Vec::from_iter(TERMINALS.map(|size| terminal_lines(&model, size)));
        for viewport in [Viewport::WIDE, Viewport::PHONE] {
            let shown = shown_table(&model).expect("the model shows the table");
            let drawing = table::draw(&shown, viewport, Purpose::Walkthrough);
            if let Some(problem) = text_problems(&drawing, viewport).first() {
                return Err(format!("case {case} at {step}: {problem}"));
            }
            pictures.push(browser_lines(&drawing));
        }
        for lines in pictures {
            check(&model, &lines)
                .map_err(|error| format!("case {case} at {step}: {error}\n{}", lines.join("\n")))?;
        }
    }
    Ok(())
}

#[test]
fn every_number_and_mark_equals_the_state() {
    let failures = Vec::from_iter(cases(5, 200).filter_map(|case| check_case(case).err()));
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn six_brokers_show_all_partitions_throughout_a_crash() {
    let text = include_str!("../../../../../book/scenarios/six-brokers.toml");
    let mut model =
        table_model(Scenario::read(text, "six-brokers.toml").expect("the file is valid"));
    let steps = Vec::from_iter(model.shown_steps().map(|(step, _)| step.step));
    let times = ["18s", "25s", "40s"].map(|time| {
        assert!(model.move_to_text(time));
        model.cursor()
    });
    for step in steps.into_iter().chain(times) {
        model.move_to(step);
        for size in [(80, 24), (120, 32)] {
            let lines = terminal_lines(&model, size);
            assert_eq!(check(&model, &lines), Ok(24), "{step}\n{}", lines.join("\n"));
        }
    }
}

#[test]
fn wrong_number_or_mark_fails_the_comparison() {
    let mut model = table_model(generated(1));
    assert!(model.move_to_text("7s"));
    let lines = terminal_lines(&model, (200, 60));
    assert!(check(&model, &lines).is_ok());
    let changed =
        |from: &str, to: &str| Vec::from_iter(lines.iter().map(|line| line.replace(from, to)));
    assert!(check(&model, &changed("★", "●")).is_err());
    assert!(check(&model, &changed("  1 ", "  7 ")).is_err());
    assert!(check(&model, &changed("orders-0 ", "")).is_err());
}
