"""A search over seeds finds a failure, shrinks it and says how to repeat it."""

import json
import re
from pathlib import Path

from conftest import PACKER, PACKING, python, run, scenario, tribunal

CARELESS = [*PACKER, "careless"]


def test_the_correct_packer_survives_every_outage():
    result = run(f"{PACKING} --instances 2 --outages all --seeds 0..21", PACKER)
    assert result.status == 0


def test_a_failure_is_shrunk_to_one_outage_and_its_trace_has_the_output():
    outages = "--inject lost-response --inject rejected-commit,from=1s --inject application-killed,at=after-commit,from=6s"
    result = run(f"{PACKING} {outages}", CARELESS)
    assert result.status == 1
    assert "The failure repeats" in result.text
    shrunk = result.command("test")
    assert shrunk.count("--inject") == 1
    screen = tribunal(*result.command("watch"), "--snapshot", "130x40").text
    assert tribunal(*shrunk).status == 1
    assert "app1 | packed b'key-" in screen
    assert re.search(r"orders-\d .* 1 +app1", screen)


def test_random_faults_begin_when_the_application_is_active_and_are_shrunk_to_a_scenario():
    file = scenario("""
        [chaos]
        from = "0s"
        until = "4s"
        every = "1s"
        lasts = ["100ms", "200ms"]
        kinds = ["client-crash"]
    """)
    slow_start = ["sh", "-c", '[ -e "$TRIBUNAL_STATE_DIR/up" ] || sleep 20; : > "$TRIBUNAL_STATE_DIR/up"; exec "$@"', "sh", *CARELESS]
    result = run(f"{file} {PACKING} --input orders=200 --input-time 2s --seeds 0..8 --until-failure", slow_start)
    assert result.status == 1
    shrunk = result.command("test")
    assert "chaos" not in Path(shrunk[1]).read_text(encoding="utf-8")
    assert tribunal(*shrunk).status == 1


def test_merged_shards_equal_the_whole_search():
    search = f"{PACKING} --outages application-killed --seeds 0..4"
    for shard in (0, 1):
        run(f"{search} --shard {shard}/2 --results {shard}.jsonl", CARELESS)
    whole, merged = run(f"{search} --json", CARELESS), tribunal("merge", "--json", "0.jsonl", "1.jsonl")
    assert (whole.status, merged.status) == (1, 1)
    assert {(each["met"], bool(each["diagnosis"])) for each in whole.runs} - {(True, False)} == {(False, True)}
    assert json.loads(merged.output) == json.loads(whole.output.splitlines()[-1])
    assert "missing" in tribunal("merge", "0.jsonl").text


def test_a_failure_that_depends_on_a_shared_file_is_not_said_to_repeat(tmp_path):
    first_run_fails = f'if [ ! -e {tmp_path}/ran ]; then : > {tmp_path}/ran; exit 3; fi; exec "$@"'
    [only] = run(f"{PACKING} --json", ["sh", "-c", first_run_fails, "sh", *PACKER]).runs
    assert only["repeats"] is False


def test_an_outage_that_never_hits_the_application_is_no_pass():
    assert run(f"{PACKING} --inject aborted-transaction", PACKER).status != 0
    assert run(f"{PACKING} --inject rejected-commit", PACKER).status == 0


def test_a_set_of_outages_may_skip_only_those_that_the_user_has_not_named():
    options = f"{PACKING} --input orders=10 --input-time 1s --outages"
    assert run(f"{options} standard,aborted-transaction --seeds 0..7", PACKER).status == 1
    assert run(f"{options} all --seeds 0..2", python("import time; time.sleep(600)")).status == 1


def test_a_session_replays_without_the_application():
    assert run(f"{PACKING} --inject application-killed,at=after-commit --session run.session", CARELESS).status == 1
    replayed = tribunal("replay", "run.session")
    assert (replayed.status, "the replay produced the same" in replayed.text) == (1, True)
