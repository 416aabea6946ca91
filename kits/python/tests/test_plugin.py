"""Runs pytest on small projects to test the plugin."""

from xml.etree import ElementTree

import pytest

from tribunal_kafka import ALL_OUTAGES

TESTS = """
import os, signal, unittest
import pytest
from clients import produce

pytestmark = pytest.mark.kafka(topics=["orders"])

def duplicate(kafka):
    kafka.response_fault("Produce=drop")
    produce(kafka.bootstrap_servers, "orders")

def test_duplicates(kafka):
    duplicate(kafka)

def test_fixture_requested_late(request):
    duplicate(request.getfixturevalue("kafka"))

@pytest.mark.asyncio
async def test_async_duplicates(async_kafka):
    duplicate(async_kafka.sync)

def test_unused_fault(kafka):
    kafka.crash("b1", after="50 records in orders")
    produce(kafka.bootstrap_servers, "orders")

@pytest.mark.kafka_outages("leader-crash")
def test_unused_outage(kafka):
    pass

def test_killed_server(kafka):
    os.kill(kafka.pid, signal.SIGKILL)

def test_closed_cluster(kafka):
    duplicate(kafka)
    kafka.close()

def test_swallowed_verdict(kafka):
    duplicate(kafka)
    with pytest.raises(AssertionError):
        kafka.check()

def test_misspelled_allowance(kafka):
    kafka.allow("duplicate-records")

@pytest.mark.kafka(strict=True)
def test_strict_and_idle(kafka):
    pass

def test_own_assertion(kafka):
    assert kafka.records("orders") == ["an order"]

@pytest.mark.usefixtures("kafka")
class TestUnittest(unittest.TestCase):
    def test_own_unittest_assertion(self):
        self.assertEqual("an order", "a parcel")

@pytest.mark.kafka(allow=["duplicates"])
def test_allowed_by_marker(kafka):
    duplicate(kafka)

def test_allowed_by_call(kafka):
    kafka.allow("duplicates")
    duplicate(kafka)

@pytest.mark.kafka(seed=1)
def test_seed_option(kafka):
    assert int(kafka.seed, 0) == 9

def test_swallowed_delivery_error(kafka):
    produce(kafka.bootstrap_servers, "orders")
    kafka.response_fault("Produce=INVALID_RECORD")
    produce(kafka.bootstrap_servers, "orders", {"value": "rejected"})

def test_skipped(kafka):
    kafka.expect_count("orders", 1)
    pytest.skip()
"""

WATCH = "/tribunal watch "
EXPECTED_FAILURES = {
    "test_duplicates": ["more than once", WATCH],
    "test_fixture_requested_late": ["more than once", WATCH],
    "test_async_duplicates": ["more than once", WATCH],
    "test_unused_fault": ["50 records in orders", WATCH],
    "test_unused_outage[leader-crash]": ["leader-crash", WATCH],
    "test_killed_server": ["exited with status -9"],
    "test_closed_cluster": ["the cluster is closed"],
    "test_swallowed_verdict": ["more than once", WATCH],
    "test_swallowed_delivery_error": ["NO VERDICT", WATCH],
    "test_misspelled_allowance": ["duplicate-records"],
    "test_strict_and_idle": ["nothing was tested", WATCH],
    "test_own_assertion": ["an order", "Kafka cluster", WATCH],
    "test_own_unittest_assertion": ["a parcel", "Kafka cluster", WATCH],
}


