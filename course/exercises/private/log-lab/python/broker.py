"""The reference solution for all stages of the log lab."""

from __future__ import annotations

from lab import Message, Node, Record, is_intact, run

NOT_LEADER = "NOT_LEADER_OR_FOLLOWER"


class Broker(Node):
    def on_start(self) -> None:
        damaged = [record["offset"] for record in self.disk.records if not is_intact(record)]
        if damaged:
            self.disk.truncate(damaged[0])
            self.disk.sync()
        self.leader: str | None = None
        self.epoch = -1
        self.version = -1
        self.isr: list[str] = []
        self.high_watermark: int = self.disk.start
        # The leader's state, which is valid for one epoch.
        self.proposal: list[str] | None = None
        self.follower_ends: dict[str, int] = {}
        self.caught_up_at: dict[str, int] = {}
        self.waiting: list[tuple[str, int, int]] = []
        self.set_timer("tick", self.config["fetch_interval_ms"])

    def is_leader(self) -> bool:
        return self.leader == self.name

    def on_message(self, sender: str, body: Message) -> None:
        handlers = {
            "metadata": self.on_metadata,
            "produce": self.on_produce,
            "fetch": self.on_fetch,
            "replica-fetch": self.on_replica_fetch,
            "replica-fetch-response": self.on_replica_fetch_response,
        }
        handlers[body["type"]](sender, body)

    def on_timer(self, name: str) -> None:
        self.set_timer("tick", self.config["fetch_interval_ms"])
        if self.is_leader():
            self.shrink_isr()
            self.send_proposal()
        else:
            self.fetch_from_leader()

    def on_metadata(self, sender: str, metadata: Message) -> None:
        if metadata["version"] <= self.version:
            return
        self.version, self.isr, self.proposal = metadata["version"], metadata["isr"], None
        if metadata["epoch"] != self.epoch:
            for client, request_id, _ in self.waiting:
                self.send(client, {"type": "produce-response", "id": request_id, "error": NOT_LEADER})
            self.leader, self.epoch, self.waiting = metadata["leader"], metadata["epoch"], []
            self.follower_ends = {}
            self.caught_up_at = dict.fromkeys(self.config["replicas"], self.now)
            print("epoch", self.epoch, "has the leader", self.leader)
        self.advance_high_watermark()

    def on_produce(self, client: str, request: Message) -> None:
        response, record = {"type": "produce-response", "id": request["id"]}, request["record"]
        if not self.is_leader():
            return self.send(client, {**response, "error": NOT_LEADER})
        if request["acks"] == "all" and len(self.isr) < self.config["min_insync_replicas"]:
            return self.send(client, {**response, "error": "NOT_ENOUGH_REPLICAS"})
        offset = self.disk.end
        if "producer" in record:
            offsets = self.offsets_by_sequence(record["producer"])
            if record["sequence"] in offsets:
                offset = offsets[record["sequence"]]
            elif record["sequence"] != max(offsets, default=-1) + 1:
                return self.send(client, {**response, "error": "OUT_OF_ORDER_SEQUENCE_NUMBER"})
        if offset == self.disk.end:
            self.disk.append({**record, "offset": offset, "epoch": self.epoch})
            self.disk.sync()
        if request["acks"] == "all":
            self.waiting.append((client, request["id"], offset))
        else:
            self.send(client, {**response, "offset": offset})
        return self.advance_high_watermark()

    def offsets_by_sequence(self, producer: str) -> dict[int, int]:
        return {record["sequence"]: record["offset"] for record in self.disk.records if record.get("producer") == producer}

    def on_fetch(self, client: str, request: Message) -> None:
        response, offset = {"type": "fetch-response", "id": request["id"]}, request["offset"]
        if self.leader != self.name:
            self.send(client, {**response, "error": NOT_LEADER})
        elif not self.disk.start <= offset <= self.disk.end:
            self.send(client, {**response, "error": "OFFSET_OUT_OF_RANGE", "log_start": self.disk.start})
        else:
            records = self.disk.read(offset, self.high_watermark)[: request["max_records"]]
            self.send(client, {**response, "records": records, "high_watermark": self.high_watermark})

    def advance_high_watermark(self) -> None:
        if not self.is_leader():
            return
        # The controller may already have accepted a proposal, so its members count too.
        members = self.isr + (self.proposal or [])
        ends = [self.follower_ends.get(member, 0) for member in members if member != self.name]
        self.high_watermark = max(self.high_watermark, min([self.disk.end, *ends]))
        for client, request_id, offset in self.waiting:
            if offset < self.high_watermark:
                is_safe = len(self.isr) >= self.config["min_insync_replicas"]
                result: Message = {"offset": offset} if is_safe else {"error": "NOT_ENOUGH_REPLICAS_AFTER_APPEND"}
                self.send(client, {"type": "produce-response", "id": request_id, **result})
        self.waiting = [entry for entry in self.waiting if entry[2] >= self.high_watermark]
        self.delete_before(self.high_watermark - self.config["retention_records"])

    def delete_before(self, offset: int) -> None:
        if offset > self.disk.start:
            self.disk.delete_before(offset)
            self.disk.sync()
            self.high_watermark = max(self.high_watermark, offset)

    def end_of_epoch(self, epoch: int) -> tuple[int, int]:
        """Returns the largest epoch in the log that does not exceed `epoch`, and its end offset."""
        records = [record for record in self.disk.records if record["epoch"] <= epoch]
        return (records[-1]["epoch"], records[-1]["offset"] + 1) if records else (-1, self.disk.start)

    def on_replica_fetch(self, follower: str, request: Message) -> None:
        if not self.is_leader() or request["epoch"] != self.epoch:
            return
        offset, last_epoch = request["offset"], request["last_epoch"]
        response = {"type": "replica-fetch-response", "epoch": self.epoch, "offset": offset}
        if offset < self.disk.start:
            return self.send(follower, {**response, "records": [], "log_start": self.disk.start})
        if last_epoch is not None:
            epoch, end = self.end_of_epoch(last_epoch)
            if epoch != last_epoch or end < offset:
                return self.send(follower, {**response, "diverging": [epoch, end]})
        self.follower_ends[follower] = offset
        if offset >= self.disk.end:
            self.caught_up_at[follower] = self.now
            if follower not in self.isr:
                self.propose([*self.isr, follower])
        self.advance_high_watermark()
        response.update(records=self.disk.read(offset, self.disk.end), high_watermark=self.high_watermark)
        return self.send(follower, {**response, "log_start": self.disk.start})

    def shrink_isr(self) -> None:
        oldest = self.now - self.config["replica_lag_ms"]
        in_sync = [member for member in self.isr if member == self.name or self.caught_up_at[member] >= oldest]
        if in_sync != self.isr:
            self.propose(in_sync)

    def propose(self, isr: list[str]) -> None:
        if self.proposal is None:
            self.proposal = isr
            self.send_proposal()

    def send_proposal(self) -> None:
        if self.proposal is not None:
            self.send("controller", {"type": "alter-isr", "epoch": self.epoch, "version": self.version, "isr": self.proposal})

    def fetch_from_leader(self) -> None:
        if self.leader is not None:
            last_epoch = self.disk.records[-1]["epoch"] if self.disk.records else None
            self.send(self.leader, {"type": "replica-fetch", "epoch": self.epoch, "offset": self.disk.end, "last_epoch": last_epoch})

    def on_replica_fetch_response(self, sender: str, response: Message) -> None:
        if response["epoch"] != self.epoch or response["offset"] != self.disk.end:
            return
        if "diverging" in response:
            epoch, end = response["diverging"]
            self.disk.truncate(max(self.disk.start, min(end, self.end_of_epoch(epoch)[1])))
            self.disk.sync()
            return self.fetch_from_leader()
        self.delete_before(response["log_start"])
        self.high_watermark = max(self.high_watermark, min(response.get("high_watermark", 0), self.disk.end))
        return self.replicate(response["records"])

    def replicate(self, records: list[Record]) -> None:
        for record in records:
            self.disk.append(record)
        if records:
            self.disk.sync()
            self.fetch_from_leader()


run(Broker)
