"""The pytest plugin of tribunal-kafka.

pytest loads this module in every project that has the wheel installed. The module is therefore outside the package
`tribunal_kafka`, and imports that package only when a test uses a cluster.
"""

from __future__ import annotations

import os
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from pluggy import Result

    from tribunal_kafka import AsyncCluster, Cluster

_CLUSTER: pytest.StashKey[Cluster] = pytest.StashKey()
_VERDICT_FAILURE: pytest.StashKey[BaseException] = pytest.StashKey()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("tribunal", "simulated Kafka clusters")
    trace_help = "the directory for the traces of failed tests (default: tribunal-traces in the root directory)"
    group.addoption("--kafka-trace-dir", metavar="DIR", help=trace_help)
    group.addoption("--kafka-seed", metavar="SEED", help="the seed of every cluster, which overrides the markers")
    parser.addini("kafka_trace_dir", trace_help)


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "kafka(**options): options of the test's cluster, such as brokers=1 or allow=['duplicates']"
    )
    config.addinivalue_line(
        "markers", "kafka_outages(*names, topic=None): repeat the test under the named outages, or the standard set"
    )


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    marker = metafunc.definition.get_closest_marker("kafka_outages")
    if marker is None:
        return
    test = metafunc.definition.name
    if not {"kafka", "kafka_outage"} <= set(metafunc.fixturenames):
        pytest.fail(f"{test} has the marker kafka_outages, so it must use `kafka` or `async_kafka`", pytrace=False)
    if set(marker.kwargs) - {"topic"} or not all(isinstance(name, str) for name in marker.args):
        usage = 'kafka_outages("leader-crash", "lost-response", topic="orders")'
        pytest.fail(f"{test} has an invalid kafka_outages marker. The expected form is {usage}", pytrace=False)
    from tribunal_kafka import STANDARD_OUTAGES

    metafunc.parametrize("kafka_outage", marker.args or STANDARD_OUTAGES, indirect=True)


@pytest.fixture
def kafka_outage(request: pytest.FixtureRequest) -> str | None:
    """The name of the current outage in a test with the marker `kafka_outages`, or else `None`."""
    return getattr(request, "param", None)


@pytest.fixture
def kafka(request: pytest.FixtureRequest, kafka_outage: str | None) -> Iterator[Cluster]:
    """A new simulated Kafka cluster. The test fails if the cluster's verdict fails."""
    from tribunal_kafka import Cluster, TribunalError

    try:
        cluster = Cluster.start(**_cluster_options(request))
    except (TribunalError, TypeError, ValueError) as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None
    try:
        if kafka_outage is not None:
            marker = request.node.get_closest_marker("kafka_outages")
            cluster.outage(kafka_outage, marker.kwargs.get("topic") if marker else None)
        request.node.stash[_CLUSTER] = cluster
        yield cluster
        del request.node.stash[_CLUSTER]
    finally:
        cluster.close()


@pytest.fixture
def async_kafka(kafka: Cluster) -> AsyncCluster:
    """The cluster of the `kafka` fixture, with coroutines that do not block the event loop."""
    from tribunal_kafka import AsyncCluster

    return AsyncCluster(kafka)


def _cluster_options(request: pytest.FixtureRequest) -> dict[str, Any]:
    config = request.config
    directory = config.getini("kafka_trace_dir") or os.environ.get("TRIBUNAL_TRACE_DIR") or "tribunal-traces"
    options: dict[str, Any] = {"name": request.node.nodeid, "trace_dir": config.rootpath / directory}
    # The markers of a module, a class and a test are combined, and the one closest to the test takes precedence.
    for marker in reversed(list(request.node.iter_markers("kafka"))):
        if marker.args:
            raise TypeError("the kafka marker takes only keyword arguments, as in kafka(brokers=1)")
        settings = {**options.get("config", {}), **marker.kwargs.get("config", {})}
        options.update(marker.kwargs, config=settings)
    if directory := config.getoption("kafka_trace_dir"):
        options["trace_dir"] = config.invocation_params.dir / directory
    if seed := config.getoption("kafka_seed"):
        options["seed"] = seed
    return options


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, Result[None], None]:
    """Checks the verdict as part of the test, because a failure during teardown would leave the test marked passed."""
    outcome = yield
    cluster = item.stash.get(_CLUSTER, None)
    if cluster is None or outcome.excinfo is not None:
        return
    from tribunal_kafka import NoVerdictWarning, TribunalError

    try:
        cluster.check()
    except (TribunalError, NoVerdictWarning) as error:  # `-W error` turns the warning into an exception
        failure = item.stash[_VERDICT_FAILURE] = pytest.fail.Exception(str(error), pytrace=False)
        outcome.force_exception(failure)


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, Result[pytest.TestReport], None]:
    """Saves the trace and attaches the cluster's report if the test or one of its fixtures failed by itself."""
    outcome = yield
    cluster = item.stash.get(_CLUSTER, None)
    if cluster is None or call.excinfo is None or call.excinfo.value is item.stash.get(_VERDICT_FAILURE, None):
        return
    report = outcome.get_result()
    if not report.failed:
        return
    # Unlike a section of the report, a section of the failure also appears in JUnit XML and with `--show-capture=no`.
    if add_section := getattr(report.longrepr, "addsection", None):
        add_section("Kafka cluster", cluster.explain())
    else:
        report.sections.append(("Kafka cluster", cluster.explain()))
