//! Tests a figure's declaration and its run. The book's tests cover the figures of the chapters.

use super::*;
use crate::page::Page;
use crate::page::run::ScenarioSources;

const PAGE: &str = r#"Text.

<!-- figure
scenario = "figures/03-parcels"
subject = "commits"
faults = ['after = "warehouse processed $value", crash = "warehouse", restart-after = "200ms"']
at = "warehouse processed $value"
ask = "records processed by packers"
choices = [["= 10", "ten"], ["> 10", "more"]]
results = [["> 10", "✗ { - 10|order is|orders are} packed twice."]]
control = { label = "Crash after $value", values = [1, 7], start = 7 }
-->
![It <b>crashes</b>.](pictures/crash.svg)

**How many parcels?**

More text.
"#;

#[test]
fn run_decides_the_answer_and_the_result() {
    let figure = declarations(PAGE).remove(0);
    let spec = FigureSpec::read(figure.toml).expect("the figure is valid");
    let [first, start] = [Some(0), None]
        .map(|it| FigureRun::new(&spec, it, &ScenarioSources::new()).expect("the figure runs"));
    assert_eq!(first.results(), ["✗ 1 order is packed twice."]);
    assert_eq!(start.results(), ["✗ 7 orders are packed twice."]);
    assert_eq!(start.choices(), [("ten".to_owned(), false), ("more".to_owned(), true)]);
}

#[test]
fn image_and_terminal_hide_the_answer() {
    let figure = declarations(PAGE).remove(0);
    let run = figure.run(&ScenarioSources::new()).expect("the figure runs");
    let [question, result] = [false, true].map(|it| run.svg(figure.caption, it));
    assert!(!question.contains("twice") && !question.contains("<b>") && result.contains("twice"));
    let text = crate::plain::plain(PAGE);
    assert!(text.contains("Alice") && text.contains("tribunal watch figures/03-parcels"), "{text}");
    assert!(!text.contains("twice") && crate::plain::plain_with_answers(PAGE).contains("twice"));
}

#[test]
fn concealed_marks_appear_only_after_the_question() {
    let marks = |page: &str| {
        let run =
            declarations(page).remove(0).run(&ScenarioSources::new()).expect("the figure runs");
        [false, true].map(|it| run.svg("", it))
    };
    let ([question, result], concealed) =
        (marks(PAGE), marks(&PAGE.replace("subject =", "conceal = true\nsubject =")));
    assert!(concealed[0].len() < question.len() && concealed[1] == result);
}

#[test]
fn invalid_request_gets_an_error() {
    let toml = declarations(PAGE).remove(0).toml;
    for (old, new, message) in [
        ("figures/03-parcels", "missing", "there is no scenario"),
        ("start = 7", "start = 8", "no such value"),
        ("results = [[\"> 10", "results = [[\"= 10", "no result is declared"),
        ("at = \"warehouse processed $value", "at = \"warehouse processed 99", "has no value"),
        ("subject =", "topic =", "unknown field"),
    ] {
        let request = serde_json::json!({ "site": "figure", "request": { "toml": toml.replace(old, new), "width": i64::MIN } });
        let reply = Page::default().handle_json(&request.to_string());
        assert!(reply.contains(message), "{reply}");
    }
}

#[test]
fn phone_shows_every_record_of_a_short_log() {
    let toml = declarations(PAGE).remove(0).toml;
    let request =
        serde_json::json!({ "site": "figure", "request": { "toml": toml, "width": 340 } });
    let reply = Page::default().handle_json(&request.to_string());
    for key in ["Alice", "Erin", "Judy"] {
        assert!(reply.contains(&format!(">{key}</text>")), "{key} is hidden");
    }
}
