"""What the services in this directory share: their command line, their shutdown and their error handling."""

import argparse
import os
import signal
import threading
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message

stopping = threading.Event()


def start(*bugs: str) -> str | None:
    """Makes SIGTERM set `stopping`. Returns the bug that the command line asks for, or None for the correct service."""
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    parser = argparse.ArgumentParser()
    parser.add_argument("bug", nargs="?", choices=bugs)
    bug: str | None = parser.parse_args().bug
    return bug


def client(name: str) -> dict[str, Any]:
    """Returns the settings of a producer."""
    return {"bootstrap.servers": os.environ["SEEDLOG_BOOTSTRAP_SERVERS"], "client.id": name}


def member(name: str) -> dict[str, Any]:
    """Returns the settings of a consumer."""
    return client(name) | {"group.id": name, "auto.offset.reset": "earliest"}


def poll(consumer: Consumer) -> list[Message]:
    """Returns the next records. The client recovers from the errors that are not fatal."""
    messages = consumer.consume(100, timeout=0.2)
    for message in messages:
        if (error := message.error()) and error.fatal():
            raise KafkaException(error)
    return [message for message in messages if not message.error()]


def commit(consumer: Consumer) -> None:
    """Commits all polled records. A failed commit is harmless, because the records are at worst processed again."""
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        if error.args[0].code() != KafkaError._NO_OFFSET:
            print("commit failed:", error)


def raise_on_error(error: KafkaError | None, _: Message) -> None:
    """A delivery callback that ends the service, so that its next start repeats what it has not committed."""
    if error:
        raise KafkaException(error)
