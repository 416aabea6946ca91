//! Tests that names and records from a scenario cannot forge lines, control the terminal, or break
//! JSON and SVG.

use crate::support::directory::Directory;

/// A scenario with `TEXT` in each place that accepts arbitrary text.
const SCENARIO: &str = r#"name = "names"
story = "TEXT"
duration = "3s"
profile = "fast"
cluster = { brokers = 3 }
topics = [{ name = "orders", assignment = [[1]] }]
consumers = [{ id = "c1", group = "TEXT", topics = ["orders"], processing = { commit = "after" } }]
faults = [{ at = "2s", pause = "coordinator(TEXT)", resume-after = "100ms" }]

[[producers]]
id = "p1"
topic = "orders"
config = { "transactional.id" = "TEXT" }
transactions = { every = "200ms" }
send = [{ at = "1s", key = "TEXT", value = "TEXT" }]
"#;

fn directory() -> Directory {
    let directory = Directory::new();
    directory
        .write("names.toml", SCENARIO.replace("TEXT", r"\uFFFF<&\nforged\u001b[2J\u202e\u007f"));
    directory
}

#[test]
fn user_text_stays_on_its_line() {
    let directory = directory();
    for line in [
        "run names.toml --all",
        "explain names.toml --follow orders-0@0",
        "dump names.toml --at 2.9s --log orders-0@b1",
        "watch names.toml --snapshot 160x50 --at 2.9s --view groups",
    ] {
        let (_, printed) = directory.run(line);
        assert!(
            printed.contains("forged") && !printed.contains(['\u{1b}', '\u{202e}', '\u{7f}']),
            "{line}: {printed}"
        );
        let forged = printed.lines().find(|line| line.starts_with("forged"));
        assert_eq!(forged, None, "{line}");
    }
}

#[test]
fn user_text_does_not_break_json() {
    let (_, printed) = directory().run("run names.toml --json");
    let result: serde_json::Value = serde_json::from_str(&printed).expect("the output is JSON");
    assert!(result.to_string().contains("[2J\u{202e}\u{7f}"), "{result}");
}

#[test]
fn user_text_does_not_break_html() {
    let directory = Directory::new();
    directory.write(
        "names.toml",
        SCENARIO.replace("TEXT", r"</script><img src=x><!-- scripts -->\u001b"),
    );
    let (status, html) = directory.run("export names.toml --html");
    assert!(status == 0 && html.contains("\\u003cimg src=x>"), "{html}");
    assert!(!html.contains("<img") && !html.contains('\u{1b}'));
    assert_eq!(html.matches("<script").count(), html.matches("</script>").count());
}

#[test]
fn user_text_does_not_break_svg() {
    let directory = directory();
    for options in
        ["--format svg --from 1s --to 1.5s", "--format svg --from 2.9s --view groups", "--scene"]
    {
        let (status, svg) = directory.run(&format!("export names.toml {options}"));
        assert!(
            status == 0 && !svg.contains(['\u{ffff}', '\u{1b}']) && !svg.contains("<&"),
            "{options}"
        );
    }
}
