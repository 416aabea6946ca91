use super::*;

/// Turns the numbers of the inputs, in the order of processing, into keys and values. The second
/// argument differs between runs.
type Service = fn(&[usize], usize) -> Vec<(String, String)>;

const IN_ORDER: [usize; 6] = [0, 1, 2, 3, 4, 5];

fn run(service: Service, order: &[usize], time: usize) -> RunRecords {
    let record =
        |(key, value): (String, String)| outputs::record(Some(key.into()), Some(value.into()));
    let input = |id: usize| {
        let record = record((format!("c{}", id % 2), format!(r#"{{"id":{id}}}"#)));
        (
            "in".to_owned(),
            TopicRecord { partition: u32::from(id % 2 == 1), offset: id as u64, ..record },
        )
    };
    let outputs = [("out".to_owned(), service(order, time).into_iter().map(record).collect())];
    RunRecords {
        inputs: IN_ORDER.map(input).into(),
        outputs: outputs.into(),
        ..RunRecords::default()
    }
}

fn baseline(service: Service) -> Baseline {
    let runs = [
        run(service, &IN_ORDER, 1),
        run(service, &[1, 3, 5, 0, 2, 4], 2),
        run(service, &[2, 3, 4, 5], 3),
    ];
    Baseline::new(runs.each_ref(), Some(BaselineOptions::default()), true)
}

fn differences(service: Service, order: &[usize], guarantee: Guarantee) -> Vec<String> {
    let baseline = baseline(service);
    let expected = baseline.topics.values().flatten().next().expect("the topic can be compared");
    let comparison = Comparison {
        expected,
        inputs: &baseline.inputs,
        guarantee,
        has_headers: true,
        values: Values::Shown,
    };
    comparison.differences(run(service, order, 4).of("out")).into_iter().map(|it| it.text).collect()
}

fn at_least_once(service: Service, order: &[usize]) -> Vec<String> {
    differences(service, order, Guarantee::default())
}

const EVENTS: Service = |ids, time| {
    let event = |(n, id)| (format!("c{}", id % 2), format!(r#"{{"id":{id},"n":{n},"at":{time}}}"#));
    ids.iter().enumerate().map(event).collect()
};

#[test]
fn times_and_counters_are_ignored_and_a_duplicate_hides_no_gap() {
    assert_eq!(baseline(EVENTS).descriptions(), ["6 records in out, except for value.at, value.n"]);
    assert!(at_least_once(EVENTS, &[0, 0, 2, 1, 3, 4, 5]).is_empty());
    assert_eq!(
        at_least_once(EVENTS, &[0, 0, 1, 3, 4, 5]),
        [r#"the output for {"id":2} (key c0) is missing"#]
    );
}

#[test]
fn accepted_duplicates_are_counted() {
    let baseline = baseline(EVENTS);
    let expected = baseline.topics.values().flatten().next().expect("the topic can be compared");
    let guarantee = Guarantee::default();
    let comparison = Comparison {
        expected,
        inputs: &baseline.inputs,
        guarantee,
        has_headers: true,
        values: Values::Shown,
    };
    let summary = |order: &[usize]| {
        repetitions("out", comparison, run(EVENTS, order, 4).of("out")).map(|it| it.summary)
    };
    assert_eq!(summary(&[0, 1, 0, 1, 2, 3, 4, 5]).as_deref(), Some("2 repeated outputs in out"));
    assert_eq!(summary(&[1, 0, 2, 3, 4, 5]), None);
}

#[test]
fn stronger_guarantees_reject_duplicates_and_reorderings_within_a_partition() {
    let strict = Guarantee { is_exactly_once: true, is_ordered: true };
    assert!(differences(EVENTS, &[1, 0, 2, 4, 3, 5], strict).is_empty());
    assert_eq!(differences(EVENTS, &[0, 0, 1, 2, 3, 4, 5], strict).len(), 1);
    assert_eq!(differences(EVENTS, &[2, 0, 1, 3, 4, 5], strict).len(), 1);
}

#[test]
fn an_aggregate_is_compared_by_its_final_values() {
    let counts: Service = |ids, _| {
        let count = |(n, id): (usize, &usize)| {
            (
                format!("c{}", id % 2),
                ids.iter().take(n + 1).filter(|it| *it % 2 == id % 2).count().to_string(),
            )
        };
        ids.iter().enumerate().map(count).collect()
    };
    assert_eq!(
        at_least_once(counts, &[0, 0, 1, 2, 3, 4, 5]),
        ["value is 4 instead of 3 in the last record of key c0"]
    );
}

#[test]
fn batches_are_compared_by_their_elements_or_sums() {
    let batches: Service = |ids, time| {
        ids.chunks(time + 1).map(|it| ("b".to_owned(), format!(r#"{{"ids":{it:?}}}"#))).collect()
    };
    let sums: Service = |ids, time| {
        ids.chunks(time + 1)
            .map(|it| ("b".to_owned(), it.iter().sum::<usize>().to_string()))
            .collect()
    };
    for (service, surplus) in [(batches, 0), (sums, 1)] {
        assert_eq!(at_least_once(service, &[0, 1, 1, 2, 3, 4, 5]).len(), surplus);
        assert_eq!(at_least_once(service, &[0, 1, 2, 3, 5]).len(), 1);
    }
}

#[test]
fn a_topic_whose_records_cannot_be_told_apart_is_a_doubt() {
    let random: Service = |ids, time| {
        ids.iter()
            .map(|id| ("k".to_owned(), format!(r#"{{"ok":true,"uuid":"u{time}{id}"}}"#)))
            .collect()
    };
    assert_eq!(baseline(random).doubts.len(), 1);
}

#[test]
fn fields_that_vary_must_keep_their_patterns() {
    let rows = |values: Vec<String>| {
        Vec::from_iter(
            values.into_iter().map(|it| fields::Row::new(&outputs::record(None, Some(it.into())))),
        )
    };
    let from = |start: u64| rows((start..start + 8).map(|it| it.to_string()).collect());
    let violations = |starts: [u64; 2], values: [&str; 2]| {
        let (patterns, rows) = (
            patterns::of_field("value", [&from(starts[0]), &from(starts[1])], true),
            rows(values.map(str::to_owned).into()),
        );
        patterns
            .iter()
            .filter_map(|it| {
                it.violation("value", &rows, &|a, b| std::ptr::eq(a, b), Values::Shown)
            })
            .count()
    };
    let times = [1_767_312_000, 1_767_312_677];
    assert_eq!(violations(times, ["1767313500", "1767313500"]), 0);
    assert_eq!(violations(times, ["1767312000", "1764720000"]), 1);
    assert_eq!(violations(times, ["1767312000", "null"]), 1);
    assert_eq!(violations([1, 1], ["1", "9"]), 0);
    assert_eq!(violations([1, 1], ["1", "1"]), 1);
}
