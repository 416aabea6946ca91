"""The synchronous client of a cluster."""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import sys
import warnings
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal

from ._application import Application
from ._control import Control
from ._credentials import as_keywords
from ._errors import (
    ClusterStoppedError,
    ClusterWarning,
    ProgramError,
    RequestError,
    TribunalError,
    VerdictError,
)
from ._input import Inputs, batches
from ._model import Broker, Fault, Group, Json, Partition, Record, RecordPosition, Verdict
from ._options import ClusterOptions, Config, Duration, StrPath, as_list, check_names, milliseconds
from ._program import REMEDY, find_program
from ._server import Server

if TYPE_CHECKING:
    from typing_extensions import Unpack

API_VERSION = 1

Target = str | Sequence[str]
"""A process such as `b1`, a role such as `leader(orders-0)`, or several of them."""


@dataclass
class _Requirements:
    """The problems that the verdict accepts, and the results that it expects."""

    allowed: list[str]
    counts: dict[str, int] = field(default_factory=dict)
    each: list[dict[str, str]] = field(default_factory=list)
    last_values: dict[str, dict[str, str]] = field(default_factory=dict)
    within_ms: int | None = None


class Cluster:
    """A simulated Kafka cluster, created with `Cluster.start` or `Cluster.attach`. All methods are thread-safe.

    Leaving a `with` block stops the applications, checks the verdict and closes the cluster. The fault methods take an
    optional event in `after`, such as `50 records in orders`. Without one, the fault fires before the method returns.
    """

    bootstrap_servers: str
    """The value for a client's `bootstrap.servers` setting."""
    seed: str
    """The seed of the cluster's random choices."""
    version: str
    """The version of the `tribunal` program."""
    standard_outages: tuple[str, ...]
    """The names of the program's standard set of outages."""
    all_outages: tuple[str, ...]
    """The names of all outages of the program."""
    warnings: tuple[str, ...]
    """The warnings from the start of the cluster, such as settings that have no effect."""

    def __init__(self, address: str, token: str | None, server: Server | None, options: ClusterOptions) -> None:
        self._server = server
        self._control = Control(address, token, milliseconds(options.get("request_timeout", 120)) / 1000)
        self._is_strict = options.get("strict", False)
        self._has_token = token is not None
        self._requirements = _Requirements(as_list(options.get("allow", ())))
        self._applications: list[Application] = []
        self._has_partial_verdicts = False
        directory = options.get("trace_dir") or os.environ.get("TRIBUNAL_TRACE_DIR") or "tribunal-traces"
        self._trace = Path(directory).absolute() / _trace_file_name(options.get("name", "cluster"))
        try:
            hello = self._control.request({"op": "hello", "api": API_VERSION})
            self.bootstrap_servers = hello["bootstrap_servers"]
            self.seed = hello["seed"]
            self.version = hello["version"]
            self.standard_outages = tuple(hello["outages"])
            self.all_outages = tuple(hello.get("all_outages", ()))
            self.warnings = tuple(hello.get("warnings", ()))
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
        server = Server(find_program(options.get("program")), options, timeout)
        with contextlib.ExitStack() as on_error:
            on_error.callback(server.stop)
            token = server.credentials.control_token() if server.credentials else None
            cluster = cls(server.control_address, token, server, options)
            on_error.callback(cluster.close)
            for warning in cluster.warnings:
                warnings.warn(ClusterWarning(warning), stacklevel=2)
            on_error.pop_all()
        return cluster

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

    def client_config(self, user: str | None = None) -> dict[str, Any]:
        """Returns the address and the security settings for confluent-kafka, by default for the first of `users`."""
        if self._server and self._server.credentials:
            return self._server.credentials.client_config(user)
        if self._has_token:
            raise ValueError("the kit has no credentials for an attached cluster. Read the file in KAFKA_CLIENT_CONF.")
        if user is not None:
            raise ValueError(f"there are no client settings for the user {user!r}. Set the option `users`.")
        return {"bootstrap.servers": self.bootstrap_servers}

    def client_kwargs(self, user: str | None = None) -> dict[str, Any]:
        """Like `client_config`, but returns keyword arguments for kafka-python and aiokafka."""
        return as_keywords(self.client_config(user))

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

    def produce(self, topic: str, *records: Inputs, timeout: Duration = 30) -> list[RecordPosition]:
        """Writes the test's input, which starts no outage and is exempt from response faults and random faults.

        A record is a value, a `(key, value)` tuple or an `InputRecord`. An argument can also be a list of records or a
        mapping from keys to values.
        """
        positions = []
        for batch in batches(records):
            response = self._request("produce", topic=topic, records=batch, timeout_ms=milliseconds(timeout))
            positions += [RecordPosition(item["partition"], item["offset"]) for item in response["records"]]
        return positions

    def run(
        self,
        command: str | Sequence[StrPath],
        instances: int = 1,
        *,
        env: Mapping[str, str] | None = None,
        directory: StrPath = ".",
        name: str = "app",
        restart_on_failure: bool = False,
    ) -> Application:
        """Starts instances of an application, named `app1`, `app2` and so on. Faults and outages can target them.

        A command in a string is split into arguments as in a POSIX shell, but no shell runs it.
        """
        arguments = shlex.split(command) if isinstance(command, str) else [os.fspath(item) for item in command]
        response = self._request(
            "run",
            command=arguments,
            run_token=self._server.run_token if self._server else os.environ.get("TRIBUNAL_RUN_TOKEN", ""),
            instances=instances,
            name=name,
            # The instances inherit the server's environment, whose PATH lacks the virtual environment.
            env={"PATH": os.environ.get("PATH", os.defpath), **(env or {})},
            directory=str(Path(directory).absolute()),
            restart_on_failure=restart_on_failure,
        )
        application = Application(self._request, name, response)
        self._applications.append(application)
        return application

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

    def outage(self, name: str, topic: str | None = None, *, optional: bool = False) -> None:
        """Prepares an outage, such as `leader-crash`. Unless it is optional, it must hit the application."""
        self._request("outage", name=name, topic=topic, optional=optional or None)

    def command(self, line: str) -> str:
        """Runs a command of `tribunal shell` and returns its output."""
        return str(self._request("command", line=line)["text"])

    def allow(self, *problems: str) -> None:
        """Makes the verdict accept these kinds of problems, such as `duplicates`."""
        self._requirements.allowed.extend(problems)

    def expect_count(self, topic: str, count: int) -> None:
        """Makes the verdict require exactly `count` records in a topic."""
        self._requirements.counts[topic] = count

    def expect_each(self, input_topic: str, output_topic: str) -> None:
        """Makes the verdict require one record in `output_topic` for each record in `input_topic`.

        From now on, outages ignore the writes to `input_topic`, unless an earlier call named it as an output.
        """
        self._requirements.each.append({"from": input_topic, "to": output_topic})
        self._send_input_topics()

    def expect_last_values(self, topic: str, values: Mapping[str, str]) -> None:
        """Makes the verdict require these last values for the keys of a topic."""
        self._requirements.last_values.setdefault(topic, {}).update(values)

    def expect_within(self, limit: Duration) -> None:
        """Makes the verdict fail if a write or a consumer group waits longer than `limit`."""
        self._requirements.within_ms = milliseconds(limit)

    def verdict(self) -> Verdict:
        """Returns the verdict so far. A failed verdict raises no error and saves no trace."""
        return self._verdict()

    def check(self) -> Verdict:
        """Returns the verdict so far, or saves the trace and raises `VerdictError` unless the verdict passes."""
        return self._passing_verdict(only_new=False)

    def explain(self) -> str:
        """Saves the trace and returns the report, for a test that has already failed. Never raises `TribunalError`."""
        return self._explain(only_new=False)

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
                self._stop_applications()
                # If the pytest plugin has checked the cluster after each test, those failures are already reported.
                self._passing_verdict(only_new=self._has_partial_verdicts)
            elif isinstance(error, Exception) and not isinstance(error, VerdictError):
                if sys.version_info >= (3, 11):
                    error.add_note(self.explain())
                else:
                    print(self.explain(), file=sys.stderr)
        finally:
            self.close()

    def __repr__(self) -> str:
        return f"<Cluster {self.bootstrap_servers}, seed {self.seed}>"

    def _send_input_topics(self) -> None:
        each = self._requirements.each
        for topic in {pair["from"] for pair in each} - {pair["to"] for pair in each}:
            self._request("input-topic", topic=topic)

    def _stop_applications(self, keep: Sequence[Application] = ()) -> None:
        for application in [application for application in self._applications if application not in keep]:
            application.stop()
            self._applications.remove(application)

    def _passing_verdict(self, *, only_new: bool) -> Verdict:
        verdict = self._verdict(only_new=only_new, trace=str(self._trace))
        if not verdict.passed:
            error = VerdictError(self._with_log(verdict.report))
            error.verdict = verdict
            raise error
        return verdict

    def _explain(self, *, only_new: bool) -> str:
        try:
            return self._with_log(self._verdict(only_new=only_new, trace=str(self._trace), keep_trace=True).report)
        except TribunalError as error:
            return f"There is no verdict: {error}"

    def _name_trace(self, name: str) -> None:
        self._trace = self._trace.with_name(_trace_file_name(name))

    def _verdict(self, *, only_new: bool = False, **keys: Any) -> Verdict:
        self._has_partial_verdicts |= only_new
        requirements = self._requirements
        response = self._request(
            "verdict",
            fixture=None if self._is_strict else True,
            allow=requirements.allowed or None,
            count=requirements.counts or None,
            each=requirements.each or None,
            expect=requirements.last_values or None,
            within_ms=requirements.within_ms,
            only_new=only_new or None,
            private_trace="trace" in keys or None,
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
