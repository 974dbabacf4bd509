"""Serves the calls of cmd/internal/campaign/apps/library.go with librdkafka. Usage: contract.py BROKERS"""

import json
import os
import sys
import threading
import time
import traceback
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient

JSON = dict[str, Any]
DEFAULT_TRANSACTION_TIMEOUT_MS = 60_000
FENCED = (KafkaError._FENCED, KafkaError.PRODUCER_FENCED, KafkaError.INVALID_PRODUCER_EPOCH)


class Client:
    """Has one method for each method of a request."""

    def __init__(self, name: str) -> None:
        self.config: JSON = {"bootstrap.servers": sys.argv[1], "client.id": name}
        self.producer: Any = None
        self.consumer: Any = None
        self.group = ""
        self.transactional = False
        self.results: list[JSON] = []
        self.events: list[JSON] = []
        self.offsets: dict[tuple[str, int], TopicPartition] = {}

    def failure(self, error: KafkaError) -> JSON:
        # A transactional producer says _FATAL without the reason, which the abort then returns.
        if error.fatal() or error.code() == KafkaError._FATAL and not self.transactional:
            kind = "fenced" if error.code() in FENCED else "fatal"
        else:
            kind = "retriable" if error.retriable() else "rejected"
        return {"failure": kind, "error": str(error)}

    def open_producer(self, _: JSON) -> None:
        self.producer = Producer(self.config | {"enable.idempotence": True})

    def open_consumer(self, r: JSON) -> None:
        self.consumer = Consumer(self.config | {
            "group.id": r["group"] or r["client"], "enable.auto.commit": False, "auto.offset.reset": "earliest",
            "isolation.level": "read_committed" if r["read_committed"] else "read_uncommitted",
        })

    def open_member(self, r: JSON) -> None:
        self.open_consumer(r)
        self.consumer.subscribe(r["topics"], on_assign=lambda _, ps: self.events.extend({"topic": p.topic, "partition": p.partition} for p in ps))
        if r["transactional_id"]:
            self.producer, self.transactional = Producer(self.config | {"transactional.id": r["transactional_id"]}), True

    def open_reader(self, r: JSON) -> None:
        self.open_consumer(r)
        self.consumer.assign([TopicPartition(r["topic"], r["partition"], OFFSET_BEGINNING)])

    def open_admin(self, _: JSON) -> None:
        """Leaves it to each call to open the client that it needs."""

    def close(self, _: JSON) -> None:
        if self.consumer is not None:
            self.consumer.close()
        self.producer = self.consumer = None

    def send(self, r: JSON) -> None:
        record, result = r["record"], {"failure": "fatal", "error": "no delivery report"}

        def delivered(error: KafkaError | None, message: Any) -> None:
            offset: Any = -1 if message.offset() is None else message.offset()
            result.clear()
            result.update(self.failure(error) if error else {"offset": offset})

        self.producer.produce(r["topic"], None if record.get("tombstone") else record["id"], record.get("key"), partition=r["partition"],
                              timestamp=r["timestamp"], headers={"id": record["id"]}, on_delivery=delivered)
        self.results.append(result)

    def flush(self, _: JSON) -> JSON:
        self.producer.flush()
        results, self.results = self.results, []
        return {"results": results}

    def poll(self, _: JSON) -> JSON:
        self.offsets, response = {}, {}
        while (m := self.consumer.poll(0 if self.offsets else 0.2)) is not None:
            if m.error():
                print(time.time(), self.config["client.id"], m.error(), file=sys.stderr)
                response = self.failure(m.error())
                break
            record = {"id": m.headers()[0][1].decode(), "offset": m.offset(), "key": (m.key() or b"").decode(), "tombstone": m.value() is None}
            self.events.append({"topic": m.topic(), "partition": m.partition(), "record": record})
            self.offsets[m.topic(), m.partition()] = TopicPartition(m.topic(), m.partition(), m.offset() + 1, leader_epoch=m.leader_epoch())
        events, self.events = self.events, []
        return response | {"events": events}

    def commit(self, _: JSON) -> None:
        offsets = list(self.offsets.values())
        if not self.transactional:
            checked(self.consumer.commit(offsets=offsets, asynchronous=False))
            return
        # The call can hang when the group's coordinator is lost, whatever its timeout (librdkafka#5511). Its thread is then abandoned.
        thread = ThreadPoolExecutor(1)
        call = thread.submit(self.producer.send_offsets_to_transaction, offsets, self.consumer.consumer_group_metadata())
        thread.shutdown(wait=False)
        try:
            call.result(DEFAULT_TRANSACTION_TIMEOUT_MS / 1000 + 1)
        except TimeoutError as e:
            raise KafkaException(KafkaError(KafkaError._FENCED, "the transaction has timed out while its offsets were sent", fatal=True)) from e

    def init_txn(self, _: JSON) -> JSON:
        self.producer.init_transactions()
        return {"timeout_ms": DEFAULT_TRANSACTION_TIMEOUT_MS}

    def begin_txn(self, _: JSON) -> None:
        self.producer.begin_transaction()

    def commit_txn(self, _: JSON) -> None:
        self.producer.commit_transaction()

    def abort_txn(self, _: JSON) -> None:
        self.producer.abort_transaction()

    def delete_records(self, r: JSON) -> None:
        admin = AdminClient(self.config)  # an old one keeps asking a former leader
        (future,) = admin.delete_records([TopicPartition(r["topic"], r["partition"], r["offset"])]).values()
        future.result()

    def consumer_of(self, r: JSON) -> Any:
        """Replaces AdminClient, which in 2.16 keeps a former coordinator, and crashes if OffsetFetch returns NOT_COORDINATOR."""
        if self.group != r["group"]:
            self.close(r)
            self.open_consumer(r | {"read_committed": True})
            self.group = r["group"]
        return self.consumer

    def alter_offset(self, r: JSON) -> None:
        checked(self.consumer_of(r).commit(offsets=[TopicPartition(r["topic"], r["partition"], r["offset"])], asynchronous=False))

    def fetch_offset(self, r: JSON) -> JSON:
        (partition,) = checked(self.consumer_of(r).committed([TopicPartition(r["topic"], r["partition"])], timeout=30))
        return {"offset": max(-1, partition.offset)}

    def serve(self, request: JSON) -> JSON:
        try:
            response = getattr(self, request["method"].replace("-", "_"))(request) or {}
        except KafkaException as e:
            print(time.time(), request["client"], request["method"], e, file=sys.stderr)
            response = self.failure(e.args[0])
        return {"client": request["client"], **response}


def checked(partitions: list[TopicPartition]) -> list[TopicPartition]:
    for partition in partitions:
        if partition.error:
            raise KafkaException(partition.error)
    return partitions


def main() -> None:
    clients: dict[str, Client] = {}
    pool, printing = ThreadPoolExecutor(64), threading.Lock()

    def respond(call: Future[JSON]) -> None:
        if (error := call.exception()) is not None:
            traceback.print_exception(error)
            os._exit(1)
        with printing:
            print(json.dumps(call.result()), flush=True)

    for request in map(json.loads, sys.stdin):
        if request["method"].startswith("open-"):
            clients[request["client"]] = Client(request["client"])
        pool.submit(clients[request["client"]].serve, request).add_done_callback(respond)
    os._exit(0)  # without waiting for the calls in progress


if __name__ == "__main__":
    main()
