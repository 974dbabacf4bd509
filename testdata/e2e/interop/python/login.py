"""Produces with each librdkafka configuration on standard input, and prints "ok" or the error."""

import importlib
import json
import sys
import time
from typing import Any


def produce(config: dict[str, Any]) -> str:
    errors: list[object] = []
    reports: list[object] = []
    if token := config.pop("token", None):
        config["oauth_cb"] = lambda _: (token, time.time() + 3600)
    records = config.pop("records", 1)
    producer = importlib.import_module("confluent_kafka").Producer({**config, "error_cb": errors.append})
    for sent in range(records):
        producer.produce("t", b"librdkafka", on_delivery=lambda error, _: reports.append(error))
        while len(reports) == sent and not errors:
            producer.poll(0.1)
        time.sleep(0.1)
    return next((repr(e) for e in errors + reports if e is not None), "ok")


for line in json.load(sys.stdin):
    print(produce(line).replace("\n", " "))
