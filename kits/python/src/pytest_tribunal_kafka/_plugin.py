"""The fixtures, and the hooks that prepare outages and check the verdict."""

from __future__ import annotations

import os
import sys
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from pluggy import Result

    from tribunal_kafka import AsyncCluster, Cluster
    from tribunal_kafka._use import ClusterUse

# The clusters of a test, by the name of their fixture.
_USES: pytest.StashKey[dict[str, ClusterUse]] = pytest.StashKey()
_VERDICT_FAILURE: pytest.StashKey[BaseException] = pytest.StashKey()


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    marker = metafunc.definition.get_closest_marker("kafka_outages")
    if marker is None:
        return
    test = metafunc.definition.name
    if not {"kafka", "shared_kafka"} & set(metafunc.fixturenames):
        fixtures = "`kafka`, `async_kafka` or `shared_kafka`"
        pytest.fail(f"{test} has the marker kafka_outages, so it must use {fixtures}", pytrace=False)
    if set(marker.kwargs) - {"topic"} or not all(isinstance(name, str) for name in marker.args):
        usage = 'kafka_outages("leader-crash", "lost-response", topic="orders")'
        pytest.fail(f"{test} has an invalid kafka_outages marker. The expected form is {usage}", pytrace=False)
    from tribunal_kafka import ALL_OUTAGES, STANDARD_OUTAGES

    names: list[str] = []
    for name in marker.args or STANDARD_OUTAGES:
        names += ALL_OUTAGES if name == "all" else [name]
    if "kafka_outage" not in metafunc.fixturenames:
        metafunc.fixturenames.append("kafka_outage")
    metafunc.parametrize("kafka_outage", list(dict.fromkeys(names)), indirect=True)


@pytest.fixture
def kafka_outage(request: pytest.FixtureRequest) -> str | None:
    """The name of the current outage in a test with the marker `kafka_outages`, or else `None`."""
    return getattr(request, "param", None)


@pytest.fixture
def kafka(request: pytest.FixtureRequest, kafka_outage: str | None) -> Iterator[Cluster]:
    """A new simulated Kafka cluster. The test fails if the cluster's verdict fails."""
    from tribunal_kafka._use import ClusterUse

    cluster = _start(request)
    try:
        use = ClusterUse(cluster, request.node.nodeid, is_shared=False)
        if kafka_outage is not None:
            _prepare_outage(request.node, use, kafka_outage)
        _uses(request.node)["kafka"] = use
        yield cluster
        del _uses(request.node)["kafka"]
    finally:
        cluster.close()


@pytest.fixture
def async_kafka(kafka: Cluster) -> AsyncCluster:
    """The cluster of the `kafka` fixture, with coroutines that do not block the event loop."""
    from tribunal_kafka import AsyncCluster

    return AsyncCluster(kafka)


@pytest.fixture(scope="module")
def shared_kafka(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """One simulated Kafka cluster for all tests of a module. A test fails if the verdict has a new failure."""
    with _start(request) as cluster:
        yield cluster


def _start(request: pytest.FixtureRequest) -> Cluster:
    from tribunal_kafka import Cluster, ClusterWarning, TribunalError

    try:
        return Cluster.start(**_cluster_options(request))
    except (TribunalError, ClusterWarning, TypeError, ValueError) as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None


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


def _uses(item: pytest.Item) -> dict[str, ClusterUse]:
    return item.stash.setdefault(_USES, {})


def _prepare_outage(item: pytest.Item, use: ClusterUse, name: str) -> None:
    marker = item.get_closest_marker("kafka_outages")
    topic = marker.kwargs.get("topic") if marker else None
    is_optional = marker is not None and "all" in marker.args and name not in marker.args
    use.prepare_outage(name, topic, optional=is_optional)


def _use_shared(item: pytest.Item, fixture: str) -> ClusterUse | None:
    """Starts the test's use of a fixture's cluster. Returns `None` if the fixture has not provided a cluster."""
    uses = _uses(item)
    # If no module has imported the client, a project's fixture cannot have provided a cluster.
    if fixture not in uses and "tribunal_kafka" in sys.modules:
        from tribunal_kafka import AsyncCluster, Cluster
        from tribunal_kafka._use import ClusterUse

        value = getattr(item, "funcargs", {}).get(fixture)
        cluster = value.sync if isinstance(value, AsyncCluster) else value
        if isinstance(cluster, Cluster) and all(use.cluster is not cluster for use in uses.values()):
            uses[fixture] = ClusterUse(cluster, item.nodeid, is_shared=True)
    return uses.get(fixture)


def pytest_fixture_setup(request: pytest.FixtureRequest) -> None:
    """Starts the use of a shared cluster before the first function-scoped fixture, which belongs to the test."""
    if request.scope == "function":
        _use_shared(request.node, "shared_kafka")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None, Result[None], None]:
    outcome = yield
    if outcome.excinfo is None:
        try:
            _prepare_shared(item)
        except (Exception, pytest.fail.Exception) as error:
            outcome.force_exception(error)


