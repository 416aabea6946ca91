"""The options of a cluster, and their translation into arguments of `tribunal serve`."""

import difflib
import os
import re
from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import TypedDict

Duration = float | timedelta | str
"""A number of seconds, a `timedelta`, or text such as `500ms` or `2s`."""

Config = Mapping[str, str | int | float | bool]
StrPath = str | os.PathLike[str]

_MILLISECONDS_PER_UNIT = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000}


class ClusterOptions(TypedDict, total=False):
    """The keyword arguments of `Cluster.start` and of the `kafka` marker."""

    brokers: int
    """The number of brokers. The default is 3."""
    first_broker_id: int
    """The ID of the first broker, which is 0 or 1. The default is 1."""
    config: Config
    """Broker settings, with Kafka's keys."""
    topics: Mapping[str, int] | Sequence[str]
    """The initial topics, as a mapping from names to partition counts or as `NAME[:PARTITIONS[:REPLICAS]]` items."""
    scenario: StrPath
    """A scenario that defines the cluster."""
    seed: int | str
    """The seed for the cluster's random choices."""
    port: int
    """The port of the first broker. By default, the brokers listen on free ports."""
    host: str
    """The address on which the brokers listen. The default is 127.0.0.1."""
    advertise: str
    """The `HOST:PORT` that the first broker gives to clients, or a comma-separated list for all brokers."""
    tls: bool
    """Whether the brokers use TLS. `Cluster.client_config` returns the settings for a client."""
    mtls: bool
    """Whether the brokers use TLS and authenticate the users with client certificates instead of passwords."""
    users: Sequence[str]
    """The names of super users, which authenticate with SASL unless `mtls` is set."""
    program: StrPath
    """The path of the `tribunal` program. The default is `TRIBUNAL_PROGRAM`, or else the program in this package."""
    allow: Sequence[str]
    """The kinds of problems that the verdict accepts, such as `duplicates`."""
    strict: bool
    """Whether the verdict also fails for `unread`, `scattered` and `idle`, as in `tribunal test`."""
    trace_dir: StrPath
    """The directory for the traces of failed tests. The default is `TRIBUNAL_TRACE_DIR`, or else `tribunal-traces`."""
    name: str
    """The first part of the file name of a trace."""
    startup_timeout: Duration
    """How long the program may take to start. The default is 30 seconds."""
    request_timeout: Duration
    """How long a response may take, in addition to the timeout of a `wait`. The default is 120 seconds."""


def check_names(options: ClusterOptions) -> None:
    """Raises `TypeError` for an unknown option, because nothing type-checks the arguments of a marker."""
    known = list(ClusterOptions.__annotations__)
    for name in options:
        if name not in known:
            similar = difflib.get_close_matches(name, known, n=1)
            advice = f"did you mean `{similar[0]}`?" if similar else f"the options are {', '.join(known)}"
            raise TypeError(f"unknown cluster option `{name}` ({advice})")


def milliseconds(duration: Duration) -> int:
    if isinstance(duration, timedelta):
        duration = duration.total_seconds()
    if isinstance(duration, str):
        if match := re.fullmatch(r"(\d+(?:\.\d+)?)(ms|s|m|h)", duration):
            return round(float(match[1]) * _MILLISECONDS_PER_UNIT[match[2]])
    elif 0 <= duration < float("inf"):
        return round(duration * 1000)
    raise ValueError(f"invalid duration {duration!r}: expected a number of seconds, or text such as '500ms' or '2s'")


def as_list(items: str | Sequence[str]) -> list[str]:
    """Treats a string as a single item instead of a sequence of characters."""
    return [items] if isinstance(items, str) else list(items)


def serve_arguments(options: ClusterOptions, security_arguments: Sequence[str]) -> list[str]:
    arguments = ["serve", "--fixture", *security_arguments]
    for name in ("brokers", "first_broker_id", "seed", "port", "advertise"):
        if (option := options.get(name)) is not None:
            arguments.append(f"--{name.replace('_', '-')}={option}")
    if (host := options.get("host")) is not None:
        arguments.append(f"--listen={host}")
    for key, value in options.get("config", {}).items():
        arguments.append(f"--config={key}={str(value).lower() if isinstance(value, bool) else value}")
    topics = options.get("topics", ())
    if isinstance(topics, Mapping):
        topics = [f"{topic}:{partitions}" for topic, partitions in topics.items()]
    arguments += [f"--topic={topic}" for topic in as_list(topics)]
    if scenario := options.get("scenario"):
        arguments += ["--", os.fspath(scenario)]
    return arguments
