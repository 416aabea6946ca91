"""Your broker. Read lab.py for the methods that it can call."""

from __future__ import annotations

from lab import Message, Node, run


class Broker(Node):
    def on_start(self) -> None:
        # Create all of your state here, because a restart loses everything but self.disk.
        self.leader: str | None = None
        self.epoch = -1

    def on_message(self, sender: str, body: Message) -> None:
        if body["type"] == "metadata":
            self.leader, self.epoch = body["leader"], body["epoch"]
        elif body["type"] == "produce":
            self.on_produce(sender, body)
        elif body["type"] == "fetch":
            self.on_fetch(sender, body)

    def on_produce(self, client: str, request: Message) -> None:
        print("produce", request["record"]["value"])
        # Append the record, and respond with its offset instead of this error.
        self.send(client, {"type": "produce-response", "id": request["id"], "error": "UNKNOWN_SERVER_ERROR"})

    def on_fetch(self, client: str, request: Message) -> None:
        # Respond with the records from request["offset"] on.
        self.send(client, {"type": "fetch-response", "id": request["id"], "records": [], "high_watermark": 0})

    def on_timer(self, name: str) -> None:
        pass


run(Broker)
