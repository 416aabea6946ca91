//! Tests that the site still opens its links and restores the playground's journals.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value, json};
use tribunal_tests::sample;
use tribunal_tui::page::Page;

use super::facts::items;
use super::stored::released;

fn cases(file: &str) -> BTreeMap<String, Value> {
    let path = released("dc5075f9/browser").join(file);
    let text = fs::read_to_string(path).expect("the file exists");
    serde_json::from_str(&text).expect("the file is JSON")
}

/// Sends a request from a new browser tab, and returns the reply.
#[track_caller]
fn ask(name: &str, request: &Value) -> Value {
    let reply = Page::default().handle_json(&request.to_string());
    let reply: Value = serde_json::from_str(&reply).expect("the reply is JSON");
    assert!(reply["error"].is_null(), "{name}: {}", reply["error"]);
    reply
}

#[test]
fn links_open_with_the_same_fix() {
    for (name, case) in sample(cases("links.json"), 2) {
        let request = json!({
            "site": "walkthrough",
            "link": case["link"],
            "viewport": { "width": 920, "height": 560 },
        });
        let reply = ask(&name, &request);
        assert!(!items(&reply["walkthrough"]["steps"]).is_empty(), "{name}");
        // The page offers a fix only if the run shows the failure.
        if let Some(fix) = case["fix"].as_str() {
            let next = &reply["walkthrough"]["site"]["next"];
            let applies_fix =
                |offer: &Value| offer["href"].as_str().is_some_and(|href| href.contains(fix));
            assert!(items(next).iter().any(applies_fix), "{name}: {next}");
        }
    }
}

#[test]
fn playground_links_and_journals_keep_their_records() {
    for (name, case) in sample(cases("playground.json"), 3) {
        let request = json!({
            "site": "playground",
            "request": { "open": { "link": case["link"], "journal": case["journal"] } },
            "viewport": { "width": 920, "height": 560 },
            "arrangement": "automatic",
        });
        let reply = ask(&name, &request);
        let playground = &reply["playground"];
        assert!(playground["unrestored"].is_null(), "{name}: {}", playground["unrestored"]);
        // The first totals are the acknowledged, the lost and the duplicated records.
        let totals = &playground["totals"];
        assert_eq!(json!([totals[0][0], totals[1][0], totals[2][0]]), case["totals"], "{name}");
    }
}
