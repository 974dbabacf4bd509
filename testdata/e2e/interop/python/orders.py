"""Writes transactions with librdkafka until its input ends, aborts every third, and prints the committed values.

Each value is unique. It goes to the topic "orders", and replaces or deletes a key of the topic "balances".

usage: orders.py BROKERS VALUE_PREFIX
"""

import select
import sys
from collections.abc import Callable

from confluent_kafka import KafkaException, Producer


def succeeds(step: Callable[[], object]) -> bool:
    """Repeats the step after retriable errors. Returns False if the transaction must be aborted."""
    while True:
        try:
            step()
        except KafkaException as e:
            if e.args[0].txn_requires_abort():
                return False
            if not e.args[0].retriable():
                raise
        else:
            return True


def main(brokers: str, prefix: str) -> None:
    producer = Producer({"bootstrap.servers": brokers, "transactional.id": "orders", "compression.type": "zstd"})
    succeeds(producer.init_transactions)
    transaction = 0
    while not select.select([sys.stdin], [], [], 0.2)[0]:
        transaction += 1
        values = {n: f"{prefix}-{n}" for n in range(20 * transaction, 20 * transaction + 20)}
        producer.begin_transaction()
        for n, value in values.items():
            producer.produce("orders", key=value, value=value, headers={"transaction": str(transaction)})
            producer.produce("balances", key=str(n % 47 if n % 10 else n), value=value if n % 7 else None)
        producer.flush()
        if transaction % 3 and succeeds(producer.commit_transaction):
            print(*values.values(), sep="\n", flush=True)
        else:
            succeeds(producer.abort_transaction)


if __name__ == "__main__":
    main(*sys.argv[1:])
