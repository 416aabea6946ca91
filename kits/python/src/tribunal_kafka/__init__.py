"""A simulated Kafka cluster for tests.

`Cluster` starts the `tribunal` program and controls it, and `AsyncCluster` offers the same operations to asyncio code.
`simulate` tests a command in simulated time.
The pytest fixtures are in the separate package `pytest_tribunal_kafka`, which pytest loads automatically.
"""

from ._application import Application
from ._asyncio import AsyncApplication, AsyncCluster
from ._cluster import Cluster
from ._errors import (
    ClusterStoppedError,
    ClusterWarning,
    ProgramError,
    RequestError,
    TribunalError,
    VerdictError,
    WaitTimeoutError,
)
from ._input import InputRecord
from ._model import (
    Broker,
    Failure,
    Fault,
    Group,
    GroupOffset,
    Header,
    Incident,
    Instance,
    Member,
    OutageResult,
    Partition,
    Record,
    RecordPosition,
    TopicPartition,
    Verdict,
)
from ._options import ClusterOptions, Duration
from ._outages import ALL_OUTAGES, STANDARD_OUTAGES
from ._program import find_program
from ._simulation import simulate

__all__ = [
    "ALL_OUTAGES",
    "STANDARD_OUTAGES",
    "Application",
    "AsyncApplication",
    "AsyncCluster",
    "Broker",
    "Cluster",
    "ClusterOptions",
    "ClusterStoppedError",
    "ClusterWarning",
    "Duration",
    "Failure",
    "Fault",
    "Group",
    "GroupOffset",
    "Header",
    "Incident",
    "InputRecord",
    "Instance",
    "Member",
    "OutageResult",
    "Partition",
    "ProgramError",
    "Record",
    "RecordPosition",
    "RequestError",
    "TopicPartition",
    "TribunalError",
    "Verdict",
    "VerdictError",
    "WaitTimeoutError",
    "find_program",
    "simulate",
]