def test_parallel_tests_fail_for_the_right_reasons_and_keep_their_traces(project: pytest.Pytester) -> None:
    project.makepyfile(TESTS)
    result = project.runpytest_subprocess("-n2", "--junitxml=out.xml", "--kafka-seed=9", "--kafka-trace-dir=kept")
    result.assert_outcomes(passed=3, failed=len(EXPECTED_FAILURES), skipped=1, errors=0)
    cases = ElementTree.parse(project.path / "out.xml").iter("testcase")
    failures = {case.attrib["name"]: text for case in cases if (text := case.findtext("failure"))}
    assert failures.keys() == EXPECTED_FAILURES.keys()
    for name, phrases in EXPECTED_FAILURES.items():
        assert all(phrase in failures[name] for phrase in phrases), f"{name}: {failures[name]}"
    commands = [text.splitlines()[-1] for text in failures.values() if WATCH in text]
    traces = list((project.path / "kept").glob("*.trace"))
    assert len(traces) == len(commands)
    assert all(any(trace.name in command for command in commands) for trace in traces)


def test_the_outage_marker_repeats_a_test(project: pytest.Pytester) -> None:
    project.makepyfile(
        """
        import pytest
        from clients import produce

        @pytest.mark.kafka_outages
        def test_standard(kafka):
            pytest.skip()

        @pytest.mark.kafka(topics=["orders", "parcels"], allow=["duplicates"])
        @pytest.mark.kafka_outages("lost-response", topic="parcels")
        def test_named(kafka, kafka_outage):
            assert kafka_outage == "lost-response"
            produce(kafka.bootstrap_servers, "orders")
            produce(kafka.bootstrap_servers, "parcels")
            assert (len(kafka.records("orders")), len(kafka.records("parcels"))) == (1, 2)

        @pytest.mark.kafka_outages("leader-crush")
        def test_misspelled_outage(kafka):
            pass

        @pytest.mark.kafka(broker=1)
        def test_misspelled_option(kafka):
            pass
        """
    )
    result = project.runpytest_subprocess("-v")
    result.assert_outcomes(skipped=4, passed=1, errors=2)
    result.stdout.fnmatch_lines(["*test_standard?isolated-leader? SKIPPED*", "E *leader-crash*", "*mean `brokers`*"])


def test_an_outage_from_all_that_hits_no_client_skips_the_test(project: pytest.Pytester) -> None:
    project.makepyfile(
        """
        import pytest
        from clients import produce

        @pytest.mark.kafka(topics=["orders"])
        @pytest.mark.kafka_outages("all", "member-evicted")
        def test_shop(kafka):
            produce(kafka.bootstrap_servers, "orders")
        """
    )
    result = project.runpytest_subprocess("-rsf", "-k", "rejected or lost-response or member-evicted")
    result.assert_outcomes(passed=1, failed=2, skipped=1, deselected=len(ALL_OUTAGES) - 4)
    result.stdout.fnmatch_lines(["SKIPPED*rejected-commit*", "FAILED*lost-response*", "FAILED*member-evicted*"])


def test_an_old_version_fails_only_the_tests_that_use_the_kit(project: pytest.Pytester) -> None:
    # A plugin from `-p` is loaded before the installed plugins.
    project.makepyfile(old_pluggy="import pluggy; pluggy.__version__ = '1.0.0'")
    project.makepyfile("def test_unrelated(): pass\ndef test_with_the_kit(kafka): pass")
    result = project.runpytest_subprocess("-pold_pluggy", "-pno:asyncio")
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["*requires pytest 7.0 or later*"])


def test_the_outage_marker_needs_the_fixture(project: pytest.Pytester) -> None:
    project.makepyfile("import pytest\n@pytest.mark.kafka_outages\ndef test_lazy(): pass")
    result = project.runpytest_subprocess()
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["*test_lazy has the marker kafka_outages, so it must use `kafka`*"])


def test_a_project_without_clusters_does_not_import_the_client(project: pytest.Pytester) -> None:
    project.makepyfile(
        """
        import sys
        import pytest

        @pytest.fixture
        def kafka():
            return "a fixture of the project"

        def test_unrelated(kafka):
            assert kafka == "a fixture of the project"
            assert "pytest_tribunal_kafka" in sys.modules
            assert "tribunal_kafka" not in sys.modules
        """
    )
    project.runpytest_subprocess("-Werror", "-pno:asyncio").assert_outcomes(passed=1)
