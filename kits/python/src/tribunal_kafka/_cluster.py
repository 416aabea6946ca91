"""The synchronous client of a cluster."""

from __future__ import annotations

import os
import re
import sys
import warnings
from collections.abc import Mapping, Sequence
from datetime import timedelta
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal

from ._control import Control
from ._errors import ClusterStoppedError, NoVerdictWarning, ProgramError, RequestError, TribunalError, VerdictError
from ._model import Broker, Fault, Group, Json, Partition, Record, Verdict
from ._options import ClusterOptions, Config, Duration, as_list, check_names, milliseconds, serve_arguments
from ._program import REMEDY, find_program
from ._server import Server

if TYPE_CHECKING:
    from typing_extensions import Unpack

API_VERSION = 1

STANDARD_OUTAGES = ("leader-crash", "isolated-leader", "lost-response", "rejected-write")
"""The names of the standard set of outages. pytest needs them during collection, before any cluster runs."""

Target = str | Sequence[str]
"""A process such as `b1`, a role such as `leader(orders-0)`, or several of them."""


class Cluster:
    """A simulated Kafka cluster, created with `Cluster.start` or `Cluster.attach`. All methods are thread-safe.

    Leaving a `with` block checks the verdict and closes the cluster. The fault methods take an optional event in
    `after`, such as `50 records in orders`. Without an event, the fault fires before the method returns.
    """

    bootstrap_servers: str
    """The value for a client's `bootstrap.servers` setting."""
    seed: str
    """The seed of the cluster's random choices."""
    version: str
    """The version of the `tribunal` program."""
    standard_outages: tuple[str, ...]
    """The names of the program's standard set of outages."""

    def __init__(self, address: str, token: str | None, server: Server | None, options: ClusterOptions) -> None:
        self._server = server
        self._control = Control(address, token, milliseconds(options.get("request_timeout", 120)) / 1000)
        self._is_strict = options.get("strict", False)
        self._allowed = as_list(options.get("allow", ()))
        self._counts: dict[str, int] = {}
        self._each: list[dict[str, str]] = []
        self._last_values: dict[str, dict[str, str]] = {}
        self._within_ms: int | None = None
        directory = options.get("trace_dir") or os.environ.get("TRIBUNAL_TRACE_DIR") or "tribunal-traces"
        self._trace = Path(directory).absolute() / _trace_file_name(options.get("name", "cluster"))
        try:
            hello = self._control.request({"op": "hello", "api": API_VERSION})
            self.bootstrap_servers = hello["bootstrap_servers"]
            self.seed = hello["seed"]
            self.version = hello["version"]
            self.standard_outages = tuple(hello["outages"])
        except (OSError, RequestError, KeyError) as error:
            self._control.close()
            advice = REMEDY if server else "Check the address and the token, and that the cluster is running."
            peer = server.program if server else address
            raise ProgramError(f"cannot use control API version {API_VERSION} of {peer}: {error}. {advice}") from None

    @classmethod
    def start(cls, **options: Unpack[ClusterOptions]) -> Cluster:
        """Starts a cluster in a child process, which exits when this process does. Raises `ProgramError` on failure."""
        check_names(options)
        timeout = milliseconds(options.get("startup_timeout", 30)) / 1000
        server = Server(find_program(options.get("program")), serve_arguments(options), timeout)
        try:
            return cls(server.control_address, None, server, options)
        except BaseException:
            server.stop()
            raise

    @classmethod
    def attach(cls, address: str | None = None, token: str | None = None) -> Cluster:
        """Connects to a running cluster, by default the one that `tribunal test` started for this process."""
        if address is None:
            address = os.environ.get("TRIBUNAL_CONTROL")
            token = token or os.environ.get("TRIBUNAL_CONTROL_TOKEN")
        if not address:
            raise ProgramError(
                "TRIBUNAL_CONTROL is not set. Run this program with `tribunal test`, or pass an address."
            )
        return cls(address, token, None, {})

    @property
    def pid(self) -> int | None:
        """The ID of the cluster's process, or `None` for an attached cluster."""
        return self._server.pid if self._server else None

    def create_topic(
        self,
        topic: str,
        partitions: int | None = None,
        replication_factor: int | None = None,
        config: Config | None = None,
    ) -> None:
        """Creates a topic, and returns when every broker knows the topic."""
        settings = None if config is None else dict(config)
        self._request(
            "create-topic", topic=topic, partitions=partitions, replication_factor=replication_factor, config=settings
        )

    def records(
        self,
        topic: str,
        partition: int | None = None,
        *,
        isolation: Literal["read_committed", "read_uncommitted"] | None = None,
    ) -> list[Record]:
        """Returns the records below the high watermark, by partition and offset. The default is `read_committed`."""
        response = self._request("records", topic=topic, partition=partition, isolation=isolation)
        return [Record.from_json(record) for record in response["records"]]

    def topics(self) -> list[str]:
        """Returns the names of all topics except the internal ones."""
        return list(self._request("topics")["topics"])

    def partitions(self, topic: str) -> list[Partition]:
        """Returns the leader, replicas and offsets of each partition of a topic."""
        return [Partition.from_json(item) for item in self._request("partitions", topic=topic)["partitions"]]

    def brokers(self) -> list[Broker]:
        """Returns all brokers, including those that are down."""
        return [Broker.from_json(broker) for broker in self._request("brokers")["brokers"]]

    def groups(self) -> list[str]:
        """Returns the IDs of all consumer groups."""
        return list(self._request("groups")["groups"])

    def group(self, group: str) -> Group:
        """Returns the state, members, committed offsets and lag of a consumer group."""
        return Group.from_json(self._request("group", group=group)["group"])

    def wait(self, until: str, timeout: Duration = 30) -> None:
        """Waits for a condition such as `group packers has no lag`, or raises `WaitTimeoutError`."""
        self._request("wait", until=until, timeout_ms=milliseconds(timeout))

    def crash(self, target: Target, *, after: str | None = None, restart_after: Duration | None = None) -> Fault:
        """Kills a process. Data that the process has written survives."""
        return self.fault(crash=target, after=after, restart_after=_duration(restart_after))

    def power_off(self, target: Target, *, after: str | None = None, restart_after: Duration | None = None) -> Fault:
        """Powers off a server, which loses the data that it has not synced to disk."""
        return self.fault(power_off=target, after=after, restart_after=_duration(restart_after))

    def shutdown(self, target: Target, *, after: str | None = None, restart_after: Duration | None = None) -> Fault:
        """Performs a controlled shutdown, which first moves leadership to other brokers."""
        return self.fault(shutdown=target, after=after, restart_after=_duration(restart_after))

    def restart(self, target: Target, *, after: str | None = None) -> Fault:
        """Restarts a process that is down."""
        return self.fault(restart=target, after=after)

    def pause(self, target: Target, *, after: str | None = None, resume_after: Duration | None = None) -> Fault:
        """Suspends a process until `resume_after` has passed or `heal` is called."""
        return self.fault(pause=target, after=after, resume_after=_duration(resume_after))

    def cut(
        self,
        side: Target,
        other_side: Target,
        *,
        one_way: bool = False,
        after: str | None = None,
        heal_after: Duration | None = None,
    ) -> Fault:
        """Creates a network partition. With `one_way`, only the messages from `side` to `other_side` are dropped."""
        sides = [side, other_side]
        return self.fault(cut=sides, one_way=one_way or None, after=after, heal_after=_duration(heal_after))

    def delay(
        self,
        sender: Target,
        receiver: Target,
        by: Duration,
        *,
        after: str | None = None,
        heal_after: Duration | None = None,
    ) -> Fault:
        """Delays the messages from `sender` to `receiver`."""
        link = {"from": sender, "to": receiver, "by": _duration(by)}
        return self.fault(delay=link, after=after, heal_after=_duration(heal_after))

    def response_fault(self, rule: str, *, after: str | None = None, heal_after: Duration | None = None) -> Fault:
        """Drops, delays or rejects responses according to a rule such as `Produce=drop,topic=orders`."""
        return self.fault(response=rule, after=after, heal_after=_duration(heal_after))

    def fault(self, keys: Mapping[str, Any] | None = None, /, **keywords: Any) -> Fault:
        """Injects a fault with the keys of a scenario's `[[faults]]` table. In keywords, `_` stands for `-`."""
        fault = {**(keys or {}), **{name.replace("_", "-"): value for name, value in keywords.items()}}
        return Fault.from_json(self._request("fault", fault=_fault_json(fault)))

    def heal(self, fault: Fault | None = None) -> None:
        """Ends one pause or link fault, or all of them. A crashed broker needs `restart` instead."""
        self._request("heal", id=None if fault is None else fault.id)

    def outage(self, name: str, topic: str | None = None) -> None:
        """Prepares a named outage, such as `leader-crash`, which fires at a client's next matching request."""
        self._request("outage", name=name, topic=topic)

    def command(self, line: str) -> str:
        """Runs a command of `tribunal shell` and returns its output."""
        return str(self._request("command", line=line)["text"])

    def allow(self, *problems: str) -> None:
        """Makes the verdict accept these kinds of problems, such as `duplicates`."""
        self._allowed.extend(problems)

    def expect_count(self, topic: str, count: int) -> None:
        """Makes the verdict require exactly `count` records in a topic."""
        self._counts[topic] = count

    def expect_each(self, input_topic: str, output_topic: str) -> None:
        """Makes the verdict require one record in `output_topic` for each record in `input_topic`."""
        self._each.append({"from": input_topic, "to": output_topic})

    def expect_last_values(self, topic: str, values: Mapping[str, str]) -> None:
        """Makes the verdict require these last values for the keys of a topic."""
        self._last_values.setdefault(topic, {}).update(values)

    def expect_within(self, limit: Duration) -> None:
        """Makes the verdict fail if a write or a consumer group waits longer than `limit`."""
        self._within_ms = milliseconds(limit)

    def verdict(self) -> Verdict:
        """Returns the verdict so far. A failed verdict raises no error and saves no trace."""
        return self._verdict()

    def check(self) -> Verdict:
        """Returns the verdict so far, or saves the trace and raises `VerdictError` if the verdict fails."""
        verdict = self._verdict(trace=str(self._trace))
        if not verdict.passed:
            error = VerdictError(self._with_log(verdict.report))
            error.verdict = verdict
            raise error
        if verdict.status == "no-verdict":
            warnings.warn(NoVerdictWarning(verdict.report), stacklevel=2)
        return verdict

    def explain(self) -> str:
        """Saves the trace and returns the report, for a test that has already failed. Never raises `TribunalError`."""
        try:
            return self._with_log(self._verdict(trace=str(self._trace), keep_trace=True).report)
        except TribunalError as error:
            return f"There is no verdict: {error}"

    def close(self) -> None:
        """Stops the cluster without checking the verdict. An attached cluster keeps running."""
        self._control.close()
        if self._server:
            self._server.stop()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        try:
            if error is None:
                self.check()
            elif isinstance(error, Exception) and not isinstance(error, VerdictError):
                if sys.version_info >= (3, 11):
                    error.add_note(self.explain())
                else:
                    print(self.explain(), file=sys.stderr)
        finally:
            self.close()

    def __repr__(self) -> str:
        return f"<Cluster {self.bootstrap_servers}, seed {self.seed}>"

    def _verdict(self, **keys: Any) -> Verdict:
        response = self._request(
            "verdict",
            fixture=None if self._is_strict else True,
            allow=self._allowed or None,
            count=self._counts or None,
            each=self._each or None,
            expect=self._last_values or None,
            within_ms=self._within_ms,
            **keys,
        )
        return Verdict.from_json(response)

    def _request(self, op: str, **keys: Any) -> Json:
        try:
            return self._control.request({"op": op, **keys}, keys.get("timeout_ms", 0) / 1000)
        except OSError as error:
            if isinstance(error, RequestError):  # `WaitTimeoutError` is also an `OSError`
                raise
            status = self._server.exit_status() if self._server else None
            if status is not None:
                reason = f"its process exited with status {status}. To stop a broker, use `crash` or `shutdown`"
            elif isinstance(error, TimeoutError):
                reason = "the request timed out. If the machine is slow, raise `request_timeout`"
            else:
                reason = f"{error}. Check that the cluster is still running"
            raise ClusterStoppedError(self._with_log(f"the cluster did not respond to `{op}`: {reason}.")) from None

    def _with_log(self, text: str) -> str:
        log = self._server.log() if self._server else ""
        return f"Standard error of tribunal:\n{log}\n\n{text.rstrip()}" if log else text.rstrip()


def _duration(duration: Duration | None) -> str | None:
    return duration if duration is None or isinstance(duration, str) else f"{milliseconds(duration)}ms"


def _fault_json(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {key: _fault_json(item) for key, item in value.items() if item is not None}
    return _duration(value) if isinstance(value, timedelta) else value


def _trace_file_name(name: str) -> str:
    """Returns a name that needs no quoting in a shell. The random suffix separates parallel and repeated tests."""
    stem = re.sub(r"[^A-Za-z0-9_]+", "-", name)[-100:].strip("-") or "cluster"
    return f"{stem}-{os.urandom(4).hex()}.trace"
