"""The exceptions and warnings of the package."""

from ._model import Verdict


class TribunalError(Exception):
    """The base class of the errors that a cluster raises."""


class ProgramError(TribunalError):
    """The `tribunal` program is missing or incompatible, or it could not start the cluster or run a simulation."""


class ClusterStoppedError(TribunalError):
    """The cluster was closed, or its process exited or stopped responding."""


class RequestError(TribunalError):
    """The cluster rejected a request. `code` is the error code of the control API, such as `unknown-topic`."""

    def __init__(self, message: str, code: str = "rejected") -> None:
        super().__init__(message)
        self.code = code


class WaitTimeoutError(RequestError, TimeoutError):
    """The condition of a `wait` did not hold in time. The message describes the last state."""


class VerdictError(TribunalError, AssertionError):
    """The verdict failed. This error is an `AssertionError`, so test frameworks report it as a test failure."""

    verdict: Verdict


class ClusterWarning(UserWarning):
    """The cluster started with a warning, for example because one of its settings has no effect."""
