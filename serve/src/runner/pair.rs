//! Combines the results of a test that uses two clusters.

use serde_json::{Map, Value, json};
use tribunal_core::check::Harm;
use tribunal_core::scenario::Scenario;
use tribunal_core::{Finding, Verdict};

use super::ClusterVerdict;

/// Returns the overall verdict for the `results` of the two clusters in `pair`. `is_link_used`
/// states whether an application has used the link between the clusters.
pub fn combine_verdicts(
    pair: &[Scenario; 2],
    results: &[ClusterVerdict],
    is_link_used: bool,
    allow: &[Harm],
    seed: u64,
) -> ClusterVerdict {
    let named = || pair.iter().map(|scenario| &scenario.name).zip(results);
    let mut verdict =
        Verdict::from_clusters(named().map(|(name, result)| (name.as_str(), &result.verdict)));
    let has_line_fault = pair.iter().any(|scenario| !scenario.link_faults().is_empty());
    if has_line_fault && !is_link_used {
        let [west, east] = pair.each_ref().map(|scenario| &scenario.name);
        let summary = format!(
            "no application used the link between the clusters, so the fault on that link tested \
             nothing (a client of {west} uses the link if its client.id starts with `{east}-`)"
        );
        verdict.add(Finding::new("faults", Harm::FaultNotFired, summary));
        verdict.allow(allow);
    }
    let each: Map<String, Value> =
        named().map(|(name, result)| (name.clone(), result.json.clone())).collect();
    let reasons: Vec<&str> =
        verdict.failures().into_iter().map(|failure| failure.summary.as_str()).collect();
    let (met, whole) = (verdict.failures().is_empty(), crate::json::of_verdict(&verdict));
    let json =
        json!({ "met": met, "verdict": whole, "seed": seed, "reasons": reasons, "clusters": each });
    let mut rows = String::new();
    for (name, result) in named() {
        // Indent each cluster's verdict, so that the overall verdict on the last line is the only
        // one that is not indented.
        rows += &format!(
            "\n{name}\n{}\n  {:<10} {}\n",
            result.rows.trim_matches('\n'),
            "verdict",
            result.verdict.conclusion()
        );
    }
    ClusterVerdict { verdict, rows, json }
}

/// Removes the cluster from a name such as `east/orders`.
pub fn topic_of(named: &str) -> &str {
    named.split_once('/').map_or(named, |(_, topic)| topic)
}