def _prepare_shared(item: pytest.Item) -> None:
    """Applies the test's markers to a cluster that the plugin's `kafka` fixture did not start."""
    has_new_cluster = "kafka" in _uses(item)
    use = _use_shared(item, "shared_kafka")
    if has_new_cluster:
        return
    if use is not None:
        _apply_allowances(item, use.cluster)
    if item.get_closest_marker("kafka_outages") is None:
        return
    use = _use_shared(item, "kafka") or use
    callspec = getattr(item, "callspec", None)
    outage = callspec.params.get("kafka_outage") if callspec else None
    if outage is None:
        pytest.fail(f"pytest cannot repeat {item.name}, so the marker kafka_outages has no effect", pytrace=False)
    if use is None:
        problem = "its fixture `kafka` or `shared_kafka` does not provide a tribunal_kafka.Cluster"
        pytest.fail(f"{item.name} has the marker kafka_outages, but {problem}", pytrace=False)
    _prepare_outage(item, use, outage)


def _apply_allowances(item: pytest.Item, cluster: Cluster) -> None:
    from tribunal_kafka._options import as_list

    for node, marker in item.iter_markers_with_node("kafka"):
        if not isinstance(node, pytest.Module) and (marker.args or set(marker.kwargs) - {"allow"}):
            advice = "Move the other options to the module's `pytestmark`, or use the fixture `kafka`"
            pytest.fail(f"{item.name} shares its cluster, so its marker can set only `allow`. {advice}.", pytrace=False)
        cluster.allow(*as_list(marker.kwargs.get("allow", ())))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, Result[None], None]:
    """Checks the verdict as part of the test, because a failure during teardown would leave the test marked passed."""
    outcome = yield
    if not _uses(item) or outcome.excinfo is not None:
        return
    from tribunal_kafka import TribunalError

    try:
        skip_reasons = [use.check() for use in _uses(item).values()]
    except TribunalError as error:
        failure = item.stash[_VERDICT_FAILURE] = pytest.fail.Exception(str(error), pytrace=False)
        outcome.force_exception(failure)
        return
    for reason in filter(None, skip_reasons):
        skip = pytest.skip.Exception(reason)
        skip._use_item_location = True  # the summary then names the test instead of a line in pluggy
        outcome.force_exception(skip)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown(item: pytest.Item) -> None:
    """Ends the use of shared clusters before the fixtures are torn down, because the last test closes its cluster."""
    uses = _uses(item)
    for fixture, use in list(uses.items()):
        if use.is_shared:
            del uses[fixture]
            use.end()


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, Result[pytest.TestReport], None]:
    """Saves the trace and attaches the cluster's report if the test or one of its fixtures failed by itself."""
    outcome = yield
    if call.excinfo is None or call.excinfo.value is item.stash.get(_VERDICT_FAILURE, None):
        return
    report = outcome.get_result()
    if not report.failed:
        return
    for use in _uses(item).values():
        # Unlike a section of the report, a section of the failure appears in JUnit XML and with `--show-capture=no`.
        if add_section := getattr(report.longrepr, "addsection", None):
            add_section("Kafka cluster", use.explain())
        else:
            report.sections.append(("Kafka cluster", use.explain()))
