"""The transport of the control API, which exchanges one JSON object per line."""

import contextlib
import json
import socket
import threading

from ._errors import ClusterStoppedError, RequestError, WaitTimeoutError
from ._model import Json

_CLOSED = "the cluster is closed. Close a cluster only after its last use, and let a fixture close its own cluster."


class Control:
    """A thread-safe client. Each concurrent request has a separate connection, so a `wait` delays no other request."""

    def __init__(self, address: str, token: str | None, timeout: float) -> None:
        self._address = address
        self._token = token
        self._timeout = timeout
        self._lock = threading.Lock()
        self._idle: list[socket.socket] = []
        self._busy: set[socket.socket] = set()
        self._is_closed = False

    def request(self, message: Json, extra_seconds: float = 0) -> Json:
        """Sends the keys of `message` that are not `None`. Raises `OSError` if no valid response arrives."""
        message = {key: value for key, value in {**message, "token": self._token}.items() if value is not None}
        request = json.dumps(message).encode() + b"\n"
        connection = self._acquire()
        is_reusable = False
        try:
            connection.settimeout(self._timeout + extra_seconds)
            connection.sendall(request)
            response = _read_response(connection)
            # The server closes the connection after some errors.
            is_reusable = response["ok"]
        except OSError:
            if self._is_closed:
                raise ClusterStoppedError(_CLOSED) from None
            raise
        finally:
            self._release(connection, is_reusable)
        if response["ok"]:
            return response
        code, text = response.get("error", "rejected"), response.get("text", "")
        if code == "timeout":
            raise WaitTimeoutError(text, code)
        raise RequestError(text, code)

    def close(self) -> None:
        """Closes all connections. Requests that are in progress raise `ClusterStoppedError`."""
        with self._lock:
            self._is_closed = True
            while self._idle:
                self._idle.pop().close()
            for connection in self._busy:
                with contextlib.suppress(OSError):
                    connection.shutdown(socket.SHUT_RDWR)

    def _acquire(self) -> socket.socket:
        with self._lock:
            if self._is_closed:
                raise ClusterStoppedError(_CLOSED)
            connection = self._idle.pop() if self._idle else self._connect()
            self._busy.add(connection)
            return connection

    def _release(self, connection: socket.socket, is_reusable: bool) -> None:
        with self._lock:
            self._busy.remove(connection)
            if is_reusable and not self._is_closed:
                self._idle.append(connection)
            else:
                connection.close()

    def _connect(self) -> socket.socket:
        host, _, port = self._address.rpartition(":")
        if port.isdecimal():
            connection = socket.create_connection((host or "127.0.0.1", int(port)), self._timeout)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return connection
        if not hasattr(socket, "AF_UNIX"):
            raise ConnectionError("expected an address of the form HOST:PORT")
        connection = socket.socket(socket.AF_UNIX)
        try:
            connection.settimeout(self._timeout)
            connection.connect(self._address)
        except OSError:
            connection.close()
            raise
        return connection


def _read_response(connection: socket.socket) -> Json:
    # The server sends nothing after a response, so a temporary buffer cannot consume part of the next one.
    with connection.makefile("rb") as stream:
        line = stream.readline()
    if not line.endswith(b"\n"):
        raise ConnectionError("the connection was closed")
    with contextlib.suppress(ValueError):
        response = json.loads(line)
        if isinstance(response, dict) and "ok" in response:
            return response
    raise ConnectionError(f"the response {line[:200]!r} is not part of the control API")
