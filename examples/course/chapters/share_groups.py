"""Packs five orders in a share group, and rejects a corrupt one. Chapter 22 explains this program."""

from cluster import SERVERS, TIMEOUT, new_topic, unique
from confluent_kafka import AcknowledgeType, ShareConsumer
from confluent_kafka.admin import (  # type: ignore[attr-defined]
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    ResourceType,
)

TOPIC, GROUP = new_topic("orders", keys=["Alice", "Bob", "corrupt", "Dave", "Erin", "Frank"]), unique("packers")
parcels: list[bytes | None] = []

# A share group's start is a setting of the group, which the brokers store.
admin = AdminClient({"bootstrap.servers": SERVERS})
earliest = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
group = ConfigResource(ResourceType.GROUP, GROUP, incremental_configs=[earliest])
admin.incremental_alter_configs([group])[group].result(TIMEOUT)

# ANCHOR: listing
packer = ShareConsumer({"bootstrap.servers": SERVERS, "group.id": GROUP, "share.acknowledgement.mode": "explicit"})
packer.subscribe([TOPIC])
while len(parcels) < 5:
    for order in packer.poll(1):
        if order.error() is not None:
            continue
        if order.key() == b"corrupt":
            packer.acknowledge(order, AcknowledgeType.REJECT)  # RELEASE would allow a retry.
        else:
            parcels.append(order.key())                        # Pack first,
            packer.acknowledge(order, AcknowledgeType.ACCEPT)  # and then accept.
    failures = [error for error in packer.commit_sync().values() if error]
# ANCHOR_END: listing

assert not failures
assert parcels == [b"Alice", b"Bob", b"Dave", b"Erin", b"Frank"]
packer.close()
