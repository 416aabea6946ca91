"""A service is compared with its own output without faults, and passes only if something was checked."""

import json
import sys
from xml.etree import ElementTree

import pytest
from conftest import HERE, python, run, tribunal, write

INPUT = "--simulated-time --input orders=orders.txt --input-time 3s"
BASELINE = f"{INPUT} --baseline"
AFTER_COMMIT = "--inject application-killed,at=after-commit,from=1s"
BEFORE_COMMIT = "--inject application-killed,at=before-commit,from=1s"
EACH = f"{INPUT} --each orders=parcels --allow reprocessed"


@pytest.fixture(autouse=True)
def orders(working_directory):
    write("orders.txt", "".join(f'customer-{number % 4}\t{{"id": {number}}}\n' for number in range(24)))


def service(*arguments):
    return [sys.executable, str(HERE / "applications/designs.py"), *arguments]


def verdict(result):
    return result.output.splitlines()[-1].split(":")[0]


@pytest.mark.parametrize(("design", "compared"), [
    ("stamped", "24 records in parcels, except for key, value.at, value.by, value.pid"),
    ("filter", "12 records in parcels"),
    ("dead-letter", "6 records in rejected"),
    ("count", "the final values of 4 keys in totals"),
    ("latest", "24 records in parcels"),
])
def test_a_correct_service_passes_although_it_exits_on_an_error(design, compared):
    result = run(f"{BASELINE} --inject failed-write,from=2s --inject instance-joins,from=2s", service(design))
    assert verdict(result) == "PASSED"
    assert compared in result.text
    assert "1 exit with an error" in result.text


@pytest.mark.parametrize(("arguments", "options", "cause"), [
    ("stamped commit-first", AFTER_COMMIT, "committed the input before it had sent the output"),
    ("dead-letter unchecked", "--inject failed-write", "The input was committed after that error"),
    ("once", "--inject failed-write", "marks an input as processed before"),
    ("copy pause", "--inject failed-write", "sent no new record after"),
    ("copy divert", "--inject failed-write", "also catches delivery errors"),
    ("copy resend", "--inject failed-write", "its retry had other contents"),
    ("copy status-0", "--inject failed-write", "with work left"),
    ("count memory", AFTER_COMMIT, "only in memory"),
    ("count twice", BEFORE_COMMIT, "applies such an input twice"),
    ("stamped", f"{BEFORE_COMMIT} --guarantee exactly-once", "fetched the input again"),
])
def test_a_mistake_is_named_in_the_report_and_in_its_trace(arguments, options, cause):
    result = run(f"{BASELINE} {options}", service(*arguments.split()))
    assert (result.status, result.output.count("  Cause ")) == (1, 1)
    assert cause in result.output
    assert cause in " ".join(tribunal("explain", result.command("watch")[1]).output.split())


def test_a_commit_that_omits_the_last_record_is_named():
    assert "commit its offset plus one" in run(EACH, service("copy", "one-short")).output


def test_a_repeated_output_is_traced_to_a_commit_that_is_one_too_low():
    result = run(f"{BASELINE} {AFTER_COMMIT} --guarantee exactly-once", service("copy", "one-short"))
    assert "The committed offset is one too low" in result.text


@pytest.mark.parametrize(("mistake", "status"), [("", 0), ("short-flush", 1)])
def test_the_baseline_combines_a_broker_outage_with_a_crash(mistake, status):
    result = run(f"{BASELINE} --outages isolated-leader,application-killed --json", service("copy", mistake))
    summary = json.loads(result.output.splitlines()[-1])
    assert (result.status, summary["runs"], 7700000000001 in summary["failed_seeds"]) == (status, 16, status == 1)


def test_a_failed_verification_says_that_input_was_redelivered():
    write("count.py", """import os, sqlite3
[[count]] = sqlite3.connect(os.environ["TRIBUNAL_STATE_DIR"] + "/db").execute("SELECT count(*) FROM orders")
assert count == 24""")
    result = run(f"{BASELINE} {BEFORE_COMMIT} --verify '{sys.executable} count.py'", service("database", "twice"))
    assert (result.status, "Kafka redelivered" in result.text) == (1, True)


