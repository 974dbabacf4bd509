"""Tests of the options and calls with which a cluster replaces a container. .ci/packages runs them."""

import asyncio
import json
import socket
from pathlib import Path
from typing import Any

import pytest
from aiokafka import AIOKafkaProducer
from confluent_kafka import Consumer, Producer
from kafka import KafkaProducer

from seedlog import Acl, Cluster, Message, Position, Record, SeedlogError

MAY_WRITE = Acl("User:shop", "topic", "orders", ["write"])


def send_with_confluent(cluster: Cluster, **login: Any) -> str | None:
    """Writes a record, and returns the name of its error."""
    errors: list[str | None] = []
    producer = Producer(cluster.confluent_config(**login))
    producer.produce("orders", "confluent-kafka", on_delivery=lambda error, _: errors.append(error and error.name()))
    producer.flush(120)
    return errors[0]


async def send_with_aiokafka(config: dict[str, Any]) -> None:
    async with AIOKafkaProducer(**config) as producer:
        await producer.send_and_wait("orders", b"aiokafka")


@pytest.mark.parametrize(
    ("protocol", "login"),
    [
        ("PLAINTEXT", {}),
        ("SSL", {"user": "shop"}),
        ("SASL_PLAINTEXT", {}),
        ("SASL_SSL", {"mechanism": "SCRAM-SHA-512"}),
    ],
)
def test_each_client_connects_with_its_settings(protocol: Any, login: dict[str, Any]) -> None:
    users = {"shop": 'a "secret"'} if "SASL" in protocol else None
    acls = None if protocol == "PLAINTEXT" else [MAY_WRITE]
    with Cluster(security_protocols=protocol, users=users, acls=acls) as cluster:
        cluster.create_topic("orders")
        assert send_with_confluent(cluster, **login) is None
        asyncio.run(send_with_aiokafka(cluster.aiokafka_config(**login)))
        producer = KafkaProducer(**cluster.kafka_python_config(**login))
        producer.send("orders", b"kafka-python").get(120)
        producer.close()

        values = [record.value for record in cluster.consume("orders")]
        assert values == [b"confluent-kafka", b"aiokafka", b"kafka-python"]


@pytest.mark.seedlog(users={"admin": "a"}, super_users="admin", tls=True)
def test_users_and_acls_change_during_a_test(seedlog_cluster: Cluster) -> None:
    cluster = seedlog_cluster
    cluster.create_topic("orders")
    cluster.create_user("shop", "s")
    cluster.add_acls(MAY_WRITE)
    assert send_with_confluent(cluster, user="shop") is None
    cluster.remove_acls(MAY_WRITE)
    assert send_with_confluent(cluster, user="shop") == "TOPIC_AUTHORIZATION_FAILED"
    assert send_with_confluent(cluster) is None
    assert cluster.client_settings()["security_protocol"] == "SASL_SSL"


def test_a_cluster_has_the_chosen_address_and_survives_an_outage() -> None:
    with Cluster() as other:  # its port stays reserved while its node is down
        port = int(other.bootstrap_servers.split(":")[1])
        other.start_outage()
        with Cluster(port=port, first_node_id=0, advertised_host="localhost", bind_address="127.0.0.1") as cluster:
            assert cluster.bootstrap_servers == f"localhost:{port}"
            cluster.produce("orders", "a book")
            with cluster.outage(), pytest.raises(ConnectionRefusedError):
                socket.create_connection(("127.0.0.1", port))
            assert cluster.leader("orders") == 0
            assert len(cluster.consume("orders")) == 1


def test_records_are_written_and_read(tmp_path: Path) -> None:
    (tmp_path / "id.avsc").write_text('"long"')
    (tmp_path / "cluster.yaml").write_text("schemas: [{subject: ids, file: id.avsc}]")
    with Cluster(schema_registry=True, apply=tmp_path / "cluster.yaml") as cluster:
        cluster.create_topic("orders", partitions=2, settings={"retention.ms": -1})
        position = cluster.produce("orders", b"\xff", key="é", headers={"a": None}, partition=1, timestamp_ms=7)
        assert position == Position(1, 0)
        assert cluster.consume("orders", partition=1) == [Record(1, 0, 7, "é".encode(), b"\xff", [("a", None)])]

        cluster.produce_all("ids", [Message("1", key="2", key_schema="ids", value_schema="ids")])
        [record] = cluster.consume("ids", decode_keys=True, decode_values=True)
        assert (json.loads(record.key or ""), json.loads(record.value or "")) == (2, 1)

        positions = cluster.produce_all("large", [bytes(1000)] * 2000)  # more than one request holds
        assert [position.offset for position in positions] == list(range(2000))
        assert len(cluster.consume("large", offset=1990)) == 10
        with pytest.raises(SeedlogError, match="2000 of the 2001"):
            cluster.consume("large", 2001, timeout=0)


def test_a_test_waits_for_its_consumer(seedlog_cluster: Cluster) -> None:
    cluster = seedlog_cluster
    cluster.create_topic("orders")
    consumer = Consumer({**cluster.confluent_config(), "group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    cluster.produce("orders", "a book")
    assert consumer.poll(120).value() == b"a book"
    cluster.wait_until_assigned("billing", "orders", members=1)

    consumer.commit(asynchronous=False)
    cluster.wait_until_caught_up("billing")
    cluster.produce("orders", "a pen")
    with pytest.raises(SeedlogError, match="committed offset 1"):
        cluster.wait_until_caught_up("billing", timeout=0.01)
    consumer.close()
