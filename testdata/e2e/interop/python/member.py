"""Consumes a topic in a group with librdkafka and prints each value, until its input ends.

usage: member.py BROKERS GROUP TOPIC classic|consumer
"""

import select
import sys

from confluent_kafka import Consumer


def main(brokers: str, group: str, topic: str, protocol: str) -> None:
    config = {
        "bootstrap.servers": brokers,
        "client.id": "librdkafka",
        "group.id": group,
        "group.protocol": protocol,
        "auto.offset.reset": "earliest",
        "auto.commit.interval.ms": "200",
    }
    if protocol == "classic":
        config["heartbeat.interval.ms"] = "500"
    consumer = Consumer(config)
    consumer.subscribe([topic])
    while not select.select([sys.stdin], [], [], 0)[0]:
        message = consumer.poll(0.1)
        if message is None:
            continue
        if message.error():
            print(message.error(), file=sys.stderr)
        else:
            print(message.value().decode(), flush=True)
    consumer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
