"""Validates the client remedies that tests/runs/diagnosis/remedies.rs exports with librdkafka."""

import sys
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer

CONTROLS = [("producer", "max.request.size=2097152"), ("consumer", "max.poll.interval.ms=2000")]


def error(owner, settings):
    """Returns the reason why librdkafka rejects the settings. No client has a broker to connect to."""
    config = dict(setting.split("=", 1) for setting in settings.split()) | {"log_level": 0}
    try:
        if owner == "producer":
            Producer(config)
        else:
            Consumer({"group.id": "g"} | config).close()
    except KafkaException as rejection:
        return str(rejection)
    return None


rows = [line.split("\t") for line in Path(sys.argv[1]).read_text().splitlines()]
remedies = sorted({(row[1], row[4]) for row in rows if row[1] in ("producer", "consumer") and row[4]})
failures = [f"accepts the control {control}" for control in CONTROLS if not error(*control)]
failures += [f"rejects {remedy}: {reason}" for remedy in remedies if (reason := error(*remedy))]
for failure in failures:
    print("librdkafka", failure)
print(f"librdkafka: {len(remedies)} configurations, {len(failures)} failures")
sys.exit(1 if failures or not remedies else 0)