def test_a_finished_results_file_does_not_vouch_for_a_changed_service():
    for mistake, status in [("", 0), ("commit-first", 1), ("", 0)]:
        script = write("start.sh", " ".join(["exec", *service("copy", mistake)]))
        assert run(f"{BASELINE} {AFTER_COMMIT} --results results.jsonl", ["sh", script]).status == status
        assert tribunal("merge", "results.jsonl").status == status


def test_a_failed_start_is_repeated_even_in_the_baseline():
    script = '[ -e started ] || { : > started; exit 1; }; exec "$@"'
    assert verdict(run(f"{BASELINE} {AFTER_COMMIT}", ["sh", "-c", script, "sh", *service("copy")])) == "PASSED"


def test_a_crash_loop_fails():
    result = run(f"{BASELINE} {BEFORE_COMMIT}", service("copy", "no-restart"))
    assert "FAILED: app1 is in a crash loop" in result.output


def test_a_failed_baseline_ends_the_test_and_its_output_stays_text():
    result = run(f"{BASELINE} --junit result.xml", python(r"raise SystemExit('</failure>]]>&\x1b[2J\0\uffff')"))
    assert "FAILED: without any fault, app1 exited with status 1" in result.output
    assert "\x1b" not in result.text
    [failure] = ElementTree.parse("result.xml").iter("failure")
    assert "</failure>]]>&" in failure.text


def test_a_failure_is_announced_and_each_seed_is_a_junit_case():
    result = run(f"{BASELINE} --outages application-killed --seeds 0..2 --junit result.xml", service("copy", "commit-first"))
    assert "seed 0 failed: parcels differs from the baseline (1 missing)" in result.text
    cases = [(case.get("name"), len(case)) for case in ElementTree.parse("result.xml").iter("testcase")]
    assert cases == [("seed 0", 1), ("seed 1", 0), ("verdict", 1)]
    assert tribunal(*result.command("test")).status == 1


@pytest.mark.parametrize(("options", "design"), [
    (INPUT, "database"), (BASELINE, "database"), (BASELINE, "random"), (f"{BASELINE} --ignore parcels", "copy"),
])
def test_nothing_checked_is_no_pass(options, design):
    assert verdict(run(f"{options} {AFTER_COMMIT}", service(design))) == "NO VERDICT"


def test_missing_output_is_noticed_without_any_expectation():
    assert verdict(run(f"{INPUT} {AFTER_COMMIT}", service("stamped"))) == "PASSED"
    assert verdict(run(f"{INPUT} {AFTER_COMMIT}", service("stamped", "commit-first"))) == "FAILED"


def test_external_state_must_be_reset(tmp_path):
    command = ["sh", "-c", f': > {tmp_path}/done; exec "$@"', "sh", *service("database")]
    options = f"{BASELINE} {AFTER_COMMIT} --verify 'test -e done'"
    assert verdict(run(f"{options} --before 'rm -f done'", command)) == "PASSED"
    for before, message in [("", "succeeds before the application has run"), ("--before false", "--before command exited")]:
        result = run(f"{options} {before}", command)
        assert (result.status, message in result.text) == (2, True)


def test_duplicates_of_a_key_do_not_hide_its_missing_output():
    assert run(EACH, service("held")).status == 0
    assert run(f"{EACH} --allow duplicates", service("doubled")).status == 0
    assert 'starting with {"id": 7}' in run(f"{EACH} --allow duplicates --show-values", service("doubled", "gap")).output


@pytest.mark.parametrize(("design", "advice"), [("filter", "replace --each with --baseline"), ("count", "wrote to totals")])
def test_an_outage_is_not_blamed_for_normal_output(design, advice):
    report = run(f"{EACH} --outages all --seeds 0..2", service(design)).output
    assert "also fails without faults" in report
    assert advice in report
    assert "leader-crash" not in report


def test_the_input_can_wait_for_the_group():
    assert run(EACH, service("latest")).status == 1
    assert run(f"{EACH} --input-after-join", service("latest")).status == 0
