"""Writes 150 orders with SASL/OAUTHBEARER. With the argument `careless`, it fetches its token only once.

tribunal test tokens.toml --user shop --count orders=150 -- python3 tokens.py
"""
import base64
import json
import os
import sys
import time
from pathlib import Path

from confluent_kafka import Producer

CAREFUL = "careless" not in sys.argv
TOKEN_FILE = Path(os.environ["KAFKA_TOKEN_FILE"])  # stands in for the identity provider
first_token = TOKEN_FILE.read_text()


def fetch_token(_config):
    token = TOKEN_FILE.read_text() if CAREFUL else first_token
    claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
    # The client calls this function again after 80% of the remaining lifetime. If the token has already expired, the client waits
    # 10 s before it tries again, so claim a short lifetime instead.
    return token, max(claims["exp"], time.time() + 1)


producer = Producer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "security.protocol": os.environ["KAFKA_SECURITY_PROTOCOL"],
    "sasl.mechanism": os.environ["KAFKA_SASL_MECHANISM"],
    "oauth_cb": fetch_token,
    "reconnect.backoff.max.ms": 500,
    "log_level": 0,
})
for number in range(150):
    producer.produce("orders", f"order {number}")
    # The client runs `fetch_token` only while the application calls `poll` or `flush`.
    if producer.flush(8):
        sys.exit("timed out after waiting 8 s for an order to be acknowledged")
    time.sleep(0.03)
