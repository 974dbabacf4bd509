"""Does with librdkafka what java/ShareWorker.java does.

usage: share_worker.py BROKERS GROUP TOPIC
"""

import select
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer


def main(brokers: str, group: str, topic: str) -> None:
    with ShareConsumer({"bootstrap.servers": brokers, "group.id": group, "share.acknowledgement.mode": "explicit"}) as consumer:
        consumer.subscribe([topic])
        while not select.select([sys.stdin], [], [], 0)[0]:
            accepted = ""
            for message in consumer.poll(0.5):
                n, count = int(message.value() or b""), message.delivery_count()
                if n < 0:
                    consumer.acknowledge(message, AcknowledgeType.REJECT)
                elif n % 10 == 0 and count == 1:
                    consumer.acknowledge(message, AcknowledgeType.RELEASE)
                else:
                    consumer.acknowledge(message, AcknowledgeType.ACCEPT)
                    accepted += f"{n} {count}\n"
            for failure in consumer.commit_sync().values():
                if failure:
                    raise failure
            print(accepted, end="", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
