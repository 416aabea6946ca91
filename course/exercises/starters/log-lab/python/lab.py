"""Connects a broker to Tribunal. You do not need to change this file.

`tribunal book lab-log` specifies the messages. The output of print() appears
in the Output panel of `tribunal watch`.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from typing import Any

Message = dict[str, Any]
Record = dict[str, Any]


def is_intact(record: Record) -> bool:
    """Returns whether a record's value matches its checksum."""
    return bool(sum(record["value"].encode()) == record["checksum"])


class Disk:
    """The broker's log and files. Only sync() protects a change from a power failure."""

    def __init__(self, contents: Message, actions: list[Message]) -> None:
        # Read these fields directly, but change them only through the methods.
        self.start: int = contents["start"]
        self.records: list[Record] = contents["records"]
        self.files: dict[str, Any] = contents["files"]
        self._actions = actions

    @property
    def end(self) -> int:
        """The log end offset, which is the offset of the next record."""
        return self.start + len(self.records)

    def read(self, first: int, end: int) -> list[Record]:
        """Returns the records from the offset `first` up to, but not including, `end`."""
        return self.records[max(first - self.start, 0) : max(end - self.start, 0)]

    def append(self, record: Record) -> None:
        """Appends a record, whose "offset" must be the log end offset."""
        self.records.append(dict(record))
        self._actions.append({"type": "append", "records": [dict(record)]})

    def truncate(self, offset: int) -> None:
        """Removes the records at and above an offset."""
        self.records = self.read(self.start, offset)
        self._actions.append({"type": "truncate", "offset": offset})

    def delete_before(self, offset: int) -> None:
        """Removes the records below an offset. If the offset is beyond the end, the log restarts there."""
        self.records = self.read(offset, self.end)
        self.start = max(self.start, offset)
        self._actions.append({"type": "delete", "offset": offset})

    def write_file(self, name: str, value: Any) -> None:
        """Replaces a small file with a JSON value."""
        self.files[name] = value
        self._actions.append({"type": "write", "name": name, "value": value})

    def sync(self) -> None:
        """Makes all earlier changes durable."""
        self._actions.append({"type": "sync"})


class Node:
    """The base class of a broker. Tribunal creates a new object at each start and restart."""

    def __init__(self, start: Message) -> None:
        self.actions: list[Message] = []
        self.name: str = start["broker"]
        self.config: dict[str, Any] = start["config"]
        self.disk = Disk(start["disk"], self.actions)
        # The simulated time in milliseconds.
        self.now: int = start["now"]

    def send(self, to: str, body: Message) -> None:
        """Sends a message to a broker, a client or "controller"."""
        self.actions.append({"type": "send", "to": to, "body": body})

    def set_timer(self, name: str, after: int) -> None:
        """Calls on_timer once, after this many milliseconds. An earlier timer with this name is canceled."""
        self.actions.append({"type": "timer", "name": name, "after": after})

    def on_start(self) -> None:
        """Called before the first message."""

    def on_message(self, sender: str, body: Message) -> None:
        """Called for each message that arrives."""

    def on_timer(self, name: str) -> None:
        """Called when a timer expires."""


def run(create: Callable[[Message], Node]) -> None:
    """Replies to each line of standard input with one line of actions."""
    replies, sys.stdout = sys.stdout, sys.stderr
    for line in sys.stdin:
        event = json.loads(line)
        if event["type"] == "start":
            node = create(event)
        node.now = event["now"]
        if event["type"] == "start":
            node.on_start()
        elif event["type"] == "message":
            node.on_message(event["from"], event["body"])
        else:
            node.on_timer(event["name"])
        sys.stderr.flush()
        replies.write(json.dumps({"id": event["id"], "actions": node.actions}) + "\n")
        replies.flush()
        node.actions.clear()
