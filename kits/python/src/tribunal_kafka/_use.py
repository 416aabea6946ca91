"""The part of a cluster's life that belongs to one test. The pytest plugin is built on this module."""

import contextlib
import copy

from ._cluster import Cluster
from ._errors import TribunalError


class ClusterUse:
    """One test's use of a cluster.

    If other tests share the cluster, the verdict covers only what is new. The expectations and applications that the
    test adds end with the test, whereas those that existed before the test remain.
    """

    def __init__(self, cluster: Cluster, test: str, *, is_shared: bool) -> None:
        self.cluster = cluster
        self.is_shared = is_shared
        self._earlier_requirements = copy.deepcopy(cluster._requirements)
        self._earlier_applications = list(cluster._applications) if is_shared else []
        self._earlier_trace = cluster._trace
        self._optional_outage: str | None = None
        self._has_verdict = False
        if is_shared:
            cluster._name_trace(test)

    def prepare_outage(self, name: str, topic: str | None, *, optional: bool) -> None:
        if self.is_shared:
            # The cluster may still be recovering from the previous test's outage.
            self.cluster.wait("cluster is healthy")
            # The previous test's verdict cleared the input topics, including those of the remaining expectations.
            self.cluster._send_input_topics()
        self.cluster.outage(name, topic, optional=optional)
        self._optional_outage = name if optional else None

    def check(self) -> str | None:
        """Stops the test's applications and checks the verdict. Returns the reason to skip the test, if any."""
        self.cluster._stop_applications(keep=self._earlier_applications)
        self._has_verdict = True
        verdict = self.cluster._passing_verdict(only_new=self.is_shared)
        if self._optional_outage is not None:
            results = [outage for outage in verdict.outages if outage.name == self._optional_outage]
            if not any(outage.hit for outage in results):
                return results[0].text if results else f"the outage {self._optional_outage} did not hit the application"
        return None

    def explain(self) -> str:
        """Saves the trace and returns the report, for a test that has failed by itself."""
        return self.cluster._explain(only_new=self.is_shared)

    def end(self) -> None:
        """Prepares a shared cluster for the next test, which must not inherit this test's problems."""
        added_allowances = self.cluster._requirements.allowed != self._earlier_requirements.allowed
        self.cluster._requirements = self._earlier_requirements
        self.cluster._trace = self._earlier_trace
        if added_allowances or not self._has_verdict:
            # If the cluster has stopped, the next test that uses it reports the error.
            with contextlib.suppress(TribunalError):
                self.cluster._stop_applications(keep=self._earlier_applications)
                # Later verdicts omit the failures of this verdict, including those that the test allowed.
                self.cluster._verdict(only_new=True)
